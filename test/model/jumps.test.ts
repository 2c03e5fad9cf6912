/**
 * The production lock machine and the naive one agree on random logs whose revisions jump, up to
 * the greatest floor. Floors below the counter, pauses and restarts from a snapshot change nothing.
 */
import t from 'tap';
import { ELECTION_FLOOR_MAX } from '../../src/core/locks/revision-floors.js';
import { sized } from '../repo/size.js';
import { checkLogs, runsOr } from './check-logs.js';
import { Comparison } from './comparison.js';
import { Coverage } from './coverage.js';

const ENTRIES_MAX = 30;
/** Every third entry has the next of these. The second makes tokens collide in 32 bits. */
const FLOORS = [2 ** 50, 2 ** 50 + 2 ** 32, 1, 2 ** 51 + 2 ** 31 - 3, 2 ** 50, ELECTION_FLOOR_MAX];

t.setTimeout(0);

for (const kind of ['locks', 'primitives'] as const) {
  t.test(`a jump precedes all else of its entry, with ${kind}`, async (t) => {
    const coverage = new Coverage();
    checkLogs(t, runsOr(sized(60, 1_000)), ENTRIES_MAX, kind, (log) => {
      const comparison = new Comparison(log);
      if (log.entries.length % 2 === 0) comparison.production.stepsMax = 1;
      for (const [at, entry] of log.entries.entries()) {
        comparison.applyEntry(entry, coverage, FLOORS[at / 3]);
        if (at % 11 === 10) comparison.production.restart(500, 3);
      }
    });
    t.strictSame(coverage.missing(['event Jumped']), []);
  });
}
