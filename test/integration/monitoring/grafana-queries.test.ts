/**
 * The dashboard's queries on a real Prometheus that has scraped once a minute. Its history is
 * written beforehand: first each cluster alone, and then all of them with the same instance names.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { Teardown } from '../../clients/teardown.js';
import { reservePorts } from '../../cluster/harness/ports.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { Daemon, runTool } from '../../guards/servers/daemon.js';
import { metricsText } from '../../unit/observe/metrics-text.js';
import { findProgram } from '../cluster/programs.js';

interface Target {
  readonly expr: string;
  readonly legendFormat: string;
}

interface Answer {
  readonly error?: string;
  readonly data: { result: { metric: Record<string, string>; value: [number, string] }[] };
}

const SCRAPE_S = 60;
const SCRAPES = 10;
/** Grafana's `$__rate_interval` is at least four times the scrape interval. */
const RATE_INTERVAL = `${4 * SCRAPE_S}s`;
/** The last cluster has no label. */
const CLUSTERS = ['east', 'west', ''];
const NODES = [0, 1, 2];
/** The clusters that are scraped in each period. No query reaches back into an earlier period. */
const PERIODS = [...CLUSTERS.map((cluster) => [cluster]), CLUSTERS];
const PERIOD_S = 1_800;
const START_S = 1_700_000_000;

const { panels } = JSON.parse(readPage('docs/monitoring/grafana.json')) as {
  panels: { title: string; targets: Target[] }[];
};
const blocks = codeBlocks(readPage('docs/operations/monitoring.md'));
const ofManual = blocks.find(({ text }) => text.includes('holdfast:node_shard'))!.text;
const used = new Set(`${JSON.stringify(panels)} ${ofManual}`.match(/[\w:]+/g));

/** The history of one series. Each cluster has another leader, and other values. */
function historyOf(name: string, labels: string, cluster: string, node: number): string[] {
  const number = CLUSTERS.indexOf(cluster);
  const own = [cluster && `cluster="${cluster}"`, `instance="holdfast-${node}"`, labels];
  const valueAt = (scrape: number): number => {
    if (name === 'holdfast_leader') return Number(node === number);
    if (/(_info|:node_shard)$/.test(name)) return 1;
    return /_(total|bucket)$/.test(name) ? (number + 1) * scrape : number + 1;
  };
  const series = `${name}{${own.filter(Boolean).join()}}`;
  return PERIODS.flatMap((clusters, period) =>
    Array.from({ length: clusters.includes(cluster) ? SCRAPES : 0 }, (_, scrape) => {
      return `${series} ${valueAt(scrape)} ${START_S + period * PERIOD_S + scrape * SCRAPE_S}\n`;
    }),
  );
}

/** Resolves with the URL of a Prometheus that has the history, and scrapes nothing. */
async function startPrometheus(teardown: Teardown): Promise<string> {
  const text = `${await metricsText()}
holdfast_shard_config_differs_seconds{shard="us",peer="eu"} 1
holdfast:node_shard{shard="us"} 1`;
  const history = [...text.matchAll(/^([\w:]+)(?:\{(.*)\})? /gm)]
    .filter(([, name = '']) => used.has(name))
    .flatMap(([, name = '', labels = '']) =>
      CLUSTERS.flatMap((cluster) =>
        NODES.flatMap((node) => historyOf(name, labels, cluster, node)),
      ),
    );
  const directory = teardown.directory();
  const [input, data] = [path.join(directory, 'history'), path.join(directory, 'data')];
  writeFileSync(input, `${history.join('')}# EOF\n`);
  await runTool('promtool', ['tsdb', 'create-blocks-from', 'openmetrics', input, data]);
  const [port = 0] = await reservePorts(1);
  const daemon = new Daemon('prometheus', directory);
  teardown.teardown(() => daemon.end());
  daemon.start(findProgram('prometheus', 'prometheus'), [
    '--config.file=/dev/null',
    `--storage.tsdb.path=${data}`,
    '--storage.tsdb.retention.time=100y',
    `--web.listen-address=127.0.0.1:${port}`,
  ]);
  const url = `http://127.0.0.1:${port}`;
  await waitFor('Prometheus to be ready', async () => {
    daemon.checkAlive();
    return (await fetch(`${url}/-/ready`)).ok;
  });
  return url;
}

const teardown = new Teardown();
t.teardown(() => teardown[Symbol.asyncDispose]());
const url = await startPrometheus(teardown);

/** The legend and the value of each line, between two scrapes at the end of a period. */
async function linesOf({ expr, legendFormat }: Target, period: number): Promise<string[]> {
  const body = new URLSearchParams({
    query: expr.replaceAll('$__rate_interval', RATE_INTERVAL),
    time: `${START_S + period * PERIOD_S + (SCRAPES - 1.5) * SCRAPE_S}`,
  });
  const response = await fetch(`${url}/api/v1/query`, { method: 'POST', body });
  const { error, data } = (await response.json()) as Answer;
  if (error !== undefined) throw new Error(error);
  return data.result.map(({ metric, value }) => {
    const legend = legendFormat.replace(/\{\{(\w+)\}\}/g, (_, label) => metric[label] ?? '');
    return `${legend}: ${value[1]}`;
  });
}

const example = { expr: ofManual, legendFormat: '{{cluster}} {{shard}}' };
for (const { title, targets } of [...panels, { title: "The manual's query", targets: [example] }]) {
  t.test(`${title}: each cluster has the same lines as when it is alone`, async (t) => {
    for (const target of targets) {
      const alone = await Promise.all(CLUSTERS.map((_, period) => linesOf(target, period)));
      const isNamed = (at: number) => (line: string) => line.startsWith(`${CLUSTERS[at]} `);
      const missing = CLUSTERS.filter((_, at) => !alone[at]?.some(isNamed(at)));
      t.strictSame(missing, [], `each cluster has a line with its name: ${target.expr}`);
      t.strictSame((await linesOf(target, CLUSTERS.length)).sort(), alone.flat().sort());
    }
  });
}
