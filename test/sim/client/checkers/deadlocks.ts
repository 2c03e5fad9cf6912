/** Checks that callers of acquireInOrder and acquireAll do not wait for each other in a cycle. */
import { Verdict } from '../../checkers/verdict.js';
import type { QueueState } from '../history.js';
import { inMs } from './leases.js';

/** The cluster allows a cycle through an overdue lease or wait, which it ends within 0.2 s. */
const CYCLE_US_MAX = 230_000;

/** The callers that never get their locks, even if every caller that can finish does. */
function stuckIn({ queues }: QueueState): string[] {
  const stuck = new Set(queues.flat());
  const waitsForStuck = (tag: string): boolean =>
    queues.some((tags) =>
      tags.slice(0, tags.lastIndexOf(tag) + 1).some((each) => each !== tag && stuck.has(each)),
    );
  for (let size = -1; size !== stuck.size; ) {
    size = stuck.size;
    for (const tag of stuck) if (!waitsForStuck(tag)) stuck.delete(tag);
  }
  return [...stuck];
}

/** `states` are in the order of time, and each lasts until the next. */
export function checkDeadlocks(states: readonly QueueState[]): Verdict {
  const verdict = new Verdict('deadlocks in order');
  let since = new Map<string, number>();
  for (const state of states) {
    const { atUs } = state;
    const late = [...since].filter(([, sinceUs]) => atUs - sinceUs > CYCLE_US_MAX);
    verdict.demand(late.length === 0, () => {
      const who = late.map(([tag]) => tag).join(', ');
      return `from ${inMs(late[0]?.[1] ?? 0)} to ${inMs(atUs)} ${who} wait in or behind a cycle`;
    });
    since = new Map(stuckIn(state).map((tag) => [tag, since.get(tag) ?? atUs]));
  }
  return verdict;
}
