/** Checks the option `tls`, and turns it into the TLS settings of each new connection. */

import { createSecureContext } from 'node:tls';
import { isDeepStrictEqual, types } from 'node:util';
import { decodeText } from '../../collections/text-file.js';
import { type DialTls, TLS_VERSION_MIN } from '../../net/dial.js';
import { certificateOf, normalizePem, pemBlocksIn, trustedCas } from '../../net/tls/pem-text.js';
import { checkOptions } from '../arguments.js';
import { badRequest } from '../errors.js';
import type { Credentials, TlsOptions } from './credential-options.js';

/** Undefined for plain text. A function rejects with an error whose message may be shown. */
export type TlsSource = DialTls | (() => Promise<DialTls>) | undefined;

/** PEM texts, and the server name. */
export type TlsTexts = Partial<Record<keyof TlsOptions, string>>;

const PEM_OPTIONS = ['ca', 'cert', 'key'] as const;

function pemOf(name: string, value: unknown): string {
  if (name === 'ca' && Array.isArray(value)) {
    return value.map((each, at) => pemOf(`ca[${at}]`, each)).join('');
  }
  const bytes = typeof value === 'string' ? Buffer.from(value) : value;
  if (!types.isUint8Array(bytes)) {
    throw badRequest('tls', `tls.${name} must be one string or Uint8Array with PEM text`);
  }
  let pem: string;
  try {
    pem = normalizePem(decodeText(bytes));
  } catch (error) {
    throw badRequest('tls', `tls.${name} must be PEM, but ${(error as Error).message}`);
  }
  if (pem !== '') return pem;
  throw badRequest('tls', `tls.${name} is not PEM; give the contents of the file, not its path`);
}

function textsOf(given: TlsOptions): TlsTexts {
  const options = checkOptions('connect: tls', given, [...PEM_OPTIONS, 'servername']);
  const { servername, cert, key } = options;
  if (servername !== undefined && (typeof servername !== 'string' || servername === '')) {
    throw badRequest('tls', 'tls.servername is not a host name');
  }
  if ((cert === undefined) !== (key === undefined)) {
    throw badRequest('tls', 'tls.cert and tls.key must be given together');
  }
  const texts: TlsTexts = servername === undefined ? {} : { servername };
  for (const name of PEM_OPTIONS) if (name in options) texts[name] = pemOf(name, options[name]);
  return texts;
}

function dialTlsOf({ servername, ca, ...pair }: TlsTexts): DialTls {
  if (ca !== undefined && !pemBlocksIn(ca).some(certificateOf)) {
    throw badRequest('tls', 'tls.ca has no certificate, or only damaged ones');
  }
  try {
    const options = { ...pair, ca: ca && trustedCas(ca), minVersion: TLS_VERSION_MIN } as const;
    return { secureContext: createSecureContext(options), servername };
  } catch (error) {
    const isMismatch = (error as NodeJS.ErrnoException).code?.endsWith('MISMATCH') === true;
    const why = isMismatch ? 'the key does not match the certificate' : (error as Error).message;
    throw badRequest('tls', `tls.cert and tls.key cannot be used: ${why}`);
  }
}

function following(read: () => TlsOptions | Promise<TlsOptions>): () => Promise<DialTls> {
  let last: { readonly texts: TlsTexts; readonly tls: DialTls } | undefined;
  return async () => {
    let given: TlsOptions;
    try {
      given = await read();
    } catch {
      // The function's own message could contain a secret.
      throw new Error('the function tls threw an error');
    }
    if (typeof given !== 'object' || given === null) {
      throw new Error('the function tls must return an object, such as { ca }');
    }
    const texts = textsOf(given);
    if (last === undefined || !isDeepStrictEqual(texts, last.texts)) {
      last = { texts, tls: dialTlsOf(texts) };
    }
    return last.tls;
  };
}

/** Throws BAD_REQUEST. */
export function tlsSourceOf(given: Credentials['tls']): TlsSource {
  if (given === undefined || given === false) return undefined;
  if (typeof given === 'function') return following(given);
  return dialTlsOf(textsOf(given === true ? {} : given));
}
