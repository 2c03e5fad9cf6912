/**
 * Applies the pace of stored results (result-pace.ts) to new acquires and sessions with a free-form
 * request id. A caller is a session. Without one it is a connection, or the HTTP caller that a
 * gateway has named. A tenant that has a share is paced within that share, and all others within
 * the cluster's bound.
 */
import { US_PER_MS } from '../../collections/units.js';
import { CommandKind } from '../../schema/commands.js';
import type { Account } from '../connections/account.js';
import type { Connection } from '../connections/connection.js';
import { Tally } from '../connections/in-flight.js';
import type { Excess, QuotaContext } from './context.js';
import {
  countedBytes,
  FREE_RESULTS_SHARE_LEAST,
  type FreeResultUse,
  freeResultBytes,
} from './memory-bound.js';
import { type CallerKey, ResultPace } from './result-pace.js';
import { roomInShare } from './share.js';

const RETRY_PACED_MS = 250;
/** The size of a result is estimated from those that are stored, and from this plain grant. */
const USUAL_RESULT: FreeResultUse = { freeResults: 1, freeResultBytes: 112 };
/** Busy callers' results leave an eighth of the memory bound to leases and sessions. */
const MEMORY_SHARE_MOST = 7 / 8;

type MemoryContext = Pick<QuotaContext, 'machine' | 'options'>;

/** `freeResultsMax`, or the number of free-form results that fit into memory if that is less. */
export function freeResultsRoom(state: MemoryContext): number {
  const { usage, settings } = state.machine;
  const size = bytesPerResult(state, usage);
  const fitting =
    usage.freeResults + resultsIn(state, MEMORY_SHARE_MOST, countedBytes(state), size);
  const least = resultsIn(state, FREE_RESULTS_SHARE_LEAST, 0, size);
  return Math.min(settings.freeResultsMax, Math.max(least, fitting));
}

function bytesPerResult(state: MemoryContext, used: FreeResultUse): number {
  const bytes = freeResultBytes(state, used) + freeResultBytes(state, USUAL_RESULT);
  return bytes / (used.freeResults + USUAL_RESULT.freeResults);
}

/** The results of `size` bytes that fit into a share of the memory bound, beside `usedBytes`. */
function resultsIn(state: MemoryContext, share: number, usedBytes: number, size: number): number {
  const { stateBytesMax = Number.POSITIVE_INFINITY } = state.options;
  return Math.floor((share * stateBytesMax - usedBytes) / size);
}

/** The same bound as freeResultsRoom for a tenant that has `own` of the `total` results. */
function tenantRoom(state: QuotaContext, tenant: Account, own: number, total: number): number {
  const { machine, appliedIndex } = state;
  const size = bytesPerResult(state, tenant.counts(machine.usage, appliedIndex));
  const bySetting = own + roomInShare(own, machine.settings.freeResultsMax - total);
  const fitting = own + roomInShare(own, resultsIn(state, 1, countedBytes(state), size));
  const least = resultsIn(state, FREE_RESULTS_SHARE_LEAST, 0, size);
  return Math.max(1, Math.min(bySetting, Math.max(least, MEMORY_SHARE_MOST * fitting)));
}

/** Says how to get past a bound of `room` free-form results. */
export function resultsAdvice({ machine }: QuotaContext, room: number): string {
  const setting = room < machine.settings.freeResultsMax ? 'memory-max' : 'freeResultsMax';
  return `raise ${setting}, or use sequences, as Go does with Config.Sequences`;
}

/** The command must store a free-form result, and all tallies must be settled first. */
export function overResultPace(state: QuotaContext, connection: Connection): Excess | null {
  const { command, machine, accounts, options } = state;
  if (command.kind !== CommandKind.Acquire && command.kind !== CommandKind.SessionOpen) return null;
  const room = freeResultsRoom(state);
  const total = machine.usage.freeResults + accounts.inFlight.count(Tally.FreeResults);
  const tenant = connection.accounts.find(hasShareOfResults);
  const stored = tenant === undefined ? total : resultsOf(state, tenant);
  const bound = tenant === undefined ? room : tenantRoom(state, tenant, stored, total);
  const retentionUs = machine.settings.resultRetentionMs * US_PER_MS;
  const pace = tenant === undefined ? accounts.pace : paceOf(state, tenant);
  const table = { stored, bound, retentionUs };
  const nowUs = options.clock.nowUs();
  if (pace.tryAdmit(callerOf(state, connection), table, nowUs)) return null;
  accounts.pacedUntilUs = nowUs + retentionUs;
  const advice = `its busiest callers are slowed; ${resultsAdvice(state, room)}`;
  const [key, limit] = tenant === undefined ? ['', room] : [tenant.key, undefined];
  return { field: 'request', key, limit, advice, isNear: true, retryAfterMs: RETRY_PACED_MS };
}

function paceOf({ accounts }: QuotaContext, tenant: Account): ResultPace {
  const pace = accounts.tenantPaces.get(tenant) ?? new ResultPace();
  accounts.tenantPaces.set(tenant, pace);
  return pace;
}

function hasShareOfResults({ hasShare, quota }: Account): boolean {
  return hasShare && quota.results === undefined;
}

function resultsOf({ machine, appliedIndex }: QuotaContext, account: Account): number {
  const { freeResults } = account.counts(machine.usage, appliedIndex);
  return freeResults + account.inFlight.count(Tally.FreeResults);
}

function callerOf({ command, machine }: QuotaContext, connection: Connection): CallerKey {
  const { httpCaller, principal, number } = connection;
  if (!command.hasSession) return httpCaller === 0 ? -number : `${principal}/${httpCaller}`;
  const { session0, session1, session2, session3 } = command;
  return machine.sessionNumberAt(machine.sessionSlot(session0, session1, session2, session3));
}
