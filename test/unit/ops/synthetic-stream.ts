/** A node with a sound audit stream of any length, which it makes up page by page. */
import { AUDIT_ROWS_MAX } from '../../../src/limits.js';
import type { LockPage, StreamNode, StreamPage } from '../../../src/ops/verify/stream-check.js';
import type { Json } from '../../../src/views/event-json.js';

/** The oldest events are gone, as in any cluster that has been used for long. */
export const OLDEST = 1_001;

/** What happens to a name, in two events. No name or request id is used again. */
const USES = [
  ['granted', 'ended', { mode: 'exclusive' }],
  ['granted', 'ended', { mode: 'shared' }],
  ['granted', 'ended', { mode: 'semaphore', permits: 1, capacity: 3 }],
  ['queued', 'left', {}],
  ['refused', 'fenced', {}],
] as const;

export function eventAt(revision: number): Json {
  const step = (revision - OLDEST) % 2;
  const start = revision - step;
  const use = USES[((start - OLDEST) / 2) % USES.length]!;
  return {
    type: use[step],
    revision,
    name: `orders/${start}`,
    request_id: `request-${revision}`,
    fencing_token: use[0] === 'granted' ? start : 0,
    place: use[0] === 'queued' ? start : 0,
    ...use[2],
  };
}

export class SyntheticStream implements StreamNode {
  /** @param events an even number leaves every lock idle */
  constructor(
    public events: number,
    private readonly onPage: (from: number) => void = () => undefined,
  ) {}

  private get revision(): number {
    return OLDEST + this.events - 1;
  }

  async page(from: number | null): Promise<StreamPage> {
    const { revision } = this;
    if (from === null)
      return { events: [], next: revision + 1, oldest: OLDEST, revision, eventsLeft: 0 };
    this.onPage(from);
    const length = Math.min(AUDIT_ROWS_MAX, revision + 1 - from);
    const events = Array.from({ length }, (_, at) => eventAt(from + at));
    const next = from + length;
    return { events, next, oldest: OLDEST, revision, eventsLeft: revision + 1 - next };
  }

  async list(): Promise<LockPage> {
    return { locks: [], cursor: null, revision: this.revision };
  }

  async get(name: string) {
    return { lock: { name, token: 0, waiters: 0, lastRevision: 0 }, revision: this.revision };
  }
}
