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
import type { ShardConfigPage } from '../read/shard-reads.js';
import type { ExchangeContent } from './sync-messages.js';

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

/**
 * `subject` identifies the two configurations that a phase is about. When either of them changes,
 * the comparison begins again.
 */
type Phase =
  /** The other shard's revoked tokens are wanted, even if the configurations are equal. */
  | { readonly name: 'fresh' }
  /** The configurations are equal, or a change that is on its way explains why they are not. */
  | { readonly name: 'idle' }
  /** They are equal, and only the revoked tokens are being read. A new shard lacks those. */
  | { readonly name: 'readingRevoked' }
  /** They differ, and the other's records are being read page by page. */
  | Reading
  /** They differ, and the difference has been reported. */
  | { readonly name: 'reported'; readonly subject: string };

interface Reading {
  readonly name: 'readingRecords';
  readonly subject: string;
  readonly records: string[];
  position: number;
}

export class Comparison {
  private phase: Phase = { name: 'fresh' };

  /** Where the next page of the other shard's configuration begins; null if none is wanted. */
  get position(): number | null {
    const { phase } = this;
    if (phase.name === 'readingRevoked') return BEYOND_ALL;
    return phase.name === 'readingRecords' ? phase.position : null;
  }

  /** `content` answers a request that asked for `position`. */
  advance(state: ReadContext, content: ExchangeContent): Compared {
    const { phase } = this;
    const { isOn, isBehind, seen } = syncOf(state.machine.access);
    // In the middle of a merge, this shard's configuration is neither the old nor the new one.
    if (isBehind && state.applying.isInEntry) return NOTHING;
    const { digest, page, state: its } = content;
    const own = state.sharedConfig.of(state);
    if (digest === own.digest) return { ...EQUAL, ...this.onEqual(state, page) };
    const isQuiet = covers(seen, its.seen) && covers(its.seen, seen) && its.held.length === 0;
    const areBothOn = isOn && its.isOn;
    if (areBothOn && !isQuiet) {
      if (phase.name !== 'fresh') this.phase = { name: 'idle' };
      return NOTHING;
    }
    const subject = `${own.digest} ${digest} ${content.revocations} ${areBothOn}`;
    if (!('subject' in phase) || phase.subject !== subject) {
      this.phase = { name: 'readingRecords', subject, records: [], position: 0 };
      return NOTHING;
    }
    if (phase.name === 'reported' || page === null) return NOTHING;
    for (const record of page.records) phase.records.push(record);
    if (page.next_position !== null) {
      phase.position = page.next_position;
      return NOTHING;
    }
    const taken = this.takeRevoked(state, page, { name: 'reported', subject });
    // Report differences only while no change is under way, since a lagging shard differs too.
    return isQuiet ? { ...taken, ...differencesOf(own.records, phase.records) } : taken;
  }

  private onEqual(state: ReadContext, page: ShardConfigPage | null): Compared {
    switch (this.phase.name) {
      case 'fresh':
      case 'readingRecords':
        this.phase = { name: 'readingRevoked' };
        return NOTHING;
      case 'readingRevoked':
        return page === null ? NOTHING : this.takeRevoked(state, page, { name: 'idle' });
      default:
        this.phase = { name: 'idle' };
        return NOTHING;
    }
  }

  /** Goes on to `next`, unless there may be more revoked tokens than one report can carry. */
  private takeRevoked(state: ReadContext, last: ShardConfigPage, next: Phase): Compared {
    const taken = revocations(state, last.revoked ?? []);
    this.phase = taken.revoked.length === SYNC_REVOKED_MAX ? { name: 'fresh' } : next;
    return taken;
  }
}

function differencesOf(own: readonly string[], other: readonly string[]): Partial<Compared> {
  const names = differingRecords(own, other);
  const first = names.slice(0, SYNC_NAMES_MAX).map((each) => each.slice(0, SYNC_NAME_BYTES_MAX));
  return { differing: first, differingCount: names.length };
}
