/**
 * One drill on real processes keeps all of its checks. Whether latency returns to its baseline
 * depends on the machine, so only complete.test.ts demands that.
 */

import { readdirSync } from 'node:fs';
import t from 'tap';
import { ExitCode } from '../../src/ops/terminal/exit-codes.js';
import { Cli } from '../cluster/harness/cli.js';
import { recordsIn, scratch } from '../cluster/harness/drill-run.js';
import { programWithoutExpiry } from '../cluster/harness/patched-clocks.js';
import { steadyLeaderEnvironment } from '../cluster/harness/steady-leader.js';
import { matchExactly } from '../repo/match-exactly.js';

const roles = t.testdir();

// This drill ends its lease by force, so it works even if no lease can expire.
t.test('drill forced-release keeps every check, and leaves nothing behind', async (t) => {
  const { directory, environment } = scratch(t);
  const words = ['drill', 'forced-release', '--json'];
  const steady = { ...environment, ...steadyLeaderEnvironment(roles) };
  const end = await new Cli(t, words, steady, undefined, programWithoutExpiry(t)).ended;
  const [record] = recordsIn(end.out);
  matchExactly(t, record, { reconciliation: { status: 'reconciled' } }, end.err);
  const { checks, service } = record!;
  t.ok(checks.length >= 9, `${checks.length} checks`);
  t.strictSame(
    checks.filter(({ kept }) => !kept),
    [],
  );
  t.equal(end.status, service.not_back.length === 0 ? ExitCode.Ok : ExitCode.Refused, end.err);
  t.same(readdirSync(directory), [], 'nothing is left behind');
});
