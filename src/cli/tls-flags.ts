/**
 * The flags of `serve` for TLS and for the bound on connections. server/security/tls-options.ts
 * checks their values.
 */
import type { OptionSpec } from '../ops/terminal/command.js';

export const TLS_FLAGS: readonly OptionSpec[] = [
  {
    name: 'tls-cert',
    kind: 'text',
    value: 'FILE',
    summary: 'this node’s certificate, for all its ports; the three files are reloaded on change',
  },
  { name: 'tls-key', kind: 'text', value: 'FILE', summary: 'the private key of --tls-cert' },
  {
    name: 'tls-ca',
    kind: 'text',
    value: 'FILE',
    summary: 'the CAs whose node and client certificates are trusted',
  },
  {
    name: 'tls-required',
    kind: 'flag',
    value: '',
    summary: 'never use plain text, whatever the cluster’s setting `tls` is',
  },
  {
    name: 'connections-per-address',
    kind: 'text',
    value: 'N',
    summary: 'how many connections one source address may have to the client port, and to HTTP',
    defaultText: 'no bound',
  },
];
