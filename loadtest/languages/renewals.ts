/** Counts the HTTP requests of a client that only holds leases, from the nodes' metrics. */
import { sleep } from '../meters/window.js';

export const HELD_TTL_S = 3;
const INTERVAL_MS = (HELD_TTL_S * 1_000) / 3;
const INTERVALS = 3;
const POLL_MS = 50;
const REQUEST_COUNT = /^holdfast_http_request_duration_seconds_count\{.*route="(.*?)".*\} (\d+)$/gm;

export interface Requests {
  /** Of a session or of a single lease. */
  readonly renewals: number;
  readonly others: number;
}

/** Sums the requests in Prometheus text. A node does not count requests for its metrics. */
export function requestsIn(metrics: string): Requests {
  const sums = { renewals: 0, others: 0 };
  for (const [, route = '', count] of metrics.matchAll(REQUEST_COUNT)) {
    sums[route.endsWith('renew') ? 'renewals' : 'others'] += Number(count);
  }
  return sums;
}

export async function readRequests(urls: readonly string[]): Promise<Requests> {
  const pages = urls.map(async (url) => (await fetch(`${url}/metrics`)).text());
  return requestsIn((await Promise.all(pages)).join('\n'));
}

/**
 * Counting begins half an interval after a renewal. Otherwise a renewal at either end of the
 * window would be counted or missed by chance.
 */
export async function requestsPerInterval(
  read: () => Promise<Requests>,
  wait = sleep,
): Promise<Requests> {
  const first = await read();
  for (let waitedMs = 0; waitedMs < INTERVALS * INTERVAL_MS; waitedMs += POLL_MS) {
    await wait(POLL_MS);
    if ((await read()).renewals > first.renewals) break;
  }
  await wait(INTERVAL_MS / 2);
  const [before, after] = await Promise.all([read(), wait(INTERVALS * INTERVAL_MS).then(read)]);
  return {
    renewals: (after.renewals - before.renewals) / INTERVALS,
    others: (after.others - before.others) / INTERVALS,
  };
}
