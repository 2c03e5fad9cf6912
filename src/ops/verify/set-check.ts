/**
 * Checks that whatever happens to a set happens to all its names, in consecutive events, and that
 * tokens and places are the revision of the first of these events.
 */
import { type LockEvent, report, type StreamFaults, StreamRule } from './stream-event.js';

/** The events of one change are equal in this. */
function changeOf({ type, token, place, setSize }: LockEvent): string {
  return `${type === 'share_ended' ? 'ended' : type} ${token} ${place} ${setSize}`;
}

export class SetCheck {
  /** The first event of the change under way that the stream has, and the names so far. */
  private open: { readonly event: LockEvent; readonly names: Set<string> } | null = null;
  private lastToken = 0;

  /** @param isWhole false if the stream is filtered, and so may lack some names of a set. */
  constructor(
    private readonly first: number,
    private readonly faults: StreamFaults,
    private readonly isWhole: boolean,
  ) {}

  /** Takes every event, of whatever type. */
  take(event: LockEvent): void {
    const { open } = this;
    if (open !== null && changeOf(open.event) === changeOf(event) && !open.names.has(event.name)) {
      if (open.names.add(event.name).size === event.setSize) this.open = null;
      return;
    }
    if (open !== null && !this.mayBeCut(open.event)) {
      const { type, token, place, setSize } = open.event;
      const which = token > 0 ? `token ${token}` : `place ${place}`;
      const found = `${which} is ${type} on ${open.names.size} of the ${setSize} names of its set`;
      report(this.faults, token > 0 ? StreamRule.Holders : StreamRule.Queues, open.event, found);
    }
    this.open = event.setSize > 1 ? { event, names: new Set([event.name]) } : null;
    this.begin(event);
  }

  /** True if earlier events of the same change may be missing from the stream. */
  private mayBeCut({ revision }: LockEvent): boolean {
    return !this.isWhole || revision === this.first;
  }

  private begin(event: LockEvent): void {
    const { type, revision, token, place, setSize } = event;
    const least = this.mayBeCut(event) ? revision - setSize + 1 : revision;
    const isOwn = (number: number): boolean => number >= least && number <= revision;
    if (type === 'queued' && !isOwn(place)) {
      report(this.faults, StreamRule.Queues, event, `queued with place ${place}`);
    }
    if (type !== 'granted') return;
    if (!isOwn(token)) report(this.faults, StreamRule.Tokens, event, `granted with token ${token}`);
    if (token <= this.lastToken) {
      const found = `token ${token} is not above token ${this.lastToken}`;
      report(this.faults, StreamRule.Tokens, event, found);
    }
    this.lastToken = Math.max(this.lastToken, token);
  }
}
