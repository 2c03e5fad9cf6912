/**
 * One drill on real processes keeps all of its checks. Whether latency returns to its baseline
 * depends on the machine, so only complete.test.ts demands that.
 */

import { readdirSync } from 'node:fs';
import t from 'tap';
import { ExitCode } from '../../src/ops/terminal/exit-codes.js';
import { runCli } from '../cluster/harness/cli.js';
import { recordsIn, scratch } from '../cluster/harness/drill-run.js';
import { steadyLeaderEnvironment } from '../cluster/harness/steady-leader.js';
import { matchExactly } from '../repo/match-exactly.js';

const roles = t.testdir();

// This drill has no short TTL and no bound on an outage.
t.test('drill watch-compacted keeps every check, and leaves nothing behind', async (t) => {
  const { directory, environment } = scratch(t);
  const words = ['drill', 'watch-compacted', '--json'];
  const end = await runCli(t, words, { ...environment, ...steadyLeaderEnvironment(roles) });
  const [record] = recordsIn(end.out);
  matchExactly(t, record, { drill: 'watch-compacted', reconciliation: { status: 'reconciled' } });
  const { checks, service } = record!;
  t.ok(checks.length >= 9, `${checks.length} checks`);
  t.strictSame(
    checks.filter(({ kept }) => !kept),
    [],
  );
  t.equal(end.status, service.not_back.length === 0 ? ExitCode.Ok : ExitCode.Refused, end.err);
  t.same(readdirSync(directory), [], 'nothing is left behind');
});
