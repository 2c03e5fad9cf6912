/** The checker's own tests, and the rule that a run with too little in it does not pass. */
import t from 'tap';
import { runGo } from '../repo/go-module.js';
import { CHECKER_MODULE, findShortfalls } from './run.js';

t.test('go vet, and go test with fabricated histories', async (t) => {
  await t.resolves(runGo(CHECKER_MODULE, 'vet'));
  t.match(await runGo(CHECKER_MODULE, 'test', '-count=1'), /^ok/m);
});

t.test('too few grants, faults, overlaps, failovers or moves are each a problem', async (t) => {
  const plan = { minutes: 5, overlap: 3, hasShards: true };
  const run = { violations: 0, faults: 25, overlapping: 5, failovers: 1, moves: 5, relayed: 5 };
  const judged = { locks: 9, calls: 9, unknown: 0, grants: 1_000, shared_grants: 5, problems: [] };
  t.strictSame(findShortfalls(plan, run, judged), []);
  for (const name of ['faults', 'overlapping', 'failovers', 'moves', 'relayed'] as const) {
    t.equal(findShortfalls(plan, { ...run, [name]: run[name] - 1 }, judged).length, 1, name);
  }
  for (const name of ['grants', 'shared_grants'] as const) {
    t.equal(findShortfalls(plan, run, { ...judged, [name]: judged[name] - 1 }).length, 1, name);
  }
});
