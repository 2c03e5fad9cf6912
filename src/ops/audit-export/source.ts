/** Opens the audit stream with a command's endpoints, timeout and stop signal. */
import { setTimeout as delay } from 'node:timers/promises';
import { ClusterPin } from '../../client/connection/cluster-pin.js';
import { dialWith } from '../../client/connection/tcp.js';
import { ClientContext } from '../../client/context.js';
import { ClusterAddresses } from '../../client/failover/cluster-addresses.js';
import { AuditPages } from '../../client/streams/audit-pages.js';
import { SystemClock } from '../../client/time/clock.js';
import type { ShardRecord } from '../../schema/shards/layout.js';
import type { ClusterOptions } from '../cluster/cluster-options.js';

/** How long a page request waits for its first event, and how often the shards are looked up. */
export const WAIT_MS = 5_000;

export interface AuditSource {
  readonly pages: AuditPages;
  readonly addresses: ClusterAddresses;
}

/** Reads only from the given endpoints, until `signal` aborts. The caller must close the result. */
export function openPages(options: ClusterOptions, signal: AbortSignal): AuditPages {
  return open(false, options, signal).pages;
}

/**
 * Like openPages, but also uses the members that the nodes report. With `shard` it reads that one,
 * once the caller has set its addresses.
 */
export function openSource(
  options: ClusterOptions,
  signal: AbortSignal,
  shard?: ShardRecord,
): AuditSource {
  const place = shard && { endpoints: [], cluster: new ClusterPin(shard.cluster_id) };
  return open(true, { ...options, ...place }, signal);
}

function open(
  learnsMembers: boolean,
  { endpoints, cluster, credentials, timeoutMs: deadlineMs }: ClusterOptions,
  signal: AbortSignal,
): AuditSource {
  const clock = new SystemClock();
  const addresses = new ClusterAddresses(clock, {
    endpoints,
    clusterId: cluster.id,
    learnsMembers,
  });
  const plan = { addresses, dial: dialWith(credentials), deadlineMs };
  const pages = new AuditPages(new ClientContext(clock), plan);
  signal.addEventListener('abort', () => pages.close(), { once: true });
  if (signal.aborted) pages.close();
  return { pages, addresses };
}

/** Sleeps, returning early if the signal aborts. */
export async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await delay(ms, undefined, { signal }).catch(() => undefined);
}
