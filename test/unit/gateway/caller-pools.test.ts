/** A tenant with many tokens gets only its share of the gateway's upstreams. */
import t from 'tap';
import { CallerPools } from '../../../src/gateway/upstream/caller-pools.js';
import { NO_CREDENTIAL, OPEN } from '../../../src/replica/connections/identity.js';
import { CommandKind } from '../../../src/schema/commands.js';

t.test('a busy tenant leaves room for other tenants and for its own renewals', async (t) => {
  const silent = { connectionOpened: String, connectionClosed: String, receive: () => true };
  const replica = { ...silent, leaderId: 1, leaderAddress: '', reachableMembers: [] };
  const pools = new CallerPools(replica, 1, { clusterId: '', dialPeer: async () => null });
  t.teardown(() => pools.close());
  let tokens = 0;
  const wait = (tenant: string, isRenewal = false): boolean => {
    const caller = { token: null, credential: { ...NO_CREDENTIAL, tokenHash: `${++tokens}` } };
    const pool = pools.take(caller, { ...OPEN, kind: 'named', tenant }, isRenewal);
    pool?.local.send([CommandKind.Ping], 60_000, 0, 0, { onReply: String, onLost: String });
    return pool !== null;
  };
  t.equal(Array.from({ length: 1_100 }, () => wait('a')).filter(Boolean).length, 768);
  t.strictSame([wait('b'), wait('a', true)], [true, true]);
});
