/**
 * Rewrites cluster errors for CLI users, naming flags instead of protocol fields and adding advice.
 * The error's code and outcome do not change.
 */

import {
  NO_ANSWER,
  NO_HANDSHAKE_REPLY,
  REFUSED,
  type SilentNode,
  tlsAdvice,
} from '../../client/connection/unreachable.js';
import { HoldfastError, isHoldfastError } from '../../client/errors.js';
import { ErrorReason } from '../../schema/reasons.js';
import type { SettingName } from '../../schema/settings.js';
import { defaultSettings } from '../../schema/settings.js';
import { formatDuration } from '../../views/format.js';
import { withFlagAdvice } from '../../views/rule-slips.js';

/** Without --timeout, a command gives up after every node has refused it for this long. */
export const HOPELESS_MS = 2_000;

/** A value of the command line that the cluster may refuse. */
export interface GivenValue {
  /** As the user names it: `--ttl`. */
  readonly option: string;
  readonly text: string;
  /** The settings for its minimum and maximum; null if the minimum is 0. */
  readonly range?: readonly [SettingName | null, SettingName];
}

function silentIn(error: unknown): readonly SilentNode[] {
  return error instanceof HoldfastError ? (error.details.silent ?? []) : [];
}

/** True if every node failed at once instead of timing out. */
export function isHopeless(error: unknown): boolean {
  const silent = silentIn(error);
  const isQuick = ({ reason }: SilentNode): boolean =>
    !reason.startsWith(NO_ANSWER) && reason !== NO_HANDSHAKE_REPLY;
  return silent.length > 0 && silent.every(isQuick);
}

/** A copy of `error` with another message. */
export function reworded(error: HoldfastError, message: string): HoldfastError {
  const { number, details, outcome, retryable, retryAfterMs } = error;
  const init = { message, details, outcome, retryable, retryAfterMs };
  return new HoldfastError(number, init);
}

/** Adds advice to an error that reports that no node was reached. */
export function withAdvice(error: unknown): unknown {
  const silent = silentIn(error);
  if (!(error instanceof HoldfastError) || silent.length === 0) return error;
  const missing = tlsAdvice(silent).filter((sentence) => !error.message.includes(sentence));
  if (tlsAdvice(silent).length > 0) return reworded(error, [error.message, ...missing].join('. '));
  const isDown = silent.every(({ reason }) => reason === REFUSED);
  const advice = isDown
    ? 'Is the cluster running? Start one with holdfast dev, or give --endpoints. ' +
      'A node that waits for holdfast init also refuses clients; see /readyz on its HTTP port'
    : 'Check --endpoints';
  return reworded(error, `${error.message}. ${advice}`);
}

/** Describes the allowed range under the default settings. */
export function describeRange(range: GivenValue['range']): string {
  if (range === undefined) return 'is malformed or out of range';
  const [least, greatest] = range;
  const from = least === null ? '0s' : formatDuration(defaultSettings()[least]);
  const names = [least, greatest].filter((name) => name !== null).join(', ');
  const to = formatDuration(defaultSettings()[greatest]);
  return `is out of range: ${from} to ${to}, unless the cluster was created with other ${names}`;
}

/** Rewrites a BAD_REQUEST to name the flag instead of the protocol field. */
export function explainField(
  error: unknown,
  values: Readonly<Record<string, GivenValue>>,
): unknown {
  if (!(error instanceof HoldfastError) || error.code !== 'BAD_REQUEST') return error;
  const value = values[error.details.field ?? ''];
  if (value === undefined) return error;
  return reworded(error, `${value.option}: ${value.text} ${describeRange(value.range)}`);
}

/** The fields of a LIMIT that a quota or a setting lifts. */
const QUOTA_FIELDS = /^(rate|leases|waits|waiters|sessions|watches|results|connections)$/;
/** The fields of a LIMIT on principals and roles, which waiting does not lift. */
const ACCESS_FIELDS = /^(tokens|roles|rules|records|issuers|jwks)$/;

export function isLastingLimit(error: unknown): boolean {
  return isHoldfastError(error, 'LIMIT') && ACCESS_FIELDS.test(error.details.field ?? '');
}

/** With these reasons, the message of an UNAUTHENTICATED says itself what is wrong. */
const SELF_EXPLAINING: ReadonlySet<string | undefined> = new Set([
  ErrorReason.TlsRequired,
  ErrorReason.AwaitingAuth,
  ErrorReason.TokenRefused,
]);

function hintFor({ code, details, retryAfterMs }: HoldfastError): string {
  if (code === 'UNAUTHENTICATED' && !SELF_EXPLAINING.has(details.reason)) {
    return (
      'The token must be neither revoked nor expired. It comes from the first of ' +
      '--auth-token-file, --auth-token-command, HOLDFAST_AUTH_TOKEN_COMMAND or ' +
      'HOLDFAST_AUTH_TOKEN that is set. For a certificate, give --tls-cert and --tls-key'
    );
  }
  // FORBIDDEN is also the answer to a wrong session secret.
  if (details.reason === ErrorReason.MissingVerb) {
    return 'See its rules with holdfast auth whoami; holdfast auth role grant adds one';
  }
  if (code === 'LIMIT' && QUOTA_FIELDS.test(details.field ?? '')) {
    const when = retryAfterMs > 0 ? `in ${formatDuration(retryAfterMs)}` : 'later';
    if (details.field === 'connections') {
      return `Try again ${when}; see holdfast admin ls connections and holdfast quota list`;
    }
    const list = details.field === 'waiters' ? 'policy list' : 'quota list';
    return `Try again ${when}; holdfast ${list} and holdfast settings get show the limits`;
  }
  if (code === 'LIMIT' && details.field === 'memory') {
    return 'Release leases, or give the nodes more memory';
  }
  if (details.reason !== ErrorReason.FeatureLevel) return '';
  return 'The level rises when every member is up and runs this version; see holdfast member list';
}

/** The error's message, with the next step if credentials, rights, a quota or a version refused. */
export function messageWithHint(error: { readonly message: string }): string {
  const hint = error instanceof HoldfastError ? hintFor(error) : '';
  return hint === ''
    ? withFlagAdvice(error.message)
    : `${error.message.replace(/\.$/, '')}. ${hint}`;
}
