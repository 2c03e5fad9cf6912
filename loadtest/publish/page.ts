/** Renders docs/BENCHMARKS.md from the published results. */
import { table } from '../../test/docs/generate/markdown-table.js';
import { GENERATED_MARK } from '../../test/docs/generate/marks.js';
import { format, formatRange, spreadOf } from '../reports/spread.js';
import { reflow } from './cells.js';
import { batchesSection, latencySection, throughputSection } from './client-sections.js';
import {
  designRateSection,
  leaderCpuSection,
  memorySection,
  securitySection,
  shardsSection,
  slowDiskSection,
} from './cluster-sections.js';
import { failoverSection } from './failover-section.js';
import { featuresSection } from './features-section.js';
import { javaSection } from './java-section.js';
import type { Results } from './results.js';
import { sustainedFlags } from './sustained.js';

/** Names the parts of the measurement that have an origin of their own, if any. */
function exceptions({ runs, sustained_on }: Results): string[] {
  const moved = Object.values(runs).flatMap(({ command, measured_on: on }) => {
    if (on === undefined) return [];
    const profile = /--profile (\S+)/.exec(command)?.[1];
    return `The profile \`${profile}\` ran on ${on.date} on another machine, with
${on.machine.cores} cores of ${on.machine.cpu}.`;
  });
  const search = `The sustained rate and the leader’s CPU time were
[measured apart](#100000-operations-a-second).`;
  const sentences = sustained_on ? [...moved, search] : moved;
  return sentences.length === 0 ? [] : [`There are exceptions. ${sentences.join(' ')}`];
}

function introduction(results: Results): string[] {
  const { version, commit, date, machine } = results;
  return [
    '# Benchmarks',
    `This page tells you how long a lock takes, how many you can have, and what changes that. The
figures were measured on ${date} with Holdfast ${version} (commit \`${commit}\`) and Node
${machine.node}.`,
    `**All five nodes and the load shared one machine with ${machine.cores} cores and one disk.** So
did the five servers of each other service, but **redis-py and Redisson use only one server.** The
processor was ${machine.cpu}. All traffic was on
loopback, except that [failovers](#failover) ran on an emulated network. The machine’s
speed drifts by up to a factor of two, so trust comparisons for one client more than absolute
figures: those services took turns in the same run.`,
    ...exceptions(results),
    `An *operation* is one acquire or one release, so a lock costs two. Holdfast acknowledges each
only after a majority has flushed it to disk. A figure is the median of the rounds that
[its command](#measure-it-yourself) names, each on new servers. Brackets hold their range.`,
  ];
}

function servicesSection({ runs, node_flags: flags }: Results): string[] {
  const versionOf = (name: string): string =>
    runs.libraries.systems.find((each) => each.name === name)?.version ?? '';
  const [redlock, redis] = [versionOf('node-redlock'), versionOf('Redlock')];
  const used = (name: string): string =>
    runs.languages.versions.find((each) => each.startsWith(name)) ?? name;
  return [
    '## What was compared',
    table(
      ['service', 'settings', 'an acknowledged lock is'],
      [
        [
          'Holdfast',
          `five nodes with an unlimited history, and \`${flags}\` as in \`npm start\``,
          'flushed by three servers',
        ],
        [versionOf('etcd'), 'five members with their defaults', 'flushed by three servers'],
        [
          `Redlock with fsync, on ${redis}`,
          'five servers with `appendonly yes`, `appendfsync always` and `save ""`',
          'flushed by three servers',
        ],
        ['Redlock in memory', 'five servers without an append-only file', 'in memory'],
      ],
    ),
    `\`HOLDFAST_UNSAFE_STORAGE\` only lets a node start on any file system, and skips no flush.
Newer releases of these servers may be faster. Consul was not
measured, and ZooKeeper only from Java. Each client ran beside these libraries:`,
    `- **Go:** etcd’s \`concurrency.Mutex\`, built with ${used('go1')}, with one session,
  connected to the leader.
- **Python:** the \`Lock\` of ${used('python-etcd3')} on ${used('Python')}, connected
  to the leader. The \`Lock\` of redis-py (${used('redis ')} with ${used('hiredis')}) ran on
  one server with either of Redlock’s settings. It waits for no majority, and has no
  token and no renewal.
- **HTTP:** autocannon sends to each service’s leader. Through etcd’s JSON gateway, an acquire is
  one transaction under a shared lease, and a release is a delete.
- **TypeScript:** ${versionOf('etcd3')}, and ${redlock}.
  Auto-pipelining is turned on in ioredis, because that makes Redlock faster.`,
  ];
}

function methodSection({ runs, machine }: Results): string[] {
  const all = Object.values(runs);
  const here = all.filter((run) => run.measured_on === undefined);
  const syncs = spreadOf(here.flatMap((run) => run.synced_appends_per_second ?? []));
  const commands = all.map(({ command }) => command);
  return [
    '## Measure it yourself',
    `\`npm run bench:publish\` measures everything above and rewrites this page. It takes up to two
hours, needs root, and names the programs that it needs. It runs these commands, each of which also
works alone. \`loadtest/README.md\` describes their method.`,
    ['```', ...commands, `npm run bench -- ${sustainedFlags('RATE')}`, '```'].join('\n'),
    `The machine had ${machine.memory_gib} GiB and Linux ${machine.kernel}. Its
disk did ${formatRange(syncs) || format(syncs.median)} flushed appends a second.`,
  ];
}

export function benchmarksPage(results: Results): string {
  const sections = [
    introduction,
    latencySection,
    throughputSection,
    batchesSection,
    javaSection,
    featuresSection,
    designRateSection,
    leaderCpuSection,
    securitySection,
    slowDiskSection,
    shardsSection,
    failoverSection,
    memorySection,
    servicesSection,
    methodSection,
  ];
  const paragraphs = sections.flatMap((section) => section(results)).map(reflow);
  return `${GENERATED_MARK}\n${paragraphs.join('\n\n')}\n`;
}
