/**
 * Measures the servers that a profile is compared with: a bare Node server, and etcd's JSON
 * gateway. They get the profile's load while no Holdfast node runs.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { compiledFile } from '../../test/repo/paths.js';
import type { Check } from '../cluster/verdict.js';
import { etcdCaller } from '../loads/http-callers.js';
import { connectionsOf, HttpLoad } from '../loads/http-load.js';
import type { Load } from '../loads/load.js';
import { type Sample, sampleOutside } from '../meters/sample.js';
import { say } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { ETCD_ADVICE, Etcd } from '../peers/etcd.js';
import { LOOPBACK } from '../peers/peer.js';
import { connectionCounts } from '../profiles/run-connections.js';
import { format } from '../reports/spread.js';
import type { WarmUps } from '../rounds/warm-ups.js';
import { EchoLoad } from './echo-load.js';

/** These servers have little code to compile and no stored results, so short samples suffice. */
const WARM_UP_MS = 4_000;
const DURATION_S_MAX = 10;

export class References {
  /** Further fields of the report. */
  readonly extra: Record<string, unknown> = {};
  readonly checks: Check[] = [];

  constructor(
    private readonly options: BenchOptions,
    private readonly warmUps: WarmUps,
  ) {}

  async measure(): Promise<void> {
    const { options, extra } = this;
    const { profile } = options;
    if (profile === 'connections') {
      const steps: Sample[] = [];
      for (const count of connectionCounts(options)) steps.push(await this.onBare(count));
      extra['bare_steps'] = steps;
    } else if (profile === 'http') {
      extra['etcd'] = await this.onEtcd();
    }
  }

  private async onBare(connections: number): Promise<Sample> {
    const program = compiledFile('loadtest/references/bare-process.ts');
    const child = fork(program, [], { execArgv: [], stdio: ['ignore', 2, 2, 'ipc'] });
    const exited = once(child, 'exit').then(() => []);
    try {
      const [port] = await Promise.race([once(child, 'message'), exited]);
      if (port === undefined) throw new Error('the bare server did not start');
      const load = new EchoLoad(port, connections);
      return await this.sample('bare echo', load, connections, [child.pid as number]);
    } finally {
      child.kill('SIGKILL');
      await exited;
    }
  }

  private async onEtcd(): Promise<(Sample & { version: string }) | null> {
    const etcd = new Etcd();
    const version = etcd.version();
    if (version === null) {
      const detail = `SKIPPED: it is not installed; ${ETCD_ADVICE}`;
      this.checks.push({ name: 'etcd', isKept: null, detail });
      return null;
    }
    try {
      await etcd.start();
      const { connections } = this.options;
      const hosts = [`${LOOPBACK}:${await etcd.leader()}`];
      const load = new HttpLoad(hosts, connections, connectionsOf(etcdCaller));
      return { version, ...(await this.sample('etcd', load, connections, [])) };
    } finally {
      await etcd.stop();
    }
  }

  private async sample(
    name: string,
    load: Load,
    inflight: number,
    pids: number[],
  ): Promise<Sample> {
    const title = `${name}, ${format(inflight)} connections`;
    const warmUpMs = this.warmUps.begin(title, WARM_UP_MS);
    const seconds = Math.min(this.options.durationS, DURATION_S_MAX);
    const sample = await sampleOutside(load, { inflight, warmUpMs, seconds, pids });
    say(`${title}: ${format(sample.ops_per_second)} ops/s`);
    const { firstWrong, operations } = load.meter;
    const errors = Math.max(load.meter.errors, load instanceof HttpLoad ? load.faults : 0);
    const detail = `${operations} answers, ${errors} errors${firstWrong && `: ${firstWrong}`}`;
    this.checks.push({ name, isKept: errors === 0 && operations > 0, detail });
    return sample;
  }
}
