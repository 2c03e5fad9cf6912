/**
 * Keeps every connection's identity in step with the access state. A connection whose credential
 * is no longer valid is closed, and a watch that is no longer allowed is ended, before the events
 * of later entries are delivered.
 */
import { PRINCIPAL_BUILT_IN } from '../../core/locks/command.js';
import { ErrorCode } from '../../schema/errors.js';
import { isServing } from '../base/context.js';
import type { Connection } from '../connections/connection.js';
import { type Identity, NOBODY } from '../connections/identity.js';
import { replyRefusal } from '../connections/replies.js';
import { endForbiddenWatches } from '../events/watch-admission.js';
import { settledIndex } from '../quotas/context.js';
import type { AccessContext } from './context.js';
import { Identities } from './identities.js';

/** The same for every cause, so that a caller learns nothing about tokens or principals. */
export const UNAUTHENTICATED_MESSAGE =
  'no valid credentials: give a bearer token or a client certificate; the node’s log has the cause';

/** False while anonymous callers have a role, or each of their leases could cause a review. */
function hasHolders({ machine }: AccessContext): boolean {
  const { isAuthEnabled, anonymousRole } = machine.access.cluster;
  if (!isAuthEnabled || anonymousRole !== '') return false;
  const { leases, waits, sessions } = machine.usage.of(PRINCIPAL_BUILT_IN);
  return leases + waits + sessions > 0;
}

/** A node that enforced authentication before a restart must not be open while it replays. */
function isUnsure(state: AccessContext): boolean {
  const { access, appliedIndex, machine, options } = state;
  if (access.isCaughtUp || !access.port.wasAuthEnabled) return false;
  return !machine.access.cluster.isAuthEnabled || appliedIndex < options.logState.commitIndex;
}

/** Call it before serving anything, whenever entries may have been applied. */
export function followAccess(state: AccessContext): void {
  const { access, machine } = state;
  const { identities } = access;
  if (!access.isCaughtUp) {
    const { lastIndex } = state.options.logState;
    access.isCaughtUp =
      state.appliedIndex >= lastIndex || isServing(state) || state.reads.wasEverCurrent;
    access.isReviewDue ||= identities.isUnsure !== isUnsure(state);
  }
  const mayExpire = access.nextExpiryMs !== Number.POSITIVE_INFINITY;
  if (mayExpire && access.port.unixMs() >= access.nextExpiryMs) access.isReviewDue = true;
  const isSame =
    identities.table === machine.access && identities.version === machine.access.version;
  if (!isSame || access.isReviewDue || identities.hasHolders !== hasHolders(state)) review(state);
}

export function onAccessTick(state: AccessContext, nowUs: number): void {
  state.access.notes.onTick(nowUs);
  state.accounts.onTick(settledIndex(state), nowUs);
}

function review(state: AccessContext): void {
  const { access, machine } = state;
  access.identities = new Identities(machine.access, isUnsure(state), hasHolders(state));
  access.isReviewDue = false;
  access.nextExpiryMs = Number.POSITIVE_INFINITY;
  const areAccountsNew = state.accounts.configure(machine.access);
  const unixMs = access.port.unixMs();
  for (const connection of state.connections) {
    if (!connection.hasHandshake) continue;
    if (unixMs < connection.expiryMs && access.identities.isCurrent(connection.identity)) {
      access.nextExpiryMs = Math.min(access.nextExpiryMs, connection.expiryMs);
      if (areAccountsNew) state.accounts.assign(connection, state.watches.countOf(connection));
      continue;
    }
    const identity = access.identities.identify(connection.credential, unixMs);
    if (identity === NOBODY) {
      disconnect(state, connection, 0);
      continue;
    }
    bind(state, connection, identity);
    endForbiddenWatches(state, connection);
  }
  state.options.onAccess?.();
}

/** From now on the connection acts as `identity`. */
export function bind(state: AccessContext, connection: Connection, identity: Identity): void {
  const { access, watches } = state;
  connection.identity = identity;
  connection.principal = identity.kind === 'open' ? connection.openPrincipal : identity.principal;
  state.accounts.assign(connection, watches.countOf(connection));
  const expiryMs = access.identities.expiryOf(connection.credential);
  connection.expiryMs = expiryMs;
  if (identity !== NOBODY) access.nextExpiryMs = Math.min(access.nextExpiryMs, expiryMs);
}

/** Answers UNAUTHENTICATED and closes the connection. Correlation 0 makes the answer a notice. */
export function disconnect(
  state: AccessContext,
  connection: Connection,
  correlation: number,
): void {
  const { access, watches, counters } = state;
  watches.removeAll(connection);
  bind(state, connection, NOBODY);
  connection.hasHandshake = false;
  const { credential, origin } = connection;
  // The gateway's shared connections stand for no caller.
  if (connection.id !== 0 || origin.address !== '') {
    counters.unauthenticated += 1;
    access.port.onUnauthenticated(access.identities.causeOf(credential), origin);
  }
  replyRefusal(state, connection, correlation, ErrorCode.Unauthenticated, UNAUTHENTICATED_MESSAGE);
  connection.transport.close();
}

export function needsConfirmation(state: AccessContext): boolean {
  return state.access.identities.isUnsure || (state.raft.leaderId !== 0 && !isServing(state));
}
