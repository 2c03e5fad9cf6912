/**
 * Turns the events of an election's lock into changes of its leader, who is the oldest holder. A
 * lock with any holder is never reported as having no leader.
 */
import type { Json } from '../../../views/event-json.js';

type Point = { readonly revision: number; readonly cluster_time: unknown };

export type LeaderChange = Point & { readonly leader: Json | null; readonly cause?: unknown };

const CHANGES: ReadonlySet<unknown> = new Set(['granted', 'ended', 'share_ended']);

function tokenOf(holder: Json | null): number {
  return Number(holder?.['fencing_token'] ?? 0);
}

/** True if `next` grants the lock that `ended` freed. A set's other events may lie in between. */
function isHandOver(ended: Json, next: Json | undefined): boolean {
  if (next?.['type'] !== 'granted') return false;
  if (next['revision'] === Number(ended['revision']) + 1) return true;
  return Number(next['place']) > 0 && next['cluster_time'] === ended['cluster_time'];
}

export class LeaderChanges {
  /** The oldest holder's token as far as the events show: 0 for none, -1 before the first. */
  private token = -1;

  start(leader: Json | null, point: Point): LeaderChange {
    this.token = tokenOf(leader);
    return { leader, ...point };
  }

  /** `present` is the leader as read after these events, and `point` is where they end. */
  after(events: readonly Json[], present: Json | null, point: Point): LeaderChange[] {
    const changes: LeaderChange[] = [];
    const relevant = events.filter(({ type }) => CHANGES.has(type));
    let isUnclear = false;
    for (const [at, event] of relevant.entries()) {
      const { type, cause, mode = 'exclusive' } = event;
      const time = { revision: Number(event['revision']), cluster_time: event['cluster_time'] };
      // Among several holders, an event does not say which one is the oldest.
      isUnclear = type !== 'ended' && mode !== 'exclusive' && this.token !== 0;
      if (isUnclear || type === 'share_ended') continue;
      this.token = type === 'ended' ? 0 : tokenOf(event);
      if (type === 'granted') {
        // A leader that has already gone is reported with its token but without its value.
        const gone = { value: null, fencing_token: this.token };
        changes.push({ leader: tokenOf(present) === this.token ? present : gone, ...time });
      } else if (!isHandOver(event, relevant[at + 1])) {
        changes.push({ leader: null, cause, ...time });
      }
    }
    // Report `present` only if these events granted it. Later events report any newer leader.
    const token = tokenOf(present);
    const isNews = isUnclear && token > this.token && token > 0 && token <= point.revision;
    return isNews ? [...changes, this.start(present, point)] : changes;
  }
}
