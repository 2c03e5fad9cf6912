/** Judges a node's listeners against its security settings. */
import { isLoopback } from '../../net/dial.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import type { ServeOptions } from '../serve-options.js';
import { type SecurityRecord, SecurityRefused } from './security-record.js';

export const NEEDS_MASTER_KEY =
  'the cluster requires encryption at rest, and this node has no master key. Start it with ' +
  '--encryption-key-file or --encryption-key-command';

/** The listeners beyond loopback, separated by commas; '' for none. */
export function exposedListeners({ client, http, peer }: ServeOptions): string {
  const exposed = [client, http, peer].flatMap((at) => (at && !isLoopback(at.host) ? [at] : []));
  return exposed.map(formatEndpoint).join(', ');
}

/** Why a node with these options must not run under these settings; '' if it may. */
export function unsafeSetup(options: ServeOptions, record: SecurityRecord): string {
  const { tlsFiles, isTlsForced, peer } = options;
  if (record.isTlsRequired && tlsFiles === undefined) {
    return (
      'the cluster requires TLS, and this node has no certificates. Start it with --tls-cert, ' +
      '--tls-key and --tls-ca'
    );
  }
  if (record.isEncryptionRequired && options.keySources === null) return NEEDS_MASTER_KEY;
  const isProtected = record.isTlsRequired || isTlsForced === true || isLoopback(peer.host);
  if (isProtected || !(record.isAuthEnabled || options.isAuthRequired)) return '';
  const auth = `authentication is ${record.isAuthEnabled ? 'on' : 'required'}`;
  return (
    `${auth}, but without TLS the peer port ${formatEndpoint(peer)} trusts any ` +
    'caller as a member. Give --peer a loopback address, or start every node with certificates ' +
    'and --tls-required'
  );
}

/** Throws SecurityRefused. */
export function demandSafeSetup(options: ServeOptions, record: SecurityRecord): void {
  const reason = unsafeSetup(options, record);
  if (reason !== '') throw new SecurityRefused(reason);
}
