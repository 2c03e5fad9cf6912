/**
 * Compares this shard's configuration with another's, when no change on its way can explain a
 * difference. That happens if they differed before they began to exchange changes. Only revocations
 * of tokens are then taken over; the other records are left for the operator.
 */

import { differingRecords } from '../../core/locks/shards/shared-config.js';
import { covers } from '../../core/locks/sync/journal.js';
import { REVOKED_TOKENS_MAX } from '../../core/locks/sync/records.js';
import { syncOf } from '../../core/locks/sync/sync-state.js';
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { SYNC_NAME_BYTES_MAX, SYNC_NAMES_MAX, SYNC_REVOKED_MAX } from '../limits.js';
import type { ReadContext } from '../read/context.js';
import type { ExchangeContent } from '../read/sync-messages.js';

/** A page that begins here has no records, but it has the revoked tokens. */
const BEYOND_ALL = Number.MAX_SAFE_INTEGER;

export interface Compared {
  readonly operations: readonly PackValue[][];
  /** Ids of revoked tokens that this shard does not know. */
  readonly revoked: readonly string[];
  /** These two are absent while nothing new is known. */
  readonly differing?: readonly string[];
  readonly differingCount?: number;
}

const NOTHING: Compared = { operations: [], revoked: [] };
const EQUAL: Compared = { ...NOTHING, differing: [], differingCount: 0 };

function revocations(
  { machine: { access, revision } }: ReadContext,
  ids: readonly string[],
): Compared {
  const valid = ids.filter((id) => access.ownerOfToken(id) !== undefined);
  const hasRoom = access.all('revoked').size < REVOKED_TOKENS_MAX;
  const unknown = hasRoom ? ids.filter((id) => access.get('revoked', id) === undefined) : [];
  const why = { actor: 'cluster', reason: 'another shard has revoked it' };
  const operations = valid.slice(0, SYNC_REVOKED_MAX).map((subject) => {
    const head = { request: `revoked-${subject}-${revision}` };
    return operationOf(Commands.TokenRevoke, { subject, ...why }, head);
  });
  return { operations, revoked: unknown.slice(0, SYNC_REVOKED_MAX) };
}

export class Comparison {
  /** Where the next page of the other shard's configuration begins; null if none is wanted. */
  position: number | null = null;
  private records: string[] = [];
  /** What was last compared, or is being read now. */
  private subject = '';

  advance(state: ReadContext, content: ExchangeContent): Compared {
    const own = state.sharedConfig.of(state);
    const { isOn, seen } = syncOf(state.machine.access);
    const { digest, page, state: its } = content;
    const isEqual = digest === own.digest;
    const isQuiet = covers(seen, its.seen) && covers(its.seen, seen) && its.held.length === 0;
    const areBothOn = isOn && its.isOn;
    const subject = isEqual
      ? 'equal'
      : `${own.digest} ${digest} ${content.revocations} ${areBothOn}`;
    const soFar = isEqual ? EQUAL : NOTHING;
    if (!isEqual && !isQuiet && areBothOn) {
      [this.position, this.subject] = [null, this.subject && 'equal'];
      return NOTHING;
    }
    if (subject !== this.subject) {
      // Equal shards need each other's revoked tokens only once, for a shard that was added.
      const isWanted = !isEqual || this.subject === '' || this.position !== null;
      [this.subject, this.records] = [subject, []];
      this.position = isWanted ? Number(isEqual) * BEYOND_ALL : null;
      return soFar;
    }
    if (page === null || this.position === null) return soFar;
    for (const record of page.records) this.records.push(record);
    this.position = page.next_position;
    if (this.position !== null) return soFar;
    const taken = revocations(state, page.revoked ?? []);
    if (taken.revoked.length === SYNC_REVOKED_MAX) this.subject = '';
    const names = isEqual ? [] : differingRecords(own.records, this.records);
    this.records = [];
    // A shard that is catching up differs for a moment.
    if (!isQuiet && !isEqual) return taken;
    const differing = names
      .slice(0, SYNC_NAMES_MAX)
      .map((each) => each.slice(0, SYNC_NAME_BYTES_MAX));
    return { ...taken, differing, differingCount: names.length };
  }
}
