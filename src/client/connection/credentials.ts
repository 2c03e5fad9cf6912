/**
 * The options that say how a client secures its connections and proves who it is. A token is kept
 * only inside a function, and no message quotes it.
 */
import { createSecureContext } from 'node:tls';
import { types } from 'node:util';
import { CREDENTIAL_BYTES_MAX } from '../../limits.js';
import { type DialTls, TLS_VERSION_MIN } from '../../net/dial.js';
import { checkOptions } from '../arguments.js';
import { badRequest } from '../errors.js';
import type { Credentials, TlsOptions } from './credential-options.js';

/** Credentials that have passed the checks. */
export interface DialPlan {
  readonly tls: DialTls | undefined;
  /** Rejects with an error whose message may be shown. */
  readonly token: (() => Promise<Uint8Array>) | undefined;
  readonly allowsPlainTextToken: boolean;
}

const PEM_OPTIONS = ['ca', 'cert', 'key'] as const;

/** What is wrong with a token, as the end of a sentence; '' if nothing is. */
export function tokenFault(token: unknown): string {
  if (typeof token !== 'string') return `is ${typeof token}, wanted a string`;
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

function pemOf(name: string, value: unknown): string {
  const text = types.isUint8Array(value) ? new TextDecoder().decode(value) : value;
  if (typeof text === 'string' && text.includes('-----BEGIN ')) return text;
  throw badRequest('tls', `tls.${name} is not PEM; give the contents of the file, not its path`);
}

function dialTlsOf(given: Credentials['tls']): DialTls | undefined {
  if (given === undefined || given === false) return undefined;
  const names = [...PEM_OPTIONS, 'servername'];
  const options = checkOptions<TlsOptions>('connect: tls', given === true ? {} : given, names);
  const { servername, cert, key } = options;
  if (servername !== undefined && (typeof servername !== 'string' || servername === '')) {
    throw badRequest('tls', 'tls.servername is not a host name');
  }
  if ((cert === undefined) !== (key === undefined)) {
    throw badRequest('tls', 'tls.cert and tls.key must be given together');
  }
  const pem: Record<string, string> = {};
  for (const name of PEM_OPTIONS) if (name in options) pem[name] = pemOf(name, options[name]);
  try {
    return {
      secureContext: createSecureContext({ ...pem, minVersion: TLS_VERSION_MIN }),
      servername,
    };
  } catch (error) {
    const isMismatch = (error as NodeJS.ErrnoException).code?.endsWith('MISMATCH') === true;
    const why = isMismatch ? 'the key does not match the certificate' : (error as Error).message;
    throw badRequest('tls', `tls.cert and tls.key cannot be used: ${why}`);
  }
}

/** Throws BAD_REQUEST. */
export function checkCredentials({ tls, authToken, allowPlainTextToken }: Credentials): DialPlan {
  if (typeof (allowPlainTextToken ?? false) !== 'boolean') {
    throw badRequest('allow_plain_text_token', 'allowPlainTextToken must be true or false');
  }
  const allowsPlainTextToken = allowPlainTextToken === true;
  return { tls: dialTlsOf(tls), token: tokenSourceOf(authToken), allowsPlainTextToken };
}
