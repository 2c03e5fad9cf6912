/** Turns a presented token into a credential, and reports a login that has failed. */
import { TOKEN_ID_DIGITS } from '../../core/locks/access/records.js';
import { ErrorCode } from '../../schema/errors.js';
import { ErrorReason } from '../../schema/reasons.js';
import { CLOSED_TEXT } from '../../views/restore-status.js';
import type { Origin } from '../base/origin.js';
import { TOKEN_FAULTS } from '../base/signed-token.js';
import type { Credential } from '../connections/identity.js';
import type { AccessContext } from './context.js';

/** Every cause gets this message, so that a caller learns nothing about tokens or principals. */
export const UNAUTHENTICATED_MESSAGE =
  'no valid credentials: give a bearer token or a client certificate; the node’s log has the cause';

export const CLOSED_MESSAGE =
  'this node admits nobody until authentication is on; run holdfast init --auth beside it';

export interface LoginRefusal {
  readonly code: number;
  readonly message: string;
  readonly reason?: ErrorReason;
}

/** If `signed` is pending, the caller must wait for it before it identifies the credential. */
export function presentToken(
  { access: { port }, machine }: AccessContext,
  token: Uint8Array,
): Pick<Credential, 'tokenHash' | 'signed'> {
  const tokenHash = port.hashToken(token);
  // A stored token may look like a JSON Web Token. It is then not verified as one.
  const isStored = machine.access.ownerOfToken(tokenHash.slice(0, TOKEN_ID_DIGITS)) !== undefined;
  return { tokenHash, signed: isStored ? undefined : port.verifier?.check(token, tokenHash) };
}

/**
 * Returns the refusal for a caller whose credential names nobody.
 *
 * @param origin the caller, for the log and the metrics; null to leave no trace
 */
export function refuseLogin(
  { access: { identities, port } }: AccessContext,
  credential: Credential,
  origin: Origin | null,
): LoginRefusal {
  const isWaiting = identities.isClosed || identities.firstTrusted > 0;
  const fault = isWaiting ? null : identities.faultOf(credential, port.unixMs());
  if (origin !== null) port.onUnauthenticated(identities.causeOf(credential, fault), origin);
  if (origin !== null && fault !== null) port.verifier?.onRefused(fault);
  const isTemporary = fault === 'overloaded' || fault === 'keys_unavailable';
  const code = isTemporary ? ErrorCode.Overloaded : ErrorCode.Unauthenticated;
  if (fault !== null) {
    const message = `the token was refused: ${TOKEN_FAULTS[fault]}`;
    return { code, message, reason: ErrorReason.TokenRefused };
  }
  if (!isWaiting) return { code, message: UNAUTHENTICATED_MESSAGE };
  const message = identities.isClosed ? CLOSED_MESSAGE : CLOSED_TEXT;
  return { code, message, reason: ErrorReason.AwaitingAuth };
}
