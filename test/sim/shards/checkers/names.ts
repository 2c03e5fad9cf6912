/** Joins the events of all shards into one history for each name, and checks I2 along it. */
import { EventKind, JUMP_KINDS, LeaseEnd } from '../../../../src/schema/events.js';
import { Verdict } from '../../checkers/verdict.js';
import type { LedgerEntry, SeenEvent } from '../../ledger.js';
import type { Site } from '../site.js';

const TIMEOUTS: readonly number[] = [LeaseEnd.Expired, LeaseEnd.SessionExpired, LeaseEnd.MaxHold];

export interface Tenure {
  readonly site: Site;
  readonly token: number;
  readonly fromUs: number;
  untilUs: number;
  /** It ran out, or another cluster granted the name. Its holder must have stopped by then. */
  isTimedOut: boolean;
}

interface NameHistory {
  readonly events: { readonly revision: number; readonly atUs: number; readonly site: Site }[];
  readonly tenures: Tenure[];
}

export class Names {
  readonly tokens = new Verdict('tokens');
  readonly revisions = new Verdict('revisions');
  /** The revisions to which the counters of shards have jumped. */
  readonly jumps: { readonly site: Site; readonly revision: number }[] = [];
  /** Grants that followed a grant of the same name by another cluster. */
  crossings = 0;
  private readonly histories = new Map<string, NameHistory>();

  of(name: string): NameHistory {
    const history = this.histories.get(name) ?? { events: [], tenures: [] };
    this.histories.set(name, history);
    return history;
  }

  onEntry(site: Site, { index, events, appliedUs }: LedgerEntry): void {
    let last = site.cluster.ledger.entries[index - 2]?.revision ?? 0;
    for (const event of events) {
      const { kind, revision, place } = event;
      this.revisions.demand(
        JUMP_KINDS.includes(kind) ? place === last && revision > last : revision === last + 1,
        () => `I9: ${revision} follows ${last} at ${site.name}`,
      );
      if (revision > last + 1) this.jumps.push({ site, revision });
      last = revision;
      if (event.lock !== '') this.onEvent(site, event, appliedUs);
    }
  }

  private onEvent(site: Site, event: SeenEvent, atUs: number): void {
    const { lock, kind, revision, token, cause, options } = event;
    const { events, tenures } = this.of(lock);
    const last = events.at(-1)?.revision ?? 0;
    const isGrant = kind === EventKind.Granted;
    const number = isGrant ? token : revision;
    this.tokens.demand(
      number > last,
      () => `I2: ${lock} has ${number} at ${site.name}, after ${last}`,
    );
    events.push({ revision, atUs, site });
    const isEnd = kind === EventKind.Ended || kind === EventKind.ShareEnded;
    for (const tenure of tenures.filter(({ untilUs }) => untilUs === Infinity)) {
      const isOverruled = isGrant && tenure.site !== site;
      if (!isOverruled && tenure.token !== (isEnd ? token : options?.previousToken)) continue;
      tenure.untilUs = atUs;
      tenure.isTimedOut = isOverruled || (isEnd && TIMEOUTS.includes(cause));
    }
    if (!isGrant) return;
    if ((tenures.at(-1)?.site ?? site) !== site) this.crossings += 1;
    tenures.push({ site, token, fromUs: atUs, untilUs: Infinity, isTimedOut: false });
  }
}
