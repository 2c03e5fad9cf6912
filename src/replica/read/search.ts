/**
 * Answers a search for locks from this node's state, one bounded step of the scan in each turn.
 * It covers only the names that the caller may list.
 */
import type { LockMachine } from '../../core/locks/lock-machine.js';
import {
  LOCK_SORTS,
  type LockSearch,
  type Rank,
  type SearchCriteria,
  type SearchResult,
} from '../../core/locks/queries/lock-search.js';
import type { LockReading } from '../../core/locks/queries/lock-state.js';
import { SEARCH_ROWS_DEFAULT } from '../../limits.js';
import { OutcomeCode } from '../../schema/errors.js';
import { LOCK_ROW, RULE_ROW } from '../../schema/rows/lock-rows.js';
import type { Query } from '../../wire/client/query.js';
import { encodeFields } from '../../wire/client/reply.js';
import { idOf, packRow } from '../../wire/client/rows.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { rightsOf } from '../access/authorize.js';
import { withNames } from '../connections/claimant-names.js';
import type { PendingRead } from '../connections/connection.js';
import { finishReply, replyRefusal } from '../connections/replies.js';
import type { Rights } from '../connections/rights.js';
import {
  GET_WAITERS_MAX,
  SEARCH_WORK_BYTES,
  SEARCH_WORK_MAX,
  SEARCH_WORK_RATED_MAX,
} from '../limits.js';
import type { ReadContext } from './context.js';
import { readHealth } from './health.js';

/** The scans in progress. A scan restarts if a snapshot replaces its machine, or locks move. */
const SCANS = new WeakMap<Query, Scanning>();
const CURSOR = /^(-?\d{1,16}):(.+)$/s;
/** The units of a scan's work that are charged as one row. */
const WORK_PER_ROW = 2;
const UTF8 = new TextEncoder();

interface Scanning {
  readonly machine: LockMachine;
  readonly moves: number;
  readonly scan: LockSearch;
}

interface Fault {
  readonly field: string;
  readonly message: string;
}

export function isScanning(query: Query): boolean {
  return SCANS.has(query);
}

/** Answers the search, or postpones it after one step. Returns its cost in the turn's budget. */
export function answerSearch(state: ReadContext, read: PendingRead): number {
  const { connection, correlation, query } = read;
  const { machine } = state;
  const rights = rightsOf(state, connection);
  const criteria = criteriaOf(query, rights);
  if ('field' in criteria) {
    const { message, field } = criteria;
    replyRefusal(state, connection, correlation, OutcomeCode.BadRequest, message, -1, field);
    return 0;
  }
  if (query.nameOffset >= 0) return reply(state, read, null);
  const known = SCANS.get(query);
  const moves = machine.movesOf('locks');
  const scan =
    known?.machine === machine && known.moves === moves ? known.scan : machine.search(criteria);
  const isRated = state.accounts.payersOf(connection.principal).length > 0;
  const work = scan.step(isRated ? SEARCH_WORK_RATED_MAX : SEARCH_WORK_MAX);
  state.reads.rowsScanned = work / WORK_PER_ROW;
  const cost = work * SEARCH_WORK_BYTES;
  const { result } = scan;
  if (result !== null) return cost + reply(state, read, result);
  SCANS.set(query, { machine, moves, scan });
  state.shrinker.pauseForScan(state.nowUs);
  state.reads.postpone(read);
  state.options.turn.soon();
  return cost;
}

function criteriaOf(query: Query, rights: Rights): SearchCriteria | Fault {
  const word = query.sortOffset < 0 ? 'name' : decodeText(query.sort);
  const sort = LOCK_SORTS.find((each) => each === word);
  if (sort === undefined) {
    return { field: 'sort', message: `sort must be one of ${LOCK_SORTS.join(', ')}` };
  }
  if (query.nameOffset >= 0 && query.prefixOffset >= 0) {
    return { field: 'name', message: 'give name or prefix, not both' };
  }
  const isBackward = query.beforeOffset >= 0;
  if (isBackward && query.afterOffset >= 0) {
    return { field: 'before', message: 'give after or before, not both' };
  }
  const [, key, name] = CURSOR.exec(decodeText(isBackward ? query.before : query.after)) ?? [];
  if (name === undefined && (isBackward || query.afterOffset >= 0)) {
    const field = isBackward ? 'before' : 'after';
    return { field, message: `${field} must be a cursor from an earlier page of this search` };
  }
  const { heldBy0, heldBy1, heldBy2, heldBy3 } = query;
  return {
    prefixes: rights.within('list', query.name),
    contains: query.contains,
    heldBy: query.hasHeldBy ? [heldBy0 | 0, heldBy1 | 0, heldBy2 | 0, heldBy3 | 0] : null,
    sort,
    isDescending: query.descending,
    cursor: name === undefined ? null : { key: Number(key), name: UTF8.encode(name) },
    isBackward,
    limit: query.limit < 0 ? SEARCH_ROWS_DEFAULT : query.limit,
  };
}

function cursorOf(rank: Rank | undefined): string | null {
  return rank === undefined ? null : `${rank.key}:${decodeText(rank.name)}`;
}

/** `result` is null for a search by name. Returns the size of the reply. */
function reply(state: ReadContext, read: PendingRead, result: SearchResult | null): number {
  const { connection, correlation, query } = read;
  const { machine, counters } = state;
  const rights = rightsOf(state, connection);
  // During the scan a lock may have been freed or moved to another slot, or a right revoked.
  const names = new Map((result?.page ?? [query]).map(({ name }) => [decodeText(name), name]));
  const locks = [...names.values()]
    .filter((name) => rights.allows('list', name))
    .map((name) => machine.get(name, 0, name.length, result === null ? GET_WAITERS_MAX : 0))
    .filter((lock): lock is LockReading => lock !== null)
    .filter(({ holder, waiters, use }) => holder !== null || waiters > 0 || use !== undefined);
  counters.reads += 1;
  counters.names_listed += locks.length;
  if (result === null && locks.length === 0) counters.names_missed += 1;
  const { page, total, offset } = result ?? { page: [], total: locks.length, offset: 0 };
  const rule = result === null ? machine.readRule(query.name, 0, query.name.length) : null;
  const { isServing, ageMs } = readHealth(state);
  const before = connection.out.length;
  encodeFields(connection.beginItem(), correlation, OutcomeCode.Ok, machine.now, [
    locks.map((lock) => packRow(LOCK_ROW, withNames(state, connection, lock))),
    locks.map((lock) => ownerRows(machine, rights, lock)),
    total,
    offset,
    offset > 0 ? cursorOf(page[0]) : null,
    offset + page.length < total ? cursorOf(page.at(-1)) : null,
    machine.revision,
    state.appliedIndex,
    isServing ? 0 : ageMs,
    rule && packRow(RULE_ROW, rule),
  ]);
  finishReply(state, connection);
  return connection.out.length - before;
}

/**
 * [session|nil, principal_name|nil] of the holder, each waiter and each further holder. Each needs
 * the verb that shows it elsewhere.
 */
function ownerRows(machine: LockMachine, rights: Rights, lock: LockReading): PackValue[] {
  const sessions = rights.has('inventory') ? machine.sessionsOf(lock) : [];
  const isNamed = rights.allows('audit', lock.name);
  return [lock.holder, ...lock.queue, ...(lock.use?.holders.slice(1) ?? [])].map((owner, at) => {
    const session = sessions[at] ?? null;
    const name = owner !== null && isNamed ? machine.access.nameOf(owner.principal) : null;
    return [session && idOf(...session), name ?? null];
  });
}
