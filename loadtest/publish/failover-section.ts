/** The section of the Benchmarks page about the time for which a failure stops the locks. */
import { table } from '../../test/docs/generate/markdown-table.js';
import { type ClientName, LEASE_TTLS_S } from '../network/plan.js';
import { cell, median, seconds } from './cells.js';
import { PUBLISHED_OUTAGES } from './plan.js';
import { measureOf, type Results, type RunResult } from './results.js';

const CLIENT_TITLES: Readonly<Record<ClientName, string>> = {
  typescript: '**Holdfast**, TypeScript',
  java: '**Holdfast**, Java',
  go: '**Holdfast**, Go',
  python: '**Holdfast**, Python',
  etcd: 'etcd, Go',
  'etcd-fast': 'etcd with Holdfast’s timers, Go',
};
const SCENES = Object.keys(PUBLISHED_OUTAGES);

/** The TTLs of the leases that this client lost in any round of any scene. */
function lostTtls(network: RunResult, client: string): string {
  const lost = LEASE_TTLS_S.filter((ttlS) =>
    SCENES.some((scene) => measureOf(network, `${scene}.${client}.lost_${ttlS}s`).max > 0),
  );
  return lost.map((ttlS) => `${ttlS} s`).join(', ') || 'none';
}

export function failoverSection({ runs: { network, failover, snapshot } }: Results): string[] {
  const rows = Object.entries(CLIENT_TITLES).map(([client, title]) => [
    title,
    ...SCENES.map((scene) => cell(network, `${scene}.${client}.gap_ms`)),
    lostTtls(network, client),
  ]);
  const head = ['client', ...Object.values(PUBLISHED_OUTAGES).map((each) => `${each}, ms`)];
  const ttls = new Intl.ListFormat('en-GB').format(LEASE_TTLS_S.map(String));
  return [
    '## Failover',
    `A process that is killed closes its connections at once, but a machine that vanishes says
nothing. To measure both, each server and client ran in a network namespace of its own, on an
emulated network with round trips of 1 ms. A client took
and released a lock in a loop, and the table has the longest time in which it finished none. Other
clients held leases of ${ttls} s meanwhile.`,
    table([...head, 'leases lost in any round'], rows),
    `Most of that time is the election. Holdfast’s
[election timeout](operations/configuration.md#timers)
is 300 ms by default, and etcd’s is 1 s. The last row gives etcd the same timeout and heartbeat.
Its client has no timeout of its own, so each of its calls was given two election timeouts.`,
    `The cluster itself serves again earlier than its clients notice. On loopback, the leader was
killed ${median(failover, 'kills')} times under a light load that retries every few milliseconds.
The median time without an acknowledged operation was ${median(failover, 'outage_p50_ms')} ms, and
the longest was ${median(failover, 'outage_max_ms')} ms.`,
    `With a million leases, a killed node served again ${seconds(snapshot, 'restart_ms')} after
its start. When all five were killed, that took ${seconds(snapshot, 'restart_all_ms')}.`,
  ];
}
