/** The text of `npm run bench -- --help`. */
import { IO_THREADS_MAX } from '../src/net/limits.js';
import { FEATURES, INTERFACES } from './features/plan.js';
import { HOLDFAST_CLIENTS, SCENE_GROUPS } from './network/plan.js';
import {
  AGAINST_ROUNDS,
  ANY_SIZE,
  CURVE_NODES,
  CURVE_RATES,
  FLUSH_DELAY_MS_MAX,
  SEQUENCED,
  SLICE_S,
  SLICE_S_MAX,
  SLICED,
  TRANSPORTS,
} from './options.js';
import { SYSTEM_KEYS } from './peers/systems.js';
import { PROFILES } from './profiles/presets.js';
import { EXIT_UNAVAILABLE, EXIT_USAGE } from './usage-error.js';

function wrapped(text: string): string[] {
  return text.match(/\S.{0,75}(?= |$)/g) ?? [];
}

function sceneLines(): string[] {
  return Object.entries(SCENE_GROUPS)
    .flatMap(([group, scenes]) => wrapped(`${group}: ${scenes.join(', ')}`))
    .map((line) => ' '.repeat(line.includes(':') ? 20 : 22) + line);
}

export function helpText(): string {
  const lines = Object.entries(PROFILES).map(([name, { says }]) => {
    return `  ${name.padEnd(14)}${says}`;
  });
  return `usage: npm run bench -- --profile NAME [options]

Drives five nodes of its own in a scratch folder, or those of --endpoints, with real operations.
The report goes to the standard output and to an HTML page, progress to the standard error.

Profiles:
${lines.join('\n')}

Options:
  --duration S      seconds that are measured, after a warm-up
  --warm-up S       seconds for which new nodes are warmed up; no other warm-up is longer;
                    with 0, open-loop offers its full rate at once and records from the start
  --rate R          operations a second, in an open loop; for open-loop also "half", which is
                    half of what headline reaches in the same round
  --rates LIST      for load-curve: the offered rates (${CURVE_RATES})
  --nodes LIST      for load-curve: the cluster sizes (${CURVE_NODES}); one size for
                    ${ANY_SIZE.slice(1).join(', ')}
  --connections C   connections to the nodes; for the scene leader-stalls, clients
  --inflight I      requests in flight over all of them, in a closed loop; for features, the
                    only number of callers
  --leases N        leases that are held, for snapshot and features
  --snapshot-entries N  entries after which each node makes a snapshot
  --io-threads N    I/O threads of each node, 0 to ${IO_THREADS_MAX} or auto; --against gets none
  --flush-delay MS  adds 1 to ${FLUSH_DELAY_MS_MAX} ms to each flush of a node; needs Linux and cc
  --setting NAME=N  a replicated setting, such as freeResultsMax=4000000; may be repeated
  --rounds N        rounds, each on new nodes; reports medians and ranges (also --repeats)
  --against COMMIT  builds that commit, alternates with it (${AGAINST_ROUNDS} rounds), prints ratios
  --slices          with --against: both clusters stay up, and a round is one slice on each, of
                    --duration seconds (${SLICE_S}, at most ${SLICE_S_MAX}); only for
                    ${SLICED.join(', ')}.
                    A round of node-cpu is all slices until every node has made a snapshot
  --sequences       for ${SEQUENCED.join(', ')}: autocannon and Go number their acquires
  --build COMMIT    for open-loop and network: measures that commit instead of this checkout
  --systems LIST    for peers: NAME[:INFLIGHT…],… or "targets", which is each near its best;
                    ${SYSTEM_KEYS.join(', ')}
  --http-engine E   node, uws, or both in turns with their ratio; for http
  --transport T     for overload: ${TRANSPORTS.join(', ')};
                    for network: tcp, or tls, which includes authentication
  --scenes LIST     for network: scenes or groups of them (all), each for at most --duration
${sceneLines().join('\n')}
  --clients LIST    for network (all): ${HOLDFAST_CLIENTS.join(', ')}, or holdfast for these;
                    etcd, and etcd-fast, which has Holdfast's timers
                    for features (all): ${Object.keys(INTERFACES).join(', ')}
  --features LIST   for features (all):
${wrapped(Object.keys(FEATURES).join(', '))
  .map((line) => ' '.repeat(20) + line)
  .join('\n')}
  --tables LIST     for features (all): empty, or full, which has --leases other leases
  --arrangements L  for network (plain): plain, haproxy, quota, or all
  --json FILE       the report as JSON; with -, on the standard output instead of the text
  --hgrm FILE       the whole latency distribution
  --html FILE       where the page is written (also --plot)
  --endpoints LIST  host:port,… of a running cluster, instead of five nodes of its own
  --keep NOTE       adds the report to loadtest/history.jsonl
  --report          writes docs/BENCHMARKS.md from the published results, and runs nothing

Exits with 0 when the run is valid: no error, no wrong or missing reply, equal digests,
every operation found in the log. 1: the run is invalid. ${EXIT_USAGE}: wrong options.
${EXIT_UNAVAILABLE}: not on this machine, or the leader was lost under load.
The cause, the probe and the nodes' logs are then kept in dist-test/bench/lost-leaders,
and --json has leader_lost.

To measure all the figures of docs/BENCHMARKS.md, run: npm run bench:publish`;
}
