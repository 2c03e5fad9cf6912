/**
 * Judges a node's listeners against its security settings.
 *
 * Without --insecure, a node with a listener beyond loopback requires TLS and authentication. It
 * never begins to do so by itself on a directory that has served without them, because an upgrade
 * would then lock the clients out.
 */
import { isLoopback } from '../../net/dial.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import { readableIdentity } from '../bootstrap/readable-identity.js';
import { exposedListeners, type ServeOptions } from '../serve-options.js';
import { type SecurityRecord, SecurityRefused } from './security-record.js';

export const NEEDS_MASTER_KEY =
  'the cluster requires encryption at rest, and this node has no master key. Start it with ' +
  '--encryption-key-file or --encryption-key-command';

const STAY_OPEN = 'set HOLDFAST_INSECURE=true on every node';
const SECURE_RUNNING = 'have secured the cluster as in docs/operations/security.md';

export const JOINED_OPEN =
  'this node listens beyond loopback, so it needs authentication, but it has joined a cluster ' +
  `without authentication, whose clients it would refuse. To keep them, ${STAY_OPEN}. To refuse ` +
  'them instead, start with --auth-required';

/** Names TLS or authentication if it is implied now but the directory served without; else ''. */
function newlyRequired({ implied, dataDirectory }: ServeOptions, record: SecurityRecord): string {
  const lacking = [
    ...(implied?.isTlsForced && !record.isTlsRequired ? ['TLS'] : []),
    ...(implied?.isAuthRequired && !record.isAuthEnabled ? ['authentication'] : []),
  ];
  if (lacking.length === 0 || record.wasAuthRequired) return '';
  const { state, bootstrapRecord } = readableIdentity(dataDirectory) ?? {};
  if (!state || !bootstrapRecord) return '';
  // A restored directory that is still in its first term has never served anybody.
  if (state.term === record.restoredTerm) return '';
  // A cluster from `init --auth` admits nobody until its first token, which writes the record.
  if (bootstrapRecord.startsClosed && record.index < 0) return '';
  return lacking.join(' and ');
}

/** Why the node must not listen beyond loopback; '' if it may. */
function unprotectedListeners(options: ServeOptions, record: SecurityRecord): string {
  const exposed = exposedListeners(options);
  const rule = `a node that listens beyond loopback (${exposed}) needs TLS and authentication`;
  const lacking = newlyRequired(options, record);
  if (lacking !== '') {
    return (
      `${rule}, but ${options.dataDirectory} has served without requiring ${lacking}. To keep ` +
      `its clients, ${STAY_OPEN}, and remove that once you ${SECURE_RUNNING}. To refuse them ` +
      'instead, start with certificates, --tls-required and --auth-required'
    );
  }
  if (!options.implied?.isTlsForced || options.tlsFiles !== undefined) return '';
  return (
    `${rule}, and this one has no certificates. \`holdfast setup\` creates them for a new ` +
    'cluster; give them with --tls-cert, --tls-key and --tls-ca. For a cluster in which whoever ' +
    `reaches a port can do everything, ${STAY_OPEN}, or pass --insecure`
  );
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

/** The check before a start. It changes nothing on disk. Throws SecurityRefused. */
export function demandSafeStart(options: ServeOptions, record: SecurityRecord): void {
  demandSafeSetup(options, record);
  const reason = unprotectedListeners(options, record);
  if (reason !== '') throw new SecurityRefused(reason);
}
