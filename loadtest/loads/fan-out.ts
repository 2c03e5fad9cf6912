/**
 * Many watchers, spread over all nodes, receive a steady stream of events. Lag runs from sending an
 * operation to its event reaching a watcher, so it includes the commit. An unexpected event or a
 * COMPACTED watch is an error.
 */

import { NESTING_DEPTH_MAX } from '../../src/limits.js';
import { CommandKind } from '../../src/schema/commands.js';
import { ErrorCode, OutcomeCode } from '../../src/schema/errors.js';
import { EventKind } from '../../src/schema/events.js';
import type { Endpoint } from '../../src/wire/client/transport.js';
import { skipAt } from '../../src/wire/msgpack/reader.js';
import { unpackValue } from '../../src/wire/msgpack/values.js';
import { Latency } from '../meters/latency.js';
import { Meter } from '../meters/meter.js';
import { HELLO, RawConnection } from '../wire/raw-connection.js';
import type { ReplyReader } from '../wire/reply-reader.js';
import { Fleet, type FleetHandler, type Leader, type VirtualClient } from './fleet.js';
import { type Load, REQUEST_DEADLINE_MS } from './load.js';

const PREFIXES = 100;
const TICK_MS = 1;
const MS_PER_S = 1_000;
const FIRST_WATCH = 2;
const WATCH_DEADLINE_MS = 60_000;
/** Revisions whose sending time is remembered; a power of two. */
const SENT_KEPT = 1 << 18;
const SETTLE_MS_MAX = 30_000;
const LOOK_MS = 20;
const VIRTUAL_CLIENTS = 4_096;

export interface FanOutOptions {
  readonly leader: Leader;
  /** Nodes that serve the watchers. */
  readonly nodes: readonly Endpoint[];
  /** For 'websocket', `nodes` are HTTP ports. */
  readonly transport: 'tcp' | 'websocket';
  readonly connections: number;
  readonly watchers: number;
  /** Operations, and so events, a second. */
  readonly rate: number;
  readonly sessionTtlMs: number;
}

/** One watch: its prefix, its position and the events it received. */
class Watched {
  lastRevision = 0;
  told = 0;
  isBegun = false;

  constructor(readonly prefix: number) {}
}

/** A connection that carries a share of the watches. */
class WatchLane {
  readonly watches: Watched[] = [];
  private readonly connection: RawConnection;

  constructor(
    endpoint: Endpoint,
    transport: FanOutOptions['transport'],
    private readonly load: FanOut,
  ) {
    this.connection = new RawConnection(
      endpoint.host,
      endpoint.port,
      {
        onReply: (reader, bytes) => this.onReply(reader, bytes),
        onClose: () => load.onLost(),
      },
      transport,
    );
  }

  get bytes(): number {
    return this.connection.bytesReceived;
  }

  watch(prefix: number): void {
    const correlation = FIRST_WATCH + this.watches.length;
    this.watches.push(new Watched(prefix));
    this.connection.begin();
    const operation = [CommandKind.Watch, null, prefixOf(prefix)];
    this.connection.send(correlation, WATCH_DEADLINE_MS, operation);
    this.connection.end();
  }

  close(): void {
    this.connection.close();
  }

  private onReply(reader: ReplyReader, bytes: Uint8Array): void {
    if (reader.correlation === HELLO || reader.correlation === 0) return;
    const watch = this.watches[reader.correlation - FIRST_WATCH];
    if (watch === undefined || reader.code !== ErrorCode.Watching) {
      this.load.meter.onWrong(`a watch was answered ${reader.code}`);
      return;
    }
    watch.isBegun = true;
    this.load.onPart(watch, reader, bytes);
  }
}

function prefixOf(prefix: number): string {
  return `fan/${prefix}/`;
}

/** The event rows of a part: its first field. */
function rowsIn(reader: ReplyReader, bytes: Uint8Array): readonly (readonly unknown[])[] {
  const { fieldsStart, fieldsEnd } = reader;
  const end = skipAt(bytes, fieldsStart, fieldsEnd, NESTING_DEPTH_MAX);
  return unpackValue(bytes, fieldsStart, end) as readonly (readonly unknown[])[];
}

/** Send times, indexed by an increasing number. */
class SentTimes {
  private readonly numbers = new Float64Array(SENT_KEPT);
  private readonly times = new Float64Array(SENT_KEPT);

  note(number: number, ms: number): void {
    const slot = number & (SENT_KEPT - 1);
    this.numbers[slot] = number;
    this.times[slot] = ms;
  }

  /** Returns `otherwise` if the time was never recorded or has been overwritten. */
  at(number: number, otherwise: number): number {
    const slot = number & (SENT_KEPT - 1);
    return this.numbers[slot] === number ? (this.times[slot] as number) : otherwise;
  }
}

export class FanOut implements Load, FleetHandler {
  readonly meter = new Meter();
  readonly lag = new Latency();
  /** Events delivered to watchers while the load ran. */
  deliveries = 0;
  private readonly lanes: WatchLane[] = [];
  private readonly fleet: Fleet;
  private readonly names: readonly Uint8Array[];
  private readonly idle: VirtualClient[] = [];
  /** Acquires by the revision of their grant, releases by the token that they end. */
  private readonly acquires = new SentTimes();
  private readonly releases = new SentTimes();
  /** Events produced per prefix, according to the replies. */
  private readonly made = new Float64Array(PREFIXES);
  private timer: NodeJS.Timeout | null = null;
  private startedMs = 0;
  private due = 0;
  private isClosing = false;

