/** Opens the audit stream with a command's endpoints, timeout and stop signal. */
import { setTimeout as delay } from 'node:timers/promises';
import { ClusterAddresses } from '../../client/connection/cluster-addresses.js';
import { dialWith } from '../../client/connection/tcp.js';
import { ClientContext } from '../../client/context.js';
import { AuditPages } from '../../client/streams/audit-pages.js';
import { SystemClock } from '../../client/time/clock.js';
import type { ClusterOptions } from '../cluster/cluster-options.js';

/** Reads only from the given endpoints, until `signal` aborts. The caller must close the result. */
export function openPages(options: ClusterOptions, signal: AbortSignal): AuditPages {
  return open(false, options, signal);
}

/** Like openPages, but also uses the members that the nodes report. */
export function openClusterPages(options: ClusterOptions, signal: AbortSignal): AuditPages {
  return open(true, options, signal);
}

function open(
  learnsMembers: boolean,
  { endpoints, cluster, credentials, timeoutMs: deadlineMs }: ClusterOptions,
  signal: AbortSignal,
): AuditPages {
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
  return pages;
}

/** Sleeps, returning early if the signal aborts. */
export async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await delay(ms, undefined, { signal }).catch(() => undefined);
}
