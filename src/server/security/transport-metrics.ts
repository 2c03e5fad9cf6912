/** The metrics of a node's ports and certificates. */
import { MS_PER_S } from '../../collections/units.js';
import type { Family, Sample } from '../../observe/families.js';

export interface TransportReadings {
  readonly isTlsRequired: boolean;
  readonly plainTextCount: number;
  /** By port and reason, with a space between them. */
  readonly refused: ReadonlyMap<string, number>;
  /** Wall-clock times. Null without TLS. */
  readonly expiryMs: { readonly node: number; readonly ca: number } | null;
  /** Null without TLS. */
  readonly reloads: { readonly loaded: number; readonly failed: number } | null;
}

function labelled(
  label: string,
  values: Readonly<Record<string, number>> | null,
  unit = 1,
): Sample[] {
  return Object.entries(values ?? {}).map(([name, value]) => {
    return { labels: { [label]: name }, value: value / unit };
  });
}

export function transportFamilies(readings: TransportReadings): Family[] {
  return [
    {
      name: 'holdfast_connections_refused_total',
      help: 'Connections that a port refused or closed, by reason.',
      kind: 'counter',
      samples: [...readings.refused].map(([key, value]) => {
        const [port = '', reason = ''] = key.split(' ');
        return { labels: { port, reason }, value };
      }),
    },
    {
      name: 'holdfast_plain_text_connections',
      help: 'Accepted connections without TLS, except those of the uws engine.',
      kind: 'gauge',
      samples: [{ labels: {}, value: readings.plainTextCount }],
    },
    {
      name: 'holdfast_tls_required',
      help: '1 while this node refuses plain text.',
      kind: 'gauge',
      samples: [{ labels: {}, value: readings.isTlsRequired ? 1 : 0 }],
    },
    {
      name: 'holdfast_tls_expiry_time_seconds',
      help: 'When the certificate of the node or its CA expires, in seconds since 1970.',
      kind: 'gauge',
      samples: labelled('certificate', readings.expiryMs, MS_PER_S),
    },
    {
      name: 'holdfast_tls_reloads_total',
      help: 'Changes of the certificate files, by outcome: loaded or failed.',
      kind: 'counter',
      samples: labelled('outcome', readings.reloads),
    },
  ];
}
