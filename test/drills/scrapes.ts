/**
 * Scrapes the nodes of a drill and replays the samples against the alert rules with promtool. Time
 * there runs SPEED times faster, so one minute takes 400 ms. Rates shrink by the same factor, so
 * rules on rates can only be checked for zero or non-zero.
 */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

const NODES = [1, 2, 3, 4, 5];
/** Time between two samples, and what it is to the rules. */
const STEP_MS = 100;
const STEP_SEEN_S = 15;
const SAMPLE = /^(holdfast_\w+)(\{[^}]*\})? (\S+)$/;
const ABSENT = '_';
/** Prometheus ends a series that a scrape lacks. A gap would keep its value for five minutes. */
const STALE = 'stale';
/** More than the two minutes for which HoldfastNodeDown waits. */
const OUTAGE_STEPS = 12;

/** The address of a node's HTTP port, as its newest log line says; null before it serves. */
function httpOf(directory: string, nodeId: number): string | null {
  try {
    const logs = readdirSync(directory, { recursive: true, encoding: 'utf8' });
    const name = logs.find((entry) => path.basename(entry) === `node-${nodeId}.log`);
    if (name === undefined) return null;
    const text = readFileSync(path.join(directory, name), 'utf8');
    return [...text.matchAll(/"http":"([^"]+)"/g)].at(-1)?.[1] ?? null;
  } catch {
    return null; // the drill has just taken its directory away
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, Math.max(0, ms)));
}

/** One scrape of one node: the step in which it ended, and its samples by series. */
interface Scrape {
  readonly step: number;
  readonly samples: ReadonlyMap<string, string>;
}

const isUp = ({ samples }: Scrape): boolean => samples.size > 1;

/** Values step by step: each scrape counts until the next one of that node. */
function valuesOf(series: string, scrapes: readonly Scrape[], steps: number): string {
  const values = Array<string>(steps).fill(ABSENT);
  for (const [at, { step, samples }] of scrapes.entries()) {
    const until = scrapes[at + 1]?.step ?? steps;
    values.fill(samples.get(series) ?? STALE, step, until);
  }
  return values.join(' ');
}

export class Scrapes {
  private readonly byNode = new Map<number, Scrape[]>();
  private readonly begunMs = performance.now();
  private steps = 0;
  private isOver = false;
  private readonly done: Promise<unknown>;

  /** @param directory where the drill puts what it makes */
  constructor(private readonly directory: string) {
    this.done = Promise.all(NODES.map((nodeId) => this.follow(nodeId)));
  }

  async end(): Promise<void> {
    this.isOver = true;
    await this.done;
    this.steps = this.stepNow() + 1;
    // The start and the shutdown of the cluster are no outages, however long they take.
    for (const [nodeId, scrapes] of this.byNode) {
      this.byNode.set(
        nodeId,
        scrapes.slice(scrapes.findIndex(isUp), scrapes.findLastIndex(isUp) + 1),
      );
    }
  }

  /** Makes each node's first outage last until it is alerted, however fast the node restarted. */
  prolongOutages(): void {
    for (const [nodeId, scrapes] of this.byNode) {
      const first = scrapes.findIndex((scrape) => !isUp(scrape));
      if (first < 0) continue;
      const end = (scrapes[first]?.step ?? 0) + OUTAGE_STEPS;
      const kept = scrapes.filter(({ step }, at) => at <= first || step >= end);
      this.byNode.set(nodeId, kept);
      this.steps = Math.max(this.steps, end);
    }
  }

  /** A test for promtool: whether each of these alerts fires at any time. */
  ruleTest(rules: string, expected: ReadonlyMap<string, boolean>): string {
    const used = new Set(readFileSync(rules, 'utf8').match(/\w+/g));
    const isUsed = (series: string): boolean => used.has(series.slice(0, series.indexOf('{')));
    const input = [...this.byNode.values()].flatMap((scrapes) => {
      const names = new Set(scrapes.flatMap(({ samples }) => [...samples.keys()]));
      return [...names].filter(isUsed).map((series) => {
        return { series, values: valuesOf(series, scrapes, this.steps) };
      });
    });
    const queries = [...expected].map(([alert, isRung]) => {
      const firing = `ALERTS{alertname="${alert}",alertstate="firing"}`;
      return {
        expr: `(count(max_over_time(${firing}[1d])) > bool 0) or vector(0)`,
        eval_time: `${this.steps * STEP_SEEN_S}s`,
        exp_samples: [{ labels: '{}', value: isRung ? 1 : 0 }],
      };
    });
    const interval = `${STEP_SEEN_S}s`;
    return JSON.stringify({
      rule_files: [rules],
      evaluation_interval: interval,
      tests: [{ interval, input_series: input, promql_expr_test: queries }],
    });
  }

  private stepNow(): number {
    return Math.floor((performance.now() - this.begunMs) / STEP_MS);
  }

  /** A node is scraped from the moment in which it serves, whether or not the others do. */
  private async follow(nodeId: number): Promise<void> {
    let place: string | null = null;
    while (!this.isOver && place === null) {
      place = httpOf(this.directory, nodeId);
      if (place === null) await pause(STEP_MS);
    }
    if (place !== null) await this.scrapeAll(nodeId, place);
  }

  private async scrapeAll(nodeId: number, place: string): Promise<void> {
    const scrapes: Scrape[] = [];
    this.byNode.set(nodeId, scrapes);
    while (!this.isOver) {
      const startedMs = performance.now();
      const samples = await this.scrape(nodeId, place);
      scrapes.push({ step: this.stepNow(), samples });
      await pause(STEP_MS - (performance.now() - startedMs));
    }
  }

  private async scrape(nodeId: number, place: string): Promise<Map<string, string>> {
    const labels = `job="holdfast",instance="node-${nodeId}"`;
    const samples = new Map<string, string>();
    try {
      // There is no timeout, because a slow node is not down. The drill ends every node.
      const text = await (await fetch(`http://${place}/metrics`)).text();
      for (const line of text.split('\n')) {
        const [, name = '', more = '', value = ''] = SAMPLE.exec(line) ?? [];
        const own = more === '' ? '' : `,${more.slice(1, -1)}`;
        if (name !== '') samples.set(`${name}{${labels}${own}}`, value);
      }
      samples.set(`up{${labels}}`, '1');
    } catch {
      samples.set(`up{${labels}}`, '0');
    }
    return samples;
  }
}
