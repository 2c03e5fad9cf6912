/** Finds the session that a query names, if it is the caller's. */
import { PRINCIPAL_BUILT_IN } from '../../core/locks/command.js';
import type { SessionReading } from '../../core/locks/queries/sessions.js';
import type { PendingRead } from '../connections/connection.js';
import type { ReadContext } from './context.js';

function findSession({ machine }: ReadContext, read: PendingRead): SessionReading | null {
  const { session0, session1, session2, session3 } = read.query;
  return machine.findSession(read.connection.principal, session0, session1, session2, session3);
}

/** The session, if the query also has its secret. */
export function provenSession(state: ReadContext, read: PendingRead): SessionReading | null {
  const session = findSession(state, read);
  if (session === null) return null;
  const { secret0, secret1, secret2, secret3 } = read.query;
  return state.machine.isSecretOf(session.slot, secret0, secret1, secret2, secret3)
    ? session
    : null;
}

/**
 * A session's results hold lease ids. With authentication on, the id of a session from before
 * proves nothing, so the caller must have presented its secret on this connection.
 */
export function readableSession(state: ReadContext, read: PendingRead): SessionReading | null {
  const { access, attachments, machine } = state;
  const session = findSession(state, read);
  if (session === null || access.identities.isOpen || session.owner !== PRINCIPAL_BUILT_IN) {
    return session;
  }
  const { slot } = session;
  return attachments.isAttached(slot, machine.sessionNumberAt(slot), read.connection)
    ? session
    : null;
}
