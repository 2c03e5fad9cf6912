/** The two paths agree, and real requests take the fast one. `npm run sim -- --paths` runs more. */
import t from 'tap';
import { Commands } from '../../../src/schema/commands.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { sized } from '../../repo/size.js';
import { LoneLeader, outcomeOf, tally, times } from '../../unit/replica/access/lone-leader.js';
import { runRange } from '../sweep.js';
import { runPathsSeed } from './run.js';
import { addShard } from './scene.js';

const SEEDS = sized(30, 300);
/** The fast path must have left each of these to the general path. */
const REFUSALS = [
  ...['LOCK_BUSY', 'WAIT_TIMEOUT', 'STALE_LEASE', 'SESSION_EXPIRED', 'CANCELLED', 'DISABLED'],
  ...['FORBIDDEN', 'WRONG_SHARD', 'SHARD_MOVING', 'OVERLOADED', 'NO_SPACE', 'DEADLINE_PASSED'],
  ...['LIMIT leases', 'LIMIT results', 'LIMIT rate', 'LIMIT memory', 'LIMIT sequence'],
  ...['BAD_REQUEST ttl_ms', 'BAD_REQUEST wait_ms', 'BAD_REQUEST acknowledged', 'REQUEST_FORGOTTEN'],
];

t.setTimeout(0);

t.test('a leader does the same with runs and without them', async (t) => {
  const scenario = { name: 'paths', runSeed: runPathsSeed };
  const range = { first: 1, count: SEEDS };
  const { failed, operations, seen } = await runRange(range, scenario, false, (text) =>
    t.fail(text),
  );
  t.equal(failed, 0);
  for (const path of ['fast path', 'fast admission']) {
    t.ok(seen[path]! > operations / 4, `${path}: ${seen[path]} of ${operations} operations`);
  }
  t.strictSame(
    REFUSALS.filter((refusal) => !(refusal in seen)),
    [],
  );
});

t.test('rules for other names and quotas with room leave a caller on the fast path', async (t) => {
  const node = new LoneLeader({}, Infinity, null, 1, 1e9).enable();
  const caller = node.connect(node.principal('web', 'app', 'shop'));
  addShard(node);
  node.change(Commands.PolicySet, { subject: 'other/', ttlMsMax: 5_000 });
  node.change(Commands.Disable, { prefix: 'closed/' });
  node.change(Commands.QuotaSet, { scope: 'lock', subject: 'other/', rateMax: 1, waitsMax: 1 });
  node.change(Commands.QuotaSet, {
    scope: 'tenant',
    subject: 'shop',
    rateMax: 999,
    leasesMax: 999,
    waitsMax: 1,
  });
  const { session } = caller.openSession();
  const grants = caller.burst(
    times(200, (at) =>
      operationOf(
        Commands.Acquire,
        { name: `eu/${at}`, waitMs: 900 },
        { request: at + 1, session },
      ),
    ),
  );
  const releases = caller.burst(
    grants.map(({ fields }) => operationOf(Commands.Release, { lease: fields[0] as Uint8Array })),
  );
  t.strictSame(tally([...grants, ...releases]), { OK: 400 });
  const { admitted, applied } = Reflect.get(node.replica, 'state').runs;
  t.strictSame([admitted, applied], [400, 400]);
});

t.test('an acquire of a run counts when a later set is checked against a quota', async (t) => {
  const node = new LoneLeader();
  node.change(Commands.QuotaSet, { scope: 'lock', subject: 'q/', waitsMax: 0 });
  const { session } = node.root.openSession();
  const replies = node.root.burst([
    operationOf(Commands.Acquire, { name: 'other', waitMs: 900 }, { request: 1, session }),
    node.acquire('q/a', { moreNames: ['other'], waitMs: 900 }),
  ]);
  t.strictSame(replies.map(outcomeOf), ['OK', 'LIMIT waiters']);
  t.equal(Reflect.get(node.replica, 'state').runs.admitted, 1);
});
