/** Describes why a connection with TLS or a token could not be made, and what to do about it. */

export const TlsFault = {
  NoTls: 'it does not speak TLS',
  UnknownCa: 'its certificate is not signed by a trusted CA',
  Expired: 'its certificate or its CA has expired',
  NotYetValid: 'its certificate is not valid yet',
  WrongName: 'its certificate is for other host names',
  NotServer: 'its certificate is not a server certificate',
  PlainTextToken: 'the token would be sent in plain text',
} as const;

const ADVICE: Readonly<Record<string, string>> = {
  [TlsFault.NoTls]: 'Start the node with certificates, or connect without TLS',
  [TlsFault.UnknownCa]: 'Give the CA of the cluster as tls.ca or --tls-ca',
  [TlsFault.Expired]: 'Renew the certificate, or correct the clock of this machine',
  [TlsFault.NotYetValid]: 'Correct the clock of this machine',
  [TlsFault.WrongName]:
    'Add this host to the certificate, or give one of its names as tls.servername or ' +
    '--tls-server-name',
  [TlsFault.NotServer]: 'Start the node with a node certificate',
  [TlsFault.PlainTextToken]:
    'Connect with TLS (tls or --tls-ca), or allow plain text with allowPlainTextToken or ' +
    '--allow-plain-text-token',
};

const FAULT_BY_CODE: Readonly<Record<string, string>> = {
  ERR_SSL_WRONG_VERSION_NUMBER: TlsFault.NoTls,
  ERR_SSL_PACKET_LENGTH_TOO_LONG: TlsFault.NoTls,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: TlsFault.UnknownCa,
  UNABLE_TO_GET_ISSUER_CERT: TlsFault.UnknownCa,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: TlsFault.UnknownCa,
  SELF_SIGNED_CERT_IN_CHAIN: TlsFault.UnknownCa,
  DEPTH_ZERO_SELF_SIGNED_CERT: TlsFault.UnknownCa,
  CERT_SIGNATURE_FAILURE: TlsFault.UnknownCa,
  CERT_HAS_EXPIRED: TlsFault.Expired,
  CERT_NOT_YET_VALID: TlsFault.NotYetValid,
  ERR_TLS_CERT_ALTNAME_INVALID: TlsFault.WrongName,
  INVALID_PURPOSE: TlsFault.NotServer,
};

/** The TlsFault that an error of a TLS socket stands for, if any. */
export function tlsFaultOf(error: Error & { readonly code?: unknown }): string | undefined {
  // After a write, OpenSSL's reason is only in the message.
  const isPlain = error.code === 'EPROTO' && /wrong version|length too long/.test(error.message);
  return isPlain ? TlsFault.NoTls : FAULT_BY_CODE[String(error.code)];
}

/** What to do about a TlsFault. Undefined for any other reason. */
export function adviceFor(reason: string): string | undefined {
  return Object.hasOwn(ADVICE, reason) ? ADVICE[reason] : undefined;
}