  constructor(private readonly options: FanOutOptions) {
    const { leader, sessionTtlMs } = options;
    const shape = {
      leader,
      connections: 8,
      virtualClients: VIRTUAL_CLIENTS,
      sessions: VIRTUAL_CLIENTS,
      sessionTtlMs,
    };
    const fleet = { ...shape, deadlineMs: REQUEST_DEADLINE_MS };
    this.fleet = new Fleet(fleet, this.meter, this);
    this.names = Array.from({ length: VIRTUAL_CLIENTS }, (_, at) =>
      Buffer.from(`${prefixOf(at % PREFIXES)}${at}`),
    );
  }

  get bytes(): number {
    return this.lanes.reduce((sum, lane) => sum + lane.bytes, this.fleet.bytes);
  }

  get watches(): Watched[] {
    return this.lanes.flatMap((lane) => lane.watches);
  }

  async open(): Promise<void> {
    const { nodes, transport, connections, watchers } = this.options;
    for (let at = 0; at < connections; at += 1) {
      this.lanes.push(new WatchLane(nodes[at % nodes.length] as Endpoint, transport, this));
    }
    for (let at = 0; at < watchers; at += 1) {
      const lane = this.lanes[at % connections] as WatchLane;
      lane.watch(Math.floor((at * PREFIXES) / watchers));
    }
    await this.until(() => this.watches.every((watch) => watch.isBegun));
    await this.fleet.open();
    this.idle.push(...this.fleet.virtualClients);
  }

  start(): void {
    this.startedMs = performance.now();
    this.timer = setInterval(() => this.tick(), TICK_MS);
  }

  async stop(): Promise<void> {
    if (this.timer !== null) clearInterval(this.timer);
    await this.fleet.drain(2 * REQUEST_DEADLINE_MS);
    await this.until(() => this.missing === 0).catch(() => undefined);
  }

  async close(): Promise<void> {
    this.isClosing = true;
    for (const lane of this.lanes) lane.close();
    await this.fleet.close();
  }

  /** Deliveries that are still outstanding. */
  get missing(): number {
    let missing = 0;
    for (const { prefix, told } of this.watches) missing += (this.made[prefix] as number) - told;
    return missing;
  }

  onLost(): void {
    if (!this.isClosing) this.meter.onWrong('a watching connection was lost');
  }

  onPart(watch: Watched, reader: ReplyReader, bytes: Uint8Array): void {
    const rows = rowsIn(reader, bytes);
    const nowMs = performance.now();
    for (const row of rows) {
      const [revision, kind, name] = row as readonly [number, number, string];
      const isNext = revision > watch.lastRevision && name.startsWith(prefixOf(watch.prefix));
      if (!isNext) this.meter.onWrong(`a watch was told ${JSON.stringify(row)}`);
      watch.lastRevision = revision;
      if (kind !== EventKind.Granted && kind !== EventKind.Ended) continue;
      watch.told += 1;
      if (!this.meter.isRecording) continue;
      this.deliveries += 1;
      this.lag.record(nowMs - this.sentAt(row));
    }
  }

  onAnswer(virtualClient: VirtualClient, kind: number, code: number): void {
    this.idle.push(virtualClient);
    if (code !== OutcomeCode.Ok) return;
    const prefix = virtualClient.index % PREFIXES;
    this.made[prefix] = (this.made[prefix] as number) + 1;
    if (kind === CommandKind.Acquire)
      this.acquires.note(virtualClient.token, virtualClient.beganMs);
  }

  onQueued(): void {
    this.meter.onWrong('an uncontended acquire was queued');
  }

  /** A grant's event may arrive before its reply, while the acquire is still in flight. */
  private sentAt(row: readonly unknown[]): number {
    const [revision, kind, name, token] = row as readonly [number, number, string, number];
    const virtualClient = this.fleet.virtualClients[
      Number(name.slice(name.lastIndexOf('/') + 1))
    ] as VirtualClient;
    const times = kind === EventKind.Granted ? this.acquires : this.releases;
    return times.at(kind === EventKind.Granted ? revision : token, virtualClient.beganMs);
  }

  private tick(): void {
    const nowMs = performance.now();
    const wanted = Math.floor(((nowMs - this.startedMs) / MS_PER_S) * this.options.rate);
    for (; this.due < wanted; this.due += 1) {
      const virtualClient = this.idle.shift();
      if (virtualClient === undefined) return;
      if (virtualClient.isHolding) {
        this.releases.note(virtualClient.token, nowMs);
        virtualClient.lane.release(virtualClient, nowMs);
        continue;
      }
      virtualClient.lane.acquire(
        virtualClient,
        this.names[virtualClient.index] as Uint8Array,
        nowMs,
      );
    }
  }

  private async until(holds: () => boolean): Promise<void> {
    const untilMs = performance.now() + SETTLE_MS_MAX;
    while (!holds()) {
      if (performance.now() > untilMs) throw new Error('watch-fanout: the watches did not settle');
      await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
    }
  }
}
