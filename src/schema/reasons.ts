/**
 * The reasons, which tell apart errors that share a code. Programs decide by them and never by a
 * message. Their names are on the wire for ever. They are neither logged nor stored.
 */
import { ErrorCode } from './errors.js';

export const ErrorReason = {
  Absent: 'absent',
  OutOfRange: 'out_of_range',
  Policy: 'policy',
  MemberWithoutTls: 'member_without_tls',
  FeatureLevel: 'feature_level',
  MissingVerb: 'missing_verb',
  TlsRequired: 'tls_required',
  AwaitingAuth: 'awaiting_auth',
  TokenRefused: 'token_refused',
  Paused: 'paused',
} as const;
export type ErrorReason = (typeof ErrorReason)[keyof typeof ErrorReason];

export interface ReasonRow {
  /** The errors that can have this reason. */
  readonly codes: readonly number[];
  readonly meaning: string;
}

const { BadRequest, Forbidden, Overloaded, Unauthenticated, UnsupportedVersion } = ErrorCode;

export const REASON_ROWS: Readonly<Record<ErrorReason, ReasonRow>> = {
  absent: {
    codes: [BadRequest],
    meaning:
      'The principal, token, role, rule, issuer or binding to remove does not exist, or the ' +
      'rule has none of the verbs to revoke.',
  },
  out_of_range: {
    codes: [BadRequest],
    meaning: 'The value or the length of the field is outside its range.',
  },
  policy: {
    codes: [BadRequest],
    meaning: 'The policy of the lock does not allow the value of the field.',
  },
  member_without_tls: {
    codes: [BadRequest],
    meaning: 'The change needs TLS, but a member uses plain text or is not connected.',
  },
  feature_level: {
    codes: [UnsupportedVersion, Overloaded, BadRequest],
    meaning: 'The command, field or setting needs a higher feature level than the cluster has.',
  },
  missing_verb: {
    codes: [Forbidden],
    meaning: 'No role of the principal grants the verb that the request needs.',
  },
  tls_required: {
    codes: [Unauthenticated, Forbidden],
    meaning: 'The caller used plain text, and the node accepts only TLS.',
  },
  awaiting_auth: {
    codes: [Unauthenticated],
    meaning: 'The node waits until authentication is turned on, or its restored cluster is opened.',
  },
  token_refused: {
    codes: [Unauthenticated, Overloaded],
    meaning: 'A signed token is not valid, or cannot be checked now.',
  },
  paused: {
    codes: [ErrorCode.ShardMoving],
    meaning: 'A move holds back new acquires. One with a paused lock in `within` would pass.',
  },
};

const CODES = new Set(Object.values(REASON_ROWS).flatMap(({ codes }) => codes));

/** True if the detail of this error is `field` or nil, and then `reason`. */
export function mayHaveReason(code: number): boolean {
  return CODES.has(code);
}
