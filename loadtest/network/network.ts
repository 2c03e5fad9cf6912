/**
 * Hosts in network namespaces, whose packets pass through router.c. A lost packet gives its sender
 * no error, as when a machine loses power. The benchmark's own host is on the network too, but no
 * scene changes its links, so it can always ask the nodes who leads.
 */
import { execFile, spawn } from 'node:child_process';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import type { Writable } from 'node:stream';
import { promisify } from 'node:util';
import { Namespaces, OWN_HOST } from '../../test/chaos/namespaces.js';
import { projectFile } from '../../test/repo/paths.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';
import { HOSTS, type Links, SERVERS } from './plan.js';

/** As between the zones of a region. */
const ROUND_TRIP_MS = 1;
const US_PER_MS = 1_000;
const ALL_HOSTS = [...HOSTS, OWN_HOST];
const run = promisify(execFile);

type Count = readonly [from: number, to: number, payloadBytes: number, syns: number];

/** What the hosts have sent over TCP. */
export class Traffic {
  constructor(private readonly counts: readonly Count[]) {}

  since(before: Traffic): Traffic {
    const rises = this.counts.map(([from, to, bytes, syns]): Count => {
      return [from, to, bytes - before.bytes(from, [to]), syns - before.dials(from, [to])];
    });
    return new Traffic(rises);
  }

  /** A SYN that is sent again counts again. */
  dials(from: number, to: readonly number[]): number {
    return this.between(from, to).reduce((sum, [, , , syns]) => sum + syns, 0);
  }

  /** The share of a host's bytes that went to one node; 0 if it sent none. */
  share(from: number, nodeId: number): number {
    return this.bytes(from, [nodeId]) / Math.max(1, this.bytes(from, SERVERS));
  }

  private bytes(from: number, to: readonly number[]): number {
    return this.between(from, to).reduce((sum, [, , bytes]) => sum + bytes, 0);
  }

  private between(from: number, to: readonly number[]): Count[] {
    return this.counts.filter((count) => count[0] === from && to.includes(count[1]));
  }
}

export class Network {
  private constructor(
    readonly namespaces: Namespaces,
    private readonly commands: Writable,
    private readonly answers: AsyncIterator<string>,
  ) {}

  /** The namespaces last until the process exits. Rejects with UsageError. */
  static async open(): Promise<Network> {
    const program = path.join(tmpdir(), 'router');
    await run('cc', ['-O2', '-o', program, projectFile('loadtest/network/router.c')]);
    const namespaces = Namespaces.open(HOSTS);
    if (typeof namespaces === 'string') {
      const message = `The profile network cannot create network namespaces: ${namespaces}`;
      throw new UsageError(message, EXIT_UNAVAILABLE);
    }
    process.on('exit', () => namespaces.close());
    const prefix = `hft${process.pid}`;
    const words = [prefix, ...ALL_HOSTS.map(String)];
    const router = spawn(program, words, { stdio: ['pipe', 'pipe', 'inherit'] });
    router.stdin.on('error', () => undefined); // `traffic` reports an early exit.
    const answers = createInterface({ input: router.stdout })[Symbol.asyncIterator]();
    const network = new Network(namespaces, router.stdin, answers);
    await network.heal();
    namespaces.routeThrough((host) => `${prefix}-${host}`);
    return network;
  }

  /** Resolves when the change is in force. */
  async set({ from, to, isOneWay, roundTripMs = ROUND_TRIP_MS, loss = 0 }: Links): Promise<void> {
    const line = (a: number, b: number): string =>
      `${a} ${b} ${(roundTripMs * US_PER_MS) / 2} ${loss}\n`;
    const lines = from.flatMap((a) => to.map((b) => line(a, b) + (isOneWay ? '' : line(b, a))));
    this.commands.write(lines.join(''));
    await this.traffic();
  }

  heal(): Promise<void> {
    return this.set({ from: ALL_HOSTS, to: ALL_HOSTS, isOneWay: true });
  }

  async traffic(): Promise<Traffic> {
    this.commands.write('?\n');
    const answer = await this.answers.next();
    if (answer.done) throw new UsageError('the router of the network ended', EXIT_UNAVAILABLE);
    return new Traffic(JSON.parse(answer.value) as Count[]);
  }

  /** The local address and port of each connection that a host has, to a node or to any. */
  async connections(host: number, nodeId?: number): Promise<string[]> {
    const [program = '', ...words] = this.namespaces.prefix(host);
    const to = nodeId === undefined ? [] : ['dst', this.namespaces.host(nodeId)];
    const filter = ['state', 'established', ...to];
    const { stdout } = await run(program, [...words, 'ss', '-tnH', ...filter]);
    return stdout.split('\n').flatMap((line) => line.split(/\s+/)[2] ?? []);
  }

  close(): void {
    this.commands.end();
  }
}
