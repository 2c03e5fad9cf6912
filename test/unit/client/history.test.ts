/** client.history() in a cluster whose list of shards cannot be read. */
import t from 'tap';
import { history } from '../../../src/client/history.js';
import { emptyPart, FIRST_POSITION } from '../../../src/wire/client/history.js';

async function gapsIf(isSoleOwner: boolean) {
  const part = { ...emptyPart('done', FIRST_POSITION), is_sole_owner: isSoleOwner };
  const calls = { ids: async () => [1], ask: async () => ({ fields: [part] }) };
  const audits = { openMembers: () => calls, closeMembers: () => undefined };
  const home = { number: 0, leader: { addresses: { isShard: true } }, audits };
  const router = {
    mapCache: { isSharded: true, layout: { shards: [] }, numbered: () => home },
    ...{ home, live: [home], ownerOf: () => home, timeLeft: (ms: number) => ({ ms }) },
    any: () => Promise.reject(new Error('no shard answers')),
  };
  const { gaps } = await history({ name: 'x' }, router as never);
  return gaps.map(({ reason }) => reason);
}

t.test('it names a gap, unless one shard has had the lock all the time', async (t) => {
  t.strictSame([await gapsIf(false), await gapsIf(true)], [['unreachable'], []]);
});
