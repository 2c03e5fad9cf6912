/** Follows the health of the cluster, and relates cluster time to the time of day. */
import { useRef } from 'preact/hooks';
import { formatDuration } from '../views/format.js';
import { printable } from '../views/shell-quote.js';
import { html } from './markup.js';
import { read } from './node.js';
import { type Polled, usePolled } from './poll.js';

export interface Member {
  readonly node_id: number;
  readonly address: string;
  readonly peer_address: string;
  readonly voter: boolean;
  readonly zone: string | null;
  readonly state: 'up' | 'behind' | 'cut_off' | 'down';
  readonly role: string | null;
  readonly version: string | null;
  readonly feature_level: number;
  readonly lag_entries: number | null;
  readonly disk_free_bytes: number | null;
  readonly disk_low: boolean;
  readonly connections: number | null;
  readonly state_bytes: number | null;
  readonly state_bytes_max: number | null;
  readonly tls: string | null;
  readonly certificate_expires: string | null;
  readonly certificate_expired: boolean;
}

export interface Warning {
  readonly code: string;
  readonly severity: 'critical' | 'warning';
  readonly message: string;
}

/** The answer of /v1/cluster/health. */
export interface Health {
  readonly node: number;
  readonly cluster_id: string;
  readonly leader_id: number | null;
  readonly members_up: number;
  readonly members: readonly Member[];
  readonly warnings: readonly Warning[];
  readonly grace_ms_left: number;
  readonly term: number;
  readonly revision: number;
  readonly cluster_time: number;
  readonly feature_level: number;
  readonly leases: number;
  readonly waits: number;
  readonly sessions: number;
}

/** Smaller changes are the network's jitter, and would make the times on the page flicker. */
const CLOCK_SHIFT_MS_MIN = 1_000;

export function useHealth(isAllowed: boolean, shard: string): Polled<Health> {
  return usePolled(isAllowed ? 'health' : null, () => read<Health>('v1/cluster/health', { shard }));
}

/** Unix time minus cluster time, in ms. Null until a leader has reported its clock. */
export function useClockOffset({ value, atMs }: Polled<Health>): number | null {
  const offset = useRef<number | null>(null);
  if (value !== null && value.leader_id !== null) {
    const latest = atMs - value.cluster_time;
    const isShifted = Math.abs(latest - (offset.current ?? 0)) >= CLOCK_SHIFT_MS_MIN;
    if (isShifted) offset.current = latest;
  }
  return offset.current;
}

export function WarningNotice(shown: { warning: Warning; health: Health; shard?: string }) {
  const { code, severity, message } = shown.warning;
  const left = ` Time left: ${formatDuration(shown.health.grace_ms_left)}.`;
  return html`<p class="notice ${severity}" data-code=${code}>
    ${shown.shard && html`<b>Shard ${shown.shard}: </b>`}
    ${printable(message)}${code === 'grace' ? html`<b aria-live="off">${left}</b>` : ''}
    ${code === 'grace' && html` To shorten it, see <code>holdfast admin shorten-grace</code>.`}
  </p>`;
}
