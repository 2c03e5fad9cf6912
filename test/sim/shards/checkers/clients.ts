/** Compares what the clients have seen with the history of each name. */
import { Verdict } from '../../checkers/verdict.js';
import type { Belief, CallRecord, Outage, ReadRecord, WatchRecord } from '../history.js';
import type { Names } from './names.js';

/** What the workload brings about by itself, such as a forced release or a set across shards. */
const OWN_CODES = [
  ...['OK', 'LOCK_BUSY', 'WAIT_TIMEOUT', 'CANCELLED', 'CONFLICT'],
  ...['LEASE_EXPIRED', 'STALE_LEASE', 'SESSION_EXPIRED'],
];
const FAULT_CODES = [
  'NO_QUORUM',
  'UNKNOWN_OUTCOME',
  'DEADLINE_PASSED',
  'SHARD_MOVING',
  'OVERLOADED',
  'STRANDED',
];
const OVERDUE_MS_MAX = 10;
/** Without faults, no follower is further behind its leader. */
const LAG_US_MAX = 100_000;

/** I1 in true time: a holder has stopped before its lease runs out or another shard grants. */
export function checkBeliefs(beliefs: readonly Belief[], names: Names): Verdict {
  const verdict = new Verdict('safe deadline');
  for (const { name, token, untilUs } of beliefs) {
    const tenure = names.of(name).tenures.findLast((each) => each.token === token);
    verdict.demand(
      tenure !== undefined && (!tenure.isTimedOut || untilUs <= tenure.untilUs),
      () =>
        `I1: ${name} ${token} is relied on until ${Math.floor(untilUs)} µs, not ${tenure?.untilUs}`,
    );
  }
  return verdict;
}

/** In a calm run, only a call that needs the shard with the outage may fail. */
export function checkCalls(
  calls: readonly CallRecord[],
  isCalm: boolean,
  outage: Outage | null,
): Verdict[] {
  const deadlines = new Verdict('call deadlines');
  const independence = new Verdict('independence');
  const isolation = new Verdict('isolation');
  for (const { what, names, endUs, overdueMs, code } of calls) {
    deadlines.demand(overdueMs <= OVERDUE_MS_MAX, () => `${what} is ${overdueMs} ms late`);
    const isInOutage = outage !== null && endUs >= outage.fromUs;
    const isHit = isInOutage && (names?.some((name) => outage.names.includes(name)) ?? true);
    const isOwn =
      OWN_CODES.includes(code) || (code === 'CROSS_SHARD' && what.includes('acquireAll'));
    (isInOutage && !isHit ? isolation : independence).demand(
      isOwn || ((isHit || !isCalm) && FAULT_CODES.includes(code)),
      () => `${what} fails with ${code} at ${endUs} µs`,
    );
  }
  return [deadlines, independence, isolation];
}

/** A read shows, in byte order, every lock that was held from its start to its end. */
export function checkReads(reads: readonly ReadRecord[], names: Names): Verdict {
  const verdict = new Verdict('reads');
  for (const { covered, shown, startUs, endUs } of reads) {
    const held = covered.filter((name) =>
      names
        .of(name)
        .tenures.some((each) => !each.site.isLost && each.fromUs < startUs && each.untilUs > endUs),
    );
    const due = covered.filter((name) => held.includes(name) || shown.includes(name)).sort();
    verdict.demand(`${shown}` === `${due}`, () => `[${shown}] at ${endUs} µs, not [${due}]`);
  }
  return verdict;
}

/** I9 for each name: no event is skipped or repeated, and an open watch has the last one. */
export function checkStreams(watches: readonly WatchRecord[], names: Names): Verdict {
  const verdict = new Verdict('streams');
  for (const { target, covered, openedUs, begunUs, events, end } of watches) {
    const which = `the watch of '${target}' from ${openedUs} µs`;
    const isSound = end === null || ['COMPACTED', 'SHUTTING_DOWN', 'STRANDED'].includes(end);
    verdict.demand(isSound, () => `${which} fails with ${end}`);
    for (const name of covered) {
      const seen = events.filter((each) => each.name === name).map(({ revision }) => revision);
      const due = names
        .of(name)
        .events.filter(({ atUs, revision }) => atUs > begunUs || revision >= (seen[0] ?? Infinity))
        .slice(0, end === null ? undefined : seen.length)
        .map(({ revision }) => revision);
      verdict.demand(
        `${seen}` === `${due}`,
        () => `I9: ${which} has [${seen}] of ${name}, not [${due}]`,
      );
    }
  }
  return verdict;
}

/** True if the names of a watch have moved since it was opened. Nothing else may end it. */
export function hasMoved(watch: WatchRecord, movedUs: ReadonlyMap<string, number>): boolean {
  return (movedUs.get(watch.target) ?? -Infinity) >= watch.openedUs - LAG_US_MAX;
}

/** How often a watch has delivered events of one shard from both sides of a jump. */
export function jumpsSurvived(watches: readonly WatchRecord[], names: Names): number {
  return watches.flatMap(({ events }) =>
    names.jumps.filter(({ site, revision: jump }) => {
      const own = events.filter(({ name, revision }) =>
        names.of(name).events.some((each) => each.revision === revision && each.site === site),
      );
      return new Set(own.map(({ revision }) => revision > jump)).size === 2;
    }),
  ).length;
}
