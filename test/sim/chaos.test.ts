/**
 * The smoke part of the simulator: a few seeds, and a second run that must be identical.
 */
import t from 'tap';
import { sized } from '../repo/size.js';
import { AIM_EVERY, MEMBERS_EVERY } from './plan.js';
import { withTightImage } from './planted/image.js';
import { openRunner } from './run-seed.js';

/**
 * These cover every kind of run in plan.ts: pauses (3), full disks and an upgrade (5), leader hunts
 * and an operator (6), lost log tails (8), wild clocks (9), membership changes (8, 12),
 * authentication (11), slow disks (13), long round trips (3) and ordinary callers (37).
 */
const SEEDS_OF_EVERY_KIND = [3, 5, 6, 8, 9, 11, 12, 13, 37];
const COUNT = process.env['HOLDFAST_SIM_SEEDS'];
const FIRST = process.env['HOLDFAST_SIM_SEED'];
const range = Array.from({ length: Number(COUNT ?? 16) }, (_, at) => Number(FIRST ?? 1) + at);
const seeds = (COUNT ?? FIRST) === undefined ? sized(SEEDS_OF_EVERY_KIND, range) : range;
/** These run twice. An odd and an even seed cover both builds. */
const replayed = seeds === range ? seeds : seeds.slice(0, 2);

t.test(
  'no seed breaks an invariant, every healed cluster serves everyone, all replay',
  async (t) => {
    const runSeed = await withTightImage(openRunner);
    let operations = 0;
    let faults = 0;
    const seen = new Map<string, number>();
    for (const seed of seeds) {
      const result = runSeed(seed);
      operations += result.operations;
      faults += result.faults;
      for (const [checker, count] of result.seen) {
        seen.set(checker, (seen.get(checker) ?? 0) + count);
      }
      t.same(result.problems, [], `seed ${seed}`);
      if (!replayed.includes(seed)) continue;
      t.equal(runSeed(seed).digest, result.digest, `seed ${seed} goes alike a second time`);
    }
    t.ok(operations > seeds.length * 300, `${operations} operations`);
    t.ok(faults > seeds.length * 3, `${faults} faults`);
    const inRuns = seen.get('fast path') ?? 0;
    const ordinary = seeds.filter((seed) => seed % AIM_EVERY['ordinary callers'] === 0).length;
    t.ok(inRuns > ordinary * 500, `${inRuns} operations took the fast path`);
    for (const [checker, count] of seen) {
      const seedsWithWork = checker === 'members' ? seeds.length / MEMBERS_EVERY : seeds.length;
      t.ok(count > seedsWithWork, `${checker} looked at ${count} things`);
    }
  },
);
