/**
 * Five etcd members as a lock service, with one lease per connection. An acquire is
 * Txn(create_revision = 0, put) and a release is DeleteRange; etcd's lock and election helpers
 * would cost more. Plain puts are measured too, since that is the rate that etcd publishes.
 */
import { spawn } from 'node:child_process';
import { freePorts } from '../../src/ops/local-cluster/free-ports.js';
import { projectFile } from '../../test/repo/paths.js';
import type { Meter } from '../meters/meter.js';
import { GrpcLane } from './grpc-lane.js';
import { firstLine, LOOPBACK, MEMBERS, Members, type OwnLoader, type Peer } from './peer.js';
import { PeerLoop, type PeerVirtualClient } from './virtual-clients.js';

/** Where `npm run bench:etcd` puts the server. */
export const ETCD_PROGRAM = projectFile('dist-test/bench/etcd/etcd');
export const ETCD_ADVICE = 'run npm run bench:etcd';

const CONNECTIONS = 8;
const LEASE_TTL_S = 600;
/** Tags of calls: virtual clients from 0 on; this is the lease. */
const LEASE_TAG = 0x7fff_ffff;
const MESSAGE_BYTES_MAX = 256;
/** etcdctl check perf runs for this long regardless of its flags. */
const OWN_LOADER_S = 60;
const VALUE = Buffer.from('holder');
/** A put changes the first letter of its key, so that it never occupies the name of a lock. */
const KEY_OFFSET = 2;
const PUT_KEY_INITIAL = 'p'.charCodeAt(0);
const START_MS_MAX = 60_000;

/** A protobuf message below 128 bytes a field, written in place. */
class Message {
  readonly bytes = new Uint8Array(MESSAGE_BYTES_MAX);
  length = 0;

  clear(): void {
    this.length = 0;
  }

  byte(value: number): void {
    this.bytes[this.length] = value;
    this.length += 1;
  }

  /** A varint field; `value` below 2^31. */
  number(field: number, value: number): void {
    this.byte(field << 3);
    let rest = value;
    while (rest >= 0x80) {
      this.byte((rest & 0x7f) | 0x80);
      rest >>>= 7;
    }
    this.byte(rest);
  }

  data(field: number, value: Uint8Array): void {
    this.byte((field << 3) | 2);
    this.byte(value.length);
    for (let i = 0; i < value.length; i += 1) this.byte(value[i] as number);
  }

  /** Begins a message inside this one; end() with what this returned. */
  begin(field: number): number {
    this.byte((field << 3) | 2);
    this.byte(0);
    return this.length;
  }

  end(start: number): void {
    this.bytes[start - 1] = this.length - start;
  }
}

/** The varint field with this number at the top of a message, 0 when it is not there. */
function numberIn(bytes: Uint8Array, start: number, end: number, wanted: number): number {
  let at = start;
  while (at < end) {
    const tag = bytes[at] as number;
    at += 1;
    let value = 0;
    let scale = 1;
    for (;;) {
      const byte = bytes[at] as number;
      at += 1;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) break;
      scale *= 0x80;
    }
    if (tag >> 3 === wanted) return value;
    if ((tag & 7) === 2) at += value;
  }
  return 0;
}

const SUCCEEDED = 2;
const DELETED = 2;
const LEASE_ID = 2;

/** The flags of the member whose peer URL is `peers[at]`. */
export function memberFlags(
  at: number,
  directory: string,
  clientUrl: string,
  peers: readonly string[],
): string[] {
  const cluster = peers.map((peer, each) => `m${each}=${peer}`).join(',');
  const words = ['--name', `m${at}`, '--data-dir', directory];
  words.push('--listen-client-urls', clientUrl, '--advertise-client-urls', clientUrl);
  words.push('--listen-peer-urls', String(peers[at]));
  words.push('--initial-advertise-peer-urls', String(peers[at]));
  words.push('--initial-cluster', cluster, '--initial-cluster-state', 'new');
  words.push('--logger', 'zap', '--log-level', 'error');
  return words;
}

export class Etcd implements Peer {
  readonly name = 'etcd';
  readonly durability = 'fsync of the log on a majority; consensus; revisions can be tokens';
  readonly settings = 'five members, defaults';
  private members: Members | null = null;
  private clients: number[] = [];
  private lanes: GrpcLane[] = [];
  private leased: ((id: number) => void) | null = null;
  private txn: Uint8Array = new Uint8Array(0);
  private put: Uint8Array = new Uint8Array(0);
  private isPut = false;
  private deleteRange: Uint8Array = new Uint8Array(0);
  private readonly leases: number[] = [];
  private readonly message = new Message();
  private readonly loop = new PeerLoop((virtualClient) => this.send(virtualClient));

  get endpoints(): string[] {
    return this.clients.map((port) => `${LOOPBACK}:${port}`);
  }

  version(): string | null {
    const line = firstLine(ETCD_PROGRAM, '--version');
    return line === null ? null : line.replace(' Version:', '');
  }

