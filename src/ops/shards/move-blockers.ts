/** Finds what keeps a shard from giving slots away: locks in use, and clients that are too old. */
import { isHoldfastError } from '../../client/errors.js';
import { nameAt, summariesAt } from '../../client/lock-view.js';
import type { LockSummary } from '../../client/row-views.js';
import { LIST_ROWS_MAX } from '../../limits.js';
import { Commands } from '../../schema/commands.js';
import { tableOf } from '../../schema/shards/table.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import { conflict } from './refusal.js';
import { nameOf, type Shard } from './shard-set.js';

const LOCKS_SHOWN_MAX = 10;

/** The first locks in use that `isWanted` accepts; none if the operator may not list locks. */
export async function locksInUse(
  { link, map }: Shard,
  prefix: Uint8Array,
  isWanted: (lock: LockSummary) => boolean = () => true,
): Promise<string[]> {
  const table = tableOf(map.tables, prefix);
  const isOwn = ({ name }: LockSummary): boolean =>
    tableOf(map.tables, Buffer.from(name)) === table;
  const query = { prefix, limit: LIST_ROWS_MAX, partial: true };
  const names: string[] = [];
  let cursor: string | null = null;
  try {
    do {
      const page: Reply = await link.read(Commands.List, { ...query, cursor });
      const locks = summariesAt(page, 0).filter((lock) => isOwn(lock) && isWanted(lock));
      names.push(...locks.map(({ name }) => name));
      cursor = page.fields[1] === null ? null : nameAt(page.fields, 1);
    } while (cursor !== null && names.length < LOCKS_SHOWN_MAX);
  } catch (error) {
    if (!isHoldfastError(error, 'FORBIDDEN')) throw error;
  }
  return names.slice(0, LOCKS_SHOWN_MAX);
}

/**
 * Returns a test for locks that may well outlast a pause. A holder counts if it has had the lock
 * for as long as the pause, or since the first test, because an election looks like any new lease.
 */
export function outlasts(pauseMs: number): (lock: LockSummary) => boolean {
  let firstMs: number | undefined;
  return ({ holder, unavailableUntilMs = 0, clusterTimeMs: nowMs }) => {
    firstMs ??= nowMs;
    if (unavailableUntilMs >= nowMs + pauseMs) return true;
    return holder !== null && holder.sinceMs <= Math.max(firstMs, nowMs - pauseMs);
  };
}

/** Rejects CONFLICT if the leader of `source` has a client that cannot follow a moved name. */
export async function demandNoOldClients(source: Shard): Promise<void> {
  const { old_clients: count, old_client_names: names = [] } = await source.link.readStatus();
  if (count === 0) return;
  const which = names.length === 0 ? '' : `: ${names.join(', ')}`;
  throw conflict(
    `${nameOf(source)} has connections from clients that cannot follow a name to another shard ` +
      `(${count}${which}); upgrade them, or add --allow-old-clients`,
  );
}
