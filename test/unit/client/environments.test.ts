/** The client under a garbage collector, in jsdom's realm, and in copies of one process. */
import crypto from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import t from 'tap';
import { connectWith } from '../../../src/client/connect.js';
import { SystemClock } from '../../../src/client/time/clock.js';
import { hexOf } from '../../../src/collections/bytes.js';
import { loneShards } from './shards/lone-shards.js';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

for (const terms of [{}, { session: null }]) {
  t.test(`a dropped lease stays held, with a warning: ${JSON.stringify(terms)}`, async (t) => {
    const { clock, network, main, run, connect } = loneShards();
    const warnings: string[] = [];
    const environment = { clock, dial: network.dial, warn: (text: string) => warnings.push(text) };
    const client = await run(connectWith({ endpoints: main.address }, environment));
    const busy = await run((await connect()).acquire('raced'));
    await Promise.race([client.acquire('raced', terms), Promise.resolve()]);
    const kept = await run(client.acquire('kept', terms));
    let released = [await run(client.acquire('released', terms))];
    await run(busy.release());
    await clock.advance(11_000);
    await run(Promise.all(released.map((lease) => lease.release())));
    released = [];
    while (warnings.length === 0) {
      collect();
      await nextTurn();
    }
    await clock.advance(60_000);
    t.equal(warnings.length, 1);
    t.match(warnings[0], /dropped its lease of "raced", which stays held/);
    t.not((await run(client.get('raced'))).holder, null);
    t.equal(kept.state, 'held');
    await run(client.close());
  });
}

t.test('ids differ between copies whose generators are in the same state', async (t) => {
  t.capture(crypto, 'randomBytes', ((size: number) => Buffer.alloc(size)) as never);
  const clock = new SystemClock();
  const ids = [hexOf(clock.randomId()), hexOf(clock.randomId())];
  t.not(ids[0], ids[1]);
  t.not(ids[0], '0'.repeat(32));
});
