/**
 * The options that say how a client secures its connections and proves who it is. A token is kept
 * only inside a function, and no message quotes it.
 */
import { IN_UTF16, UTF16_RUN } from '../../collections/text-file.js';
import { CREDENTIAL_BYTES_MAX } from '../../limits.js';
import { badRequest } from '../errors.js';
import type { Credentials } from './credential-options.js';
import { type TlsSource, tlsSourceOf } from './tls-source.js';

/** Credentials that have passed the checks. */
export interface DialPlan {
  readonly tls: TlsSource;
  /** Rejects with an error whose message may be shown. */
  readonly token: (() => Promise<Uint8Array>) | undefined;
  /** True if `token` may give another one later. */
  readonly isRenewable: boolean;
  readonly allowsPlainTextToken: boolean;
}

/** What is wrong with a token, as the end of a sentence; '' if nothing is. */
export function tokenFault(token: unknown): string {
  if (typeof token !== 'string') return `is ${typeof token}, wanted a string`;
  if (UTF16_RUN.test(token)) return IN_UTF16;
  const { length } = token.trim();
  if (length === 0) return 'is empty';
  if (length > CREDENTIAL_BYTES_MAX) return `is longer than ${CREDENTIAL_BYTES_MAX} characters`;
  return /^[!-~]+$/.test(token.trim()) ? '' : 'has spaces or characters that no token has';
}

/** trim() also removes the byte order mark and the line end of a token that came from a file. */
export function tokenBytes(token: string): Uint8Array {
  return new TextEncoder().encode(token.trim());
}

function tokenSourceOf(authToken: Credentials['authToken']): DialPlan['token'] {
  if (authToken === undefined) return undefined;
  if (typeof authToken !== 'function') {
    const fault = tokenFault(authToken);
    if (fault !== '') throw badRequest('auth_token', `authToken ${fault}`);
    return async () => tokenBytes(authToken);
  }
  return async () => {
    let token: string;
    try {
      token = await authToken();
    } catch {
      // The function's own message could contain a secret.
      throw new Error('the function authToken threw an error');
    }
    const fault = tokenFault(token);
    if (fault !== '') throw new Error(`the result of authToken ${fault}`);
    return tokenBytes(token);
  };
}

/** Throws BAD_REQUEST. */
export function checkCredentials({ tls, authToken, allowPlainTextToken }: Credentials): DialPlan {
  if (typeof (allowPlainTextToken ?? false) !== 'boolean') {
    throw badRequest('allow_plain_text_token', 'allowPlainTextToken must be true or false');
  }
  const allowsPlainTextToken = allowPlainTextToken === true;
  return {
    tls: tlsSourceOf(tls),
    token: tokenSourceOf(authToken),
    isRenewable: typeof authToken === 'function',
    allowsPlainTextToken,
  };
}
