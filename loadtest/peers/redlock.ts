/**
 * Redlock over five Valkey servers: SET NX PX on all five, granted by three, and released by a
 * compare-and-delete script. It checks no clock and never retries, which favours Redlock. There is
 * no fencing token.
 */
import { spawn } from 'node:child_process';
import { freePorts } from '../../src/ops/local-cluster/free-ports.js';
import type { OutBuffer } from '../../src/wire/msgpack/out-buffer.js';
import { toolPath } from '../../test/integration/cluster/programs.js';
import type { Meter } from '../meters/meter.js';
import { firstLine, LOOPBACK, MEMBERS, Members, type OwnLoader, type Peer } from './peer.js';
import { Pipe } from './pipe.js';
import { PeerLoop, type PeerVirtualClient } from './virtual-clients.js';

export const VALKEY_ADVICE =
  'install valkey-server from conda-forge, on PATH or in HOLDFAST_TEST_TOOLS_BIN';

const SERVER = toolPath('valkey-server');
const OWN_LOADER = toolPath('valkey-benchmark');
const DURABLE = {
  name: 'Redlock',
  durability: 'fsync on three of five',
  settings: 'appendonly yes, appendfsync always, save ""',
};
const VOLATILE = {
  name: 'Redlock without fsync',
  durability: 'a restart loses the locks',
  settings: 'defaults',
};
const MAJORITY = 3;
const TTL_MS = '30000';
const RELEASE =
  'if redis.call("get",KEYS[1])==ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end';
const RELEASE_WORDS = Buffer.from(
  `*5\r\n$4\r\nEVAL\r\n$${RELEASE.length}\r\n${RELEASE}\r\n$1\r\n1\r\n`,
);
const SET_WORDS = Buffer.from('*6\r\n$3\r\nSET\r\n');
const SET_END = Buffer.from(`$2\r\nNX\r\n$2\r\nPX\r\n$${TTL_MS.length}\r\n${TTL_MS}\r\n`);
/** Replies that may be due on one connection at once; a power of two. */
const DUE_MAX = 1 << 16;
const OWN_CLIENTS = 64;
const CR = 13;
const LF = 10;
const PLUS = 43;
const COLON = 58;
const ONE = 49;
const ZERO = 48;

/** One line is one reply: OK, a nil bulk or an integer. */
function lineBytesAt(bytes: Uint8Array, start: number, end: number): number {
  for (let at = start; at + 1 < end; at += 1) {
    if (bytes[at] === CR && bytes[at + 1] === LF) return at + 2 - start;
  }
  return 0;
}

function put(out: OutBuffer, bytes: Uint8Array): void {
  out.reserve(bytes.length);
  out.bytes.set(bytes, out.length);
  out.length += bytes.length;
}

/** A bulk string below 100 bytes. */
function putBulk(out: OutBuffer, text: Uint8Array): void {
  out.reserve(text.length + 8);
  const { bytes } = out;
  let at = out.length;
  bytes[at++] = 36;
  if (text.length >= 10) bytes[at++] = ZERO + Math.floor(text.length / 10);
  bytes[at++] = ZERO + (text.length % 10);
  bytes[at++] = CR;
  bytes[at++] = LF;
  bytes.set(text, at);
  at += text.length;
  bytes[at++] = CR;
  bytes[at++] = LF;
  out.length = at;
}

/** Replies of one server come in the order of its requests: whose they are is kept in a ring. */
class Due {
  private readonly virtualClients = new Int32Array(DUE_MAX);
  private readonly rounds = new Int32Array(DUE_MAX);
  private head = 0;
  private tail = 0;
  virtualClient = 0;
  round = 0;

  push(virtualClient: number, round: number): void {
    const at = this.tail & (DUE_MAX - 1);
    this.virtualClients[at] = virtualClient;
    this.rounds[at] = round;
    this.tail = (this.tail + 1) | 0;
    if (((this.tail - this.head) | 0) > DUE_MAX) throw new Error('a server is too far behind');
  }

  take(): void {
    const at = this.head & (DUE_MAX - 1);
    this.virtualClient = this.virtualClients[at] as number;
    this.round = this.rounds[at] as number;
    this.head = (this.head + 1) | 0;
  }
}

export class Redlock implements Peer {
  readonly name: string;
  readonly durability: string;
  readonly settings: string;
  private members: Members | null = null;
  private pipes: Pipe[] = [];
  private ports: number[] = [];
  private dues: Due[] = [];
  private readonly loop = new PeerLoop((virtualClient) => this.send(virtualClient));
  /** By virtual client: its value, its round (to know a late reply), and the answers to it. */
  private values: Uint8Array[] = [];
  private rounds = new Int32Array(0);
  private goods = new Uint8Array(0);
  private bads = new Uint8Array(0);

