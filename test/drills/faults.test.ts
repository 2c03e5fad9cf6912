/**
 * Every drill must be able to fail: with what it relies on left out, it ends with a status of its
 * own and says what was broken.
 */

import { readdirSync } from 'node:fs';
import t from 'tap';
import { DRILL_NAMES, type DrillName } from '../../src/ops/drills/names.js';
import { ExitCode } from '../../src/ops/terminal/exit-codes.js';
import { runCli } from '../cluster/harness/cli.js';
import { scratch } from '../cluster/harness/drill-run.js';

/** What each drill must say when its protection is left out. */
const VIOLATED: Readonly<Record<DrillName, RegExp>> = {
  'paused-owner': /no write is done under a token below an earlier one: A, late wrote with token/,
  'leader-change': /the renewal succeeds at the next leader: \{"type":"failed"/,
  'lost-lease': /no write is done under a token below an earlier one: A, late wrote with token/,
  'watch-compacted': /the watcher’s state matches the cluster’s: .*the watcher believes \d+/,
  'forced-release': /no write is done under a token below an earlier one: A, late wrote with token/,
  'lost-majority': /every lock is held by its token again: .*was acknowledged at \d+, and is not/,
  'lost-zone': /the other zones serve within 5000 ms: without service for/,
  'full-disk': /the other nodes serve within 5000 ms: without service for/,
};

for (const name of DRILL_NAMES) {
  t.test(`drill ${name} fails without what it relies on`, async (t) => {
    const { directory, environment } = scratch(t);
    const mode = { HOLDFAST_DRILL_TEST: 'unprotected' };
    const end = await runCli(t, ['drill', name], { ...environment, ...mode });
    t.equal(end.status, ExitCode.Refused, end.err);
    t.match(end.err, /DRILL_FAILED/);
    t.match(end.err, VIOLATED[name]);
    t.match(end.out, /UNDER TEST: what the drill relies on was left out/);
    t.match(end.out, /NOT complete, in [\d.]+ s\n$/);
    t.same(readdirSync(directory), [], 'nothing is left behind');
  });
}
