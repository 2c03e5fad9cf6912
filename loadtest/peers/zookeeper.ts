/**
 * Five ZooKeeper servers as a lock service, with one session per connection. An acquire creates an
 * ephemeral node and a release deletes it; the recipe with sequential nodes would cost more
 * operations.
 */
import { existsSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { freePorts } from '../../src/ops/local-cluster/free-ports.js';
import type { OutBuffer } from '../../src/wire/msgpack/out-buffer.js';
import type { Meter } from '../meters/meter.js';
import { firstLine, LOOPBACK, MEMBERS, Members, type OwnLoader, type Peer } from './peer.js';
import { Pipe } from './pipe.js';
import { PeerLoop, type PeerVirtualClient } from './virtual-clients.js';

const JAR = '/usr/share/java/zookeeper.jar';
const MAIN = 'org.apache.zookeeper.server.quorum.QuorumPeerMain';
const CONNECTIONS_MAX = 64;
const SESSION_MS = 40_000;
const PING_MS = 5_000;
const START_MS_MAX = 90_000;
const HEAP = '-Xmx512m';
const Operation = { Create: 1, Delete: 2, Ping: 11 };
const PING_XID = -2;
const EPHEMERAL = 1;
const PERMISSIONS_ALL = 31;
const ANY_VERSION = -1;
/** Before every name: nodes of the tree begin with a slash and lie flat here. */
const SLASH = 47;

function frameBytesAt(bytes: Uint8Array, start: number, end: number): number {
  if (end - start < 4) return 0;
  return 4 + new DataView(bytes.buffer, bytes.byteOffset + start, 4).getInt32(0);
}

function putInt(out: OutBuffer, value: number): void {
  out.reserve(4);
  out.view.setInt32(out.length, value);
  out.length += 4;
}

function putBytes(out: OutBuffer, value: Uint8Array): void {
  putInt(out, value.length);
  out.reserve(value.length);
  out.bytes.set(value, out.length);
  out.length += value.length;
}

/** `lock/17` as `/lock-17`: no node has to exist above it. */
function putPath(out: OutBuffer, name: Uint8Array): void {
  putInt(out, name.length + 1);
  out.reserve(name.length + 1);
  const { bytes } = out;
  let at = out.length;
  bytes[at] = SLASH;
  for (let i = 0; i < name.length; i += 1) {
    at += 1;
    bytes[at] = name[i] === SLASH ? 45 : (name[i] as number);
  }
  out.length = at + 1;
}

const WORLD = Buffer.from('world');
const ANYONE = Buffer.from('anyone');
const DATA = Buffer.from('holder');

/** One session: the requests that are out are answered in their order. */
class ZooLane {
  private pipe: Pipe | null = null;
  private isHandshakeDone = false;
  private onHandshakeDone: (isGood: boolean) => void = () => undefined;

  private constructor(private readonly onReply: (xid: number, error: number) => void) {}

  /** Null when the server has no quorum yet and hangs up. */
  static async open(
    port: number,
    onReply: (xid: number, error: number) => void,
  ): Promise<ZooLane | null> {
    const lane = new ZooLane(onReply);
    const hasHandshake = new Promise<boolean>((resolve) => {
      lane.onHandshakeDone = resolve;
    });
    const pipe = await Pipe.open(port, frameBytesAt, (bytes, start, end) =>
      lane.onFrame(bytes, start, end),
    );
    lane.pipe = pipe;
    lane.shakeHands();
    const poll = setInterval(() => {
      if (pipe.isClosed) lane.onHandshakeDone(false);
    }, 20);
    const isGood = await hasHandshake;
    clearInterval(poll);
    if (!isGood) pipe.close();
    return isGood ? lane : null;
  }

  create(xid: number, name: Uint8Array): void {
    const out = this.begin(xid, Operation.Create);
    const start = out.length;
    putPath(out, name);
    putBytes(out, DATA);
    putInt(out, 1); // one entry of the access list
    putInt(out, PERMISSIONS_ALL);
    putBytes(out, WORLD);
    putBytes(out, ANYONE);
    putInt(out, EPHEMERAL);
    this.end(start);
  }

  delete(xid: number, name: Uint8Array): void {
    const out = this.begin(xid, Operation.Delete);
    const start = out.length;
    putPath(out, name);
    putInt(out, ANY_VERSION);
    this.end(start);
  }

  ping(): void {
    const out = this.begin(PING_XID, Operation.Ping);
    this.end(out.length);
  }

  close(): void {
    this.pipe?.close();
  }

  private begin(xid: number, operation: number): OutBuffer {
    const { out } = this.pipe as Pipe;
    putInt(out, 0); // length, patched
    putInt(out, xid);
    putInt(out, operation);
    return out;
  }

  /** @param start of what follows xid and operation */
  private end(start: number): void {
    const pipe = this.pipe as Pipe;
    const { out } = pipe;
    out.view.setInt32(start - 12, out.length - start + 8);
    pipe.touch();
  }

  private shakeHands(): void {
    const pipe = this.pipe as Pipe;
    const { out } = pipe;
    putInt(out, 44);
    putInt(out, 0); // protocol version
    putInt(out, 0); // last zxid seen, high and low
    putInt(out, 0);
    putInt(out, SESSION_MS);
    putInt(out, 0); // session id, high and low
    putInt(out, 0);
    putBytes(out, new Uint8Array(16)); // password
    pipe.touch();
  }

  private onFrame(bytes: Uint8Array, start: number, end: number): void {
    const view = new DataView(bytes.buffer, bytes.byteOffset + start, end - start);
    if (!this.isHandshakeDone) {
      this.isHandshakeDone = true;
      this.onHandshakeDone(view.getInt32(8) > 0); // the time-out granted
      return;
    }
    const xid = view.getInt32(4);
    if (xid >= 0) this.onReply(xid, view.getInt32(16));
  }
}

export class ZooKeeper implements Peer {
  readonly name = 'ZooKeeper';
  readonly durability = 'fsync of the log on a majority; consensus; zxids can be tokens';
  readonly settings = `five servers, defaults, Java heap ${HEAP}`;
  private members: Members | null = null;
  private lanes: ZooLane[] = [];
  private timer: NodeJS.Timeout | null = null;
  private clients: number[] = [];
  private readonly loop = new PeerLoop((virtualClient) => this.send(virtualClient));

  get endpoints(): string[] {
    return this.clients.map((port) => `${LOOPBACK}:${port}`);
  }

  version(): string | null {
    if (!existsSync(JAR)) return null;
    const java = firstLine('java', '--version');
    const found = firstLine('dpkg-query', '--show', 'zookeeper');
    return java === null ? null : `${found?.split('\t')[1] ?? 'unknown'}, ${java}`;
  }

  async start(count = MEMBERS): Promise<void> {
    this.members = new Members();
    const ports = await freePorts(3 * count);
    this.clients = ports.slice(0, count);
    const servers = this.clients.map((_, at) => {
      return `server.${at + 1}=${LOOPBACK}:${ports[count + at]}:${ports[2 * count + at]}`;
    });
    for (const [at, port] of this.clients.entries()) {
      const directory = this.members.directoryOf(at);
      const lines = ['tickTime=2000', 'initLimit=10', 'syncLimit=5', 'maxClientCnxns=0'];
      lines.push(`dataDir=${directory}`, `clientPort=${port}`, `clientPortAddress=${LOOPBACK}`);
      // A standalone server may never answer a connection that it accepts while it starts.
      lines.push('standaloneEnabled=false', 'admin.enableServer=false', ...servers);
      writeFileSync(path.join(directory, 'zoo.cfg'), `${lines.join('\n')}\n`);
      writeFileSync(path.join(directory, 'myid'), `${at + 1}\n`);
      const words = [HEAP, '-cp', JAR, MAIN, path.join(directory, 'zoo.cfg')];
      this.members.spawn(at, 'java', words);
    }
    await this.connect();
    this.timer = setInterval(() => {
      for (const lane of this.lanes) lane.ping();
    }, PING_MS);
  }

  /** Asks each server for its role. */
  async leader(): Promise<string> {
    for (const port of this.clients) {
      const socket = connect(port, LOOPBACK);
      socket.write('srvr');
      if ((await text(socket)).includes('Mode: leader')) return `${LOOPBACK}:${port}`;
    }
    throw new Error('no server of ZooKeeper says that it leads');
  }

  drive(inflight: number, meter: Meter): void {
    this.loop.start(inflight, meter);
  }

  stopDriving(): Promise<void> {
    return this.loop.stop();
  }

  runOwnLoader(): Promise<OwnLoader> {
    const note = 'none: the packages have no loader for it';
    return Promise.resolve({ perSecond: null, note });
  }

  async stop(): Promise<void> {
    if (this.timer !== null) clearInterval(this.timer);
    for (const lane of this.lanes) lane.close();
    await this.members?.end();
  }

  /** Sessions over all servers in turn, as its own clients spread them. */
  private async connect(): Promise<void> {
    const untilMs = performance.now() + START_MS_MAX;
    const onReply = this.onReply.bind(this);
    while (this.lanes.length < CONNECTIONS_MAX) {
      const port = this.clients[this.lanes.length % this.clients.length] as number;
      const lane = await ZooLane.open(port, onReply);
      if (lane !== null) this.lanes.push(lane);
      else if (performance.now() > untilMs) {
        throw new Error(`ZooKeeper has no quorum: ${this.members?.tail(0)}`);
      } else {
        await new Promise((resolve) => setTimeout(resolve, 200));
      }
    }
  }

  private send(virtualClient: PeerVirtualClient): void {
    const lane = this.lanes[virtualClient.index % this.lanes.length] as ZooLane;
    if (virtualClient.isHolding) lane.delete(virtualClient.index, virtualClient.name);
    else lane.create(virtualClient.index, virtualClient.name);
  }

  private onReply(xid: number, error: number): void {
    const virtualClient = this.loop.virtualClient(xid);
    if (virtualClient !== undefined) this.loop.onAnswer(virtualClient, error === 0);
  }
}