  /** @param isDurable flush every write, instead of running with Valkey's defaults */
  constructor(private readonly isDurable = true) {
    const own = isDurable ? DURABLE : VOLATILE;
    this.name = own.name;
    this.durability = `${own.durability}; no consensus, no token`;
    this.settings = `five Valkey servers, ${own.settings}`;
  }

  get endpoints(): string[] {
    return this.ports.map((port) => `${LOOPBACK}:${port}`);
  }

  version(): string | null {
    const line = firstLine(SERVER, '--version');
    return line === null ? null : `Valkey ${/v=(\S+)/.exec(line)?.[1] ?? line}`;
  }

  async start(count = MEMBERS): Promise<void> {
    this.members = new Members();
    this.ports = await freePorts(count);
    for (const [at, port] of this.ports.entries()) {
      const words = ['--port', String(port), '--bind', '127.0.0.1'];
      if (this.isDurable)
        words.push('--save', '', '--appendonly', 'yes', '--appendfsync', 'always');
      words.push('--dir', this.members.directoryOf(at));
      this.members.spawn(at, SERVER, words);
    }
    this.dues = this.ports.map(() => new Due());
    const opened = this.ports.map((port, at) =>
      Pipe.open(port, lineBytesAt, (bytes, start) => this.onLine(at, bytes, start)),
    );
    this.pipes = await Promise.all(opened);
  }

  drive(inflight: number, meter: Meter): void {
    this.values = Array.from({ length: inflight }, (_, index) => Buffer.from(`client-${index}`));
    this.rounds = new Int32Array(inflight);
    this.goods = new Uint8Array(inflight);
    this.bads = new Uint8Array(inflight);
    this.loop.start(inflight, meter);
  }

  async stopDriving(): Promise<void> {
    await this.loop.stop();
  }

  /** The server's own loader, on all five at once: what three of five could at most be told. */
  async runOwnLoader(seconds: number): Promise<OwnLoader> {
    if (firstLine(OWN_LOADER, '--version') === null) {
      return { perSecond: null, note: 'SKIPPED: valkey-benchmark is not installed' };
    }
    const requests = String(Math.round(seconds * 12_000));
    const runs = this.ports.map((port) => benchmark(port, requests));
    const rates = await Promise.all(runs);
    const sum = rates.reduce((total, rate) => total + rate, 0);
    return {
      perSecond: Math.round(sum / rates.length),
      note: `valkey-benchmark SET NX PX, ${OWN_CLIENTS} clients × 16 pipelined, five at once, mean`,
    };
  }

  async stop(): Promise<void> {
    for (const pipe of this.pipes) pipe.close();
    await this.members?.end();
  }

  private send(virtualClient: PeerVirtualClient): void {
    const { index } = virtualClient;
    const value = this.values[index] as Uint8Array;
    const round = ((this.rounds[index] as number) + 1) | 0;
    this.rounds[index] = round;
    this.goods[index] = 0;
    this.bads[index] = 0;
    for (let at = 0; at < MEMBERS; at += 1) {
      const pipe = this.pipes[at] as Pipe;
      const { out } = pipe;
      put(out, virtualClient.isHolding ? RELEASE_WORDS : SET_WORDS);
      putBulk(out, virtualClient.name);
      putBulk(out, value);
      if (!virtualClient.isHolding) put(out, SET_END);
      pipe.touch();
      (this.dues[at] as Due).push(index, round);
    }
  }

  private onLine(at: number, bytes: Uint8Array, start: number): void {
    const due = this.dues[at] as Due;
    due.take();
    const { virtualClient: index, round } = due;
    if (this.rounds[index] !== round) return; // decided by the others already
    const isGood = bytes[start] === PLUS || (bytes[start] === COLON && bytes[start + 1] === ONE);
    const counts = isGood ? this.goods : this.bads;
    const count = (counts[index] as number) + 1;
    counts[index] = count;
    if (count !== (isGood ? MAJORITY : MEMBERS - MAJORITY + 1)) return;
    this.rounds[index] = (round + 1) | 0;
    const virtualClient = this.loop.virtualClient(index);
    if (virtualClient !== undefined) this.loop.onAnswer(virtualClient, isGood);
  }
}

async function benchmark(port: number, requests: string): Promise<number> {
  const words = ['-p', String(port), '-n', requests, '-c', String(OWN_CLIENTS), '-P', '16', '-q'];
  words.push('-r', '100000', 'SET', 'lock/__rand_int__', 'value', 'NX', 'PX', TTL_MS);
  const child = spawn(OWN_LOADER, words, { stdio: ['ignore', 'pipe', 'ignore'] });
  let text = '';
  child.stdout.on('data', (chunk: Buffer) => {
    text += chunk.toString('latin1');
  });
  await new Promise((resolve) => child.once('close', resolve));
  return Number(/([\d.]+) requests per second/.exec(text)?.[1] ?? Number.NaN);
}
