/**
 * Every drill must see a gap: one event is hidden from verify, and the drill ends with a status of
 * its own and names the revision.
 */

import t from 'tap';
import { DRILL_NAMES } from '../../src/ops/drills/names.js';
import { ExitCode } from '../../src/ops/terminal/exit-codes.js';
import { runCli } from '../cluster/harness/cli.js';
import { scratch } from '../cluster/harness/drill-run.js';
import { sized } from '../repo/size.js';

const GAP =
  /the audit stream has every revision once, in order: \S+ at \d+: revision \d+ is missing/;

// All drills share this check, so the default size runs one in which nodes restart.
for (const name of sized<readonly string[]>(['leader-change'], DRILL_NAMES)) {
  t.test(`drill ${name} sees that a revision is missing`, async (t) => {
    const environment = { ...scratch(t).environment, HOLDFAST_DRILL_TEST: 'gap' };
    const end = await runCli(t, ['drill', name], environment);
    t.equal(end.status, ExitCode.Refused, end.err);
    t.match(end.err, GAP);
    t.match(end.out, /UNDER TEST: one event was hidden from verify/);
    t.match(end.out, /NOT complete, in [\d.]+ s\n$/);
  });
}