  async start(count = MEMBERS): Promise<void> {
    this.members = new Members();
    const ports = await freePorts(2 * count);
    this.clients = ports.slice(0, count);
    const url = (port: number): string => `http://${LOOPBACK}:${port}`;
    const peers = ports.slice(count).map(url);
    for (const [at, port] of this.clients.entries()) {
      const words = memberFlags(at, this.members.directoryOf(at), url(port), peers);
      this.members.spawn(at, ETCD_PROGRAM, words);
    }
    const leader = await this.leader();
    const onCall = this.onCall.bind(this);
    for (let i = 0; i < CONNECTIONS; i += 1) {
      this.lanes.push(await GrpcLane.open(leader, onCall));
    }
    const first = this.lanes[0] as GrpcLane;
    this.txn = first.block('/etcdserverpb.KV/Txn');
    this.put = first.block('/etcdserverpb.KV/Put');
    this.deleteRange = first.block('/etcdserverpb.KV/DeleteRange');
    for (const lane of this.lanes) this.leases.push(await this.grantLease(lane));
  }

  drive(inflight: number, meter: Meter, isPut = false): void {
    this.isPut = isPut;
    this.loop.start(inflight, meter);
  }

  stopDriving(): Promise<void> {
    return this.loop.stop();
  }

  async runOwnLoader(seconds: number): Promise<OwnLoader> {
    const note = 'etcdctl check perf --load xl (1,000 clients, at most 15,000 puts/s)';
    if (seconds < OWN_LOADER_S) {
      const why = `SKIPPED: etcdctl check perf takes ${OWN_LOADER_S} s, wanted --duration at least`;
      return { perSecond: null, note: `${why} 10` };
    }
    if (firstLine('etcdctl', 'version') === null) {
      return { perSecond: null, note: 'SKIPPED: etcdctl is not installed' };
    }
    const words = ['--endpoints', this.endpoints.join(','), 'check', 'perf', '--load', 'xl'];
    const child = spawn('etcdctl', words, { env: { ...process.env, ETCDCTL_API: '3' } });
    let text = '';
    child.stdout.on('data', (chunk: Buffer) => {
      text += chunk.toString('utf8');
    });
    child.stderr.resume();
    await new Promise((resolve) => child.once('close', resolve));
    const found = /[Tt]hroughput (?:is|too low:) (\d+) writes\/s/.exec(text);
    return { perSecond: found === null ? null : Number(found[1]), note };
  }

  async stop(): Promise<void> {
    for (const lane of this.lanes) lane.close();
    await this.members?.end();
  }

  /** Client port of the member that leads, once there is one. */
  async leader(): Promise<number> {
    const untilMs = performance.now() + START_MS_MAX;
    for (;;) {
      const metrics = await Promise.all(this.endpoints.map(metricsOf));
      const leader = this.clients[metrics.findIndex((text) => IS_LEADER.test(text))];
      if (leader !== undefined && metrics.every((text) => HAS_LEADER.test(text))) return leader;
      if (performance.now() > untilMs) {
        throw new Error(`etcd has no leader: ${this.members?.tail(0)}`);
      }
      await new Promise((resolve) => setTimeout(resolve, 200));
    }
  }

  private grantLease(lane: GrpcLane): Promise<number> {
    const { message } = this;
    message.clear();
    message.number(1, LEASE_TTL_S);
    message.number(2, 1 + this.leases.length);
    const granted = new Promise<number>((resolve) => {
      this.leased = resolve;
    });
    const block = lane.block('/etcdserverpb.Lease/LeaseGrant');
    lane.call(block, message.bytes, message.length, LEASE_TAG);
    return granted;
  }

  private send(virtualClient: PeerVirtualClient): void {
    const { message } = this;
    const at = virtualClient.index % CONNECTIONS;
    const lane = this.lanes[at] as GrpcLane;
    message.clear();
    if (this.isPut) {
      message.data(1, virtualClient.name);
      message.bytes[KEY_OFFSET] = PUT_KEY_INITIAL;
      message.data(2, VALUE);
      lane.call(this.put, message.bytes, message.length, virtualClient.index);
      return;
    }
    if (virtualClient.isHolding) {
      message.data(1, virtualClient.name);
      lane.call(this.deleteRange, message.bytes, message.length, virtualClient.index);
      return;
    }
    // If create_revision (target 1) of the key is 0 …
    const compare = message.begin(1);
    message.number(2, 1);
    message.data(3, virtualClient.name);
    message.number(5, 0);
    message.end(compare);
    // … then put it.
    const success = message.begin(2);
    const put = message.begin(2);
    message.data(1, virtualClient.name);
    message.data(2, VALUE);
    message.number(3, this.leases[at] as number);
    message.end(put);
    message.end(success);
    lane.call(this.txn, message.bytes, message.length, virtualClient.index);
  }

  private onCall(tag: number, bytes: Uint8Array, start: number, end: number): void {
    if (tag === LEASE_TAG) {
      this.leased?.(start < 0 ? 0 : numberIn(bytes, start, end, LEASE_ID));
      return;
    }
    const virtualClient = this.loop.virtualClient(tag);
    if (virtualClient === undefined) return;
    const wanted = virtualClient.isHolding ? DELETED : SUCCEEDED;
    const isGood = start >= 0 && (this.isPut || numberIn(bytes, start, end, wanted) === 1);
    this.loop.onAnswer(virtualClient, isGood);
  }
}

const IS_LEADER = /^etcd_server_is_leader 1$/m;
const HAS_LEADER = /^etcd_server_has_leader 1$/m;
const METRICS_MS_MAX = 2_000;

/** A member's metrics, or '' while it does not answer. */
async function metricsOf(endpoint: string): Promise<string> {
  const signal = AbortSignal.timeout(METRICS_MS_MAX);
  try {
    return await (await fetch(`http://${endpoint}/metrics`, { signal })).text();
  } catch {
    return '';
  }
}
