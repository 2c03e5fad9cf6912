/** The metrics of a node's ports and certificates. */
import { MS_PER_S } from '../../collections/units.js';
import type { Family } from '../../observe/families.js';
import { counter, gauge, labelled } from '../../observe/families.js';

export interface TransportReadings {
  readonly isTlsRequired: boolean;
  readonly isOpenToNetwork: boolean;
  readonly plainTextCount: number;
  /** By port and reason, with a space between them. */
  readonly refused: ReadonlyMap<string, number>;
  /** Wall-clock times, by the label `certificate`. Empty without TLS. */
  readonly expiryMs: Readonly<Record<string, number>>;
  readonly lifetimeMs: Readonly<Record<string, number>>;
  /** Null without TLS. */
  readonly reloads: { readonly loaded: number; readonly failed: number } | null;
}

export const TRANSPORT_METRICS: readonly Family<TransportReadings>[] = [
  counter(
    'holdfast_connections_refused_total',
    'Connections that a port refused or closed, by reason.',
    ({ refused }) =>
      [...refused].map(([key, value]) => {
        const [port = '', reason = ''] = key.split(' ');
        return { labels: { port, reason }, value };
      }),
  ),
  gauge(
    'holdfast_plain_text_connections',
    'Accepted connections without TLS, except those of the uws engine.',
    ({ plainTextCount }) => plainTextCount,
  ),
  gauge(
    'holdfast_open_to_network',
    '1 while authentication is off and this node listens beyond loopback.',
    ({ isOpenToNetwork }) => Number(isOpenToNetwork),
  ),
  gauge('holdfast_tls_required', '1 while this node refuses plain text.', ({ isTlsRequired }) =>
    Number(isTlsRequired),
  ),
  gauge(
    'holdfast_tls_expiry_time_seconds',
    'When the certificate of the node, an intermediate or the CA expires, in seconds since 1970.',
    ({ expiryMs }) => labelled('certificate', Object.entries(expiryMs), MS_PER_S),
  ),
  gauge(
    'holdfast_tls_lifetime_seconds',
    'For how long the certificate of the node, an intermediate or the CA was issued.',
    ({ lifetimeMs }) => labelled('certificate', Object.entries(lifetimeMs), MS_PER_S),
  ),
  counter(
    'holdfast_tls_reloads_total',
    'Changes of the certificate files, by outcome: loaded or failed.',
    ({ reloads }) => labelled('outcome', Object.entries(reloads ?? {})),
  ),
];
