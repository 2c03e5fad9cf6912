/**
 * The audit stream for the commands that show and deliver it.
 *
 * Owns: how the client's pages are opened for a command: its endpoints, its time-out, its end by a
 * signal. Never: which node is asked, or what is asked again (client/audit-pages.ts).
 * Used by: commands/audit.ts, verify and the drills.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { Ambient } from '../../client/ambient.js';
import { AuditPages, type AuditPlan } from '../../client/audit-pages.js';
import { SystemClock } from '../../client/clock.js';
import type { Member } from '../../client/reply.js';
import { dialTcp } from '../../client/tcp.js';
import { parseEndpoint } from '../../client/transport.js';
import type { ClusterOptions } from '../cluster-options.js';

/** Pages until `signal` aborts, of the endpoints that are given and of no other. Close it. */
export function openPages(options: ClusterOptions, signal: AbortSignal): AuditPages {
  return open({ endpoints: () => options.endpoints }, options, signal);
}

/** Like openPages, but the members that a node names are asked too. */
export function openClusterPages(options: ClusterOptions, signal: AbortSignal): AuditPages {
  let { endpoints } = options;
  const onMembers = (members: readonly Member[]): void => {
    const named = members.flatMap(({ address }) => parseEndpoint(address) ?? []);
    const others = named.filter(
      (at) => !options.endpoints.some((given) => isDeepStrictEqual(given, at)),
    );
    endpoints = [...options.endpoints, ...others];
  };
  return open({ endpoints: () => endpoints, onMembers }, options, signal);
}

function open(
  nodes: Pick<AuditPlan, 'endpoints' | 'onMembers'>,
  { timeoutMs: deadlineMs }: ClusterOptions,
  signal: AbortSignal,
): AuditPages {
  const plan = { ...nodes, dial: dialTcp, deadlineMs };
  const pages = new AuditPages(new Ambient(new SystemClock()), plan);
  signal.addEventListener('abort', () => pages.close(), { once: true });
  if (signal.aborted) pages.close();
  return pages;
}

/** Waits, less when the signal aborts. */
export async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await delay(ms, undefined, { signal }).catch(() => undefined);
}
