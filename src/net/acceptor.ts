/**
 * Admits the connections of one port: bounds their number, gives them to I/O threads, awaits
 * their TLS handshakes, and passes each on with its origin.
 *
 * A connection is unproven until its protocol calls `prove`. When the port is full an unproven one
 * makes room, so callers without credentials cannot crowd out those that have some.
 */

import type { Socket } from 'node:net';
import { assert } from '../collections/assert.js';
import type { ByteSocket } from './byte-socket.js';
import { closeSoon } from './close-queue.js';
import { isLoopback } from './dial.js';
import { LateFarewells } from './late-farewells.js';
import { CLOSE_LINGER_MS, CLOSING_SOCKETS_MAX, TLS_HANDSHAKE_MS_MAX } from './limits.js';
import type { DropReason, OpenPort, PortName, PortPolicy } from './port-policy.js';
import { addressOf, originOf, type SocketOrigin, setOrigin } from './socket-origin.js';
import type { IoThreads } from './threads/io-threads.js';
import { acceptedOrigin, trustedOrigin } from './tls/caller-certificate.js';
import { TlsHandshakes } from './tls/tls-handshakes.js';

/** On a full port, an address with this many unproven connections loses its own oldest one. */
const UNPROVEN_OWN_MIN = 8;
/** A connection that is no longer allowed has this long to receive the replies under way. */
const DISMISS_MS = 250;
/** A whole fleet may share one certificate, and closing it at once would hold up consensus. */
const EXPIRIES_PER_TURN = 128;
const NEVER = Number.POSITIVE_INFINITY;

/** The refusals that a caller is told about. */
export type ToldDropReason = Extract<DropReason, 'full' | 'address_limit' | 'plain_text'>;

export interface AcceptorOptions {
  readonly port: PortName;
  readonly policy: PortPolicy;
  /** The bound of the peer port, and of a port whose policy has no `places`. */
  readonly connectionsMax: number;
  /** Default TLS_HANDSHAKE_MS_MAX. */
  readonly handshakeMs?: number;
  /** True if the protocol gets plain text even while TLS is required, and refuses it itself. */
  readonly screensPlainText?: boolean;
  /** Without threads, every socket that is served is a net.Socket. */
  readonly threads?: IoThreads | null;
  serve(socket: ByteSocket): void;
  /** The last bytes for a refused caller, in the port's protocol. */
  farewell(refusal: ToldDropReason, head?: string): Uint8Array | string;
  /** True if the farewell of a connection beyond a bound needs the head of its HTTP request. */
  readonly readsHead?: boolean;
  /** True if a token identifies this connection for good, so that its certificate may expire. */
  hasToken?(socket: ByteSocket): boolean;
  /** A served connection will be closed shortly, because TLS has become required. */
  onPlainTextEnded?(socket: ByteSocket): void;
}

/** The connections of one source address. */
interface Source {
  readonly address: string;
  count: number;
  readonly unproven: Set<Accepted>;
}

interface Accepted {
  /** The TCP socket, and later the TLS socket or the socket on an I/O thread. */
  socket: ByteSocket;
  readonly source: Source;
  isServed: boolean;
  timer: NodeJS.Timeout | undefined;
}

function first<Item>(items: ReadonlySet<Item>): Item | undefined {
  return items.values().next().value;
}

export class Acceptor implements OpenPort {
  private readonly accepted = new Map<ByteSocket, Accepted>();
  /** Oldest first. */
  private readonly unproven = new Set<Accepted>();
  private readonly sources = new Map<string, Source>();
  private readonly handshakes: TlsHandshakes;
  private readonly farewells: LateFarewells;
  /** No client certificate of an open connection expires before this wall-clock time. */
  private nextExpiryMs = NEVER;

  constructor(private readonly options: AcceptorOptions) {
    const { policy, port } = options;
    this.handshakes = new TlsHandshakes(() => policy.certificate?.pem, {
      onPlainText: (raw) => this.onPlainText(raw),
      onSecure: (raw, socket, origin) => this.onSecure(raw, socket, origin),
      onCrowded: (oldest) => this.drop(oldest, 'evicted'),
      onFailed: (refusal, address, code) => policy.onRefused(port, refusal, address, code),
    });
    this.farewells = new LateFarewells(policy.places?.spare);
    if (port !== 'peer') policy.places?.join(port, this);
    policy.addPort(this);
  }

  get openCount(): number {
    return this.accepted.size;
  }

  get provenCount(): number {
    return this.accepted.size - this.unproven.size;
  }

  /** How many connections may be proven now, apart from the reserves. */
  get provenMax(): number {
    const { port, policy, connectionsMax } = this.options;
    return (port === 'peer' ? undefined : policy.places?.provenMax(port)) ?? connectionsMax;
  }

  private get openMax(): number {
    const { port, policy, connectionsMax } = this.options;
    return (port === 'peer' ? undefined : policy.places?.openMax(port)) ?? connectionsMax;
  }

  /** True if the connection is proven or may become so, with `reserve` places beyond the bound. */
  hasPlaceFor(socket: ByteSocket, reserve = 0): boolean {
    if (this.provenCount < this.provenMax + reserve) return true;
    const entry = this.accepted.get(socket);
    return entry !== undefined && !this.unproven.has(entry);
  }

  get plainTextCount(): number {
    let count = 0;
    for (const { socket, isServed } of this.accepted.values()) {
      if (isServed && !originOf(socket).isTls) count += 1;
    }
    return count;
  }

  /** See `PortPolicy.onSocketWork`. */
  readonly onWork = (): void => this.options.policy.onSocketWork?.();

  /** Takes a socket that the listener has just accepted. */
  accept(socket: Socket): void {
    this.onWork();
    // 'close' follows every error.
    socket.on('error', () => undefined);
    const { port, policy, threads, handshakeMs = TLS_HANDSHAKE_MS_MAX } = this.options;
    const source = this.admit(socket, port !== 'peer');
    if (source === null) return;
    const moved = threads?.take(socket, port) ?? null;
    const entry = this.track(moved ?? socket, source);
    if (policy.certificate === null) {
      this.onPlainText(entry.socket);
      return;
    }
    entry.timer = setTimeout(() => this.drop(entry.socket, 'timeout'), handshakeMs);
    this.handshakes.onAccepted();
    if (moved === null) this.handshakes.add(socket);
    moved?.on('plainText', () => this.onPlainText(moved));
    moved?.on('secure', (origin) => this.onSecure(moved, moved, origin));
  }

  /** Serves a connection that the peer port has released. A relay has its caller's bounds. */
  adopt(socket: Socket): void {
    const isRelayed = originOf(socket).isRelayed === true;
    const source = this.admit(socket, isRelayed);
    if (source === null) return;
    const entry = this.track(socket, source);
    if (!isRelayed) this.serve(entry);
    else if (originOf(socket).isTls) this.onSecure(socket, socket, originOf(socket));
    else this.onPlainText(socket);
  }

  /** Stops tracking a connection. */
  release(socket: ByteSocket): void {
    this.onWork();
    const entry = this.accepted.get(socket);
    if (entry === undefined) return;
    const { source } = entry;
    this.prove(socket);
    this.accepted.delete(socket);
    clearTimeout(entry.timer);
    assert(source.count > source.unproven.size, 'acceptor: a source counts all its connections');
    source.count -= 1;
    if (source.count === 0) this.sources.delete(source.address);
  }

  /** The caller has shown that it may use the port, so its connection keeps its place. */
  prove(socket: ByteSocket): void {
    const entry = this.accepted.get(socket);
    if (entry !== undefined && this.unproven.delete(entry)) entry.source.unproven.delete(entry);
  }

  evict(): void {
    const victim = first(this.unproven);
    if (victim !== undefined) this.drop(victim.socket, 'evicted');
  }

  /** Closes a connection at once, and counts it as refused. */
  drop(socket: ByteSocket, refusal: DropReason): void {
    this.count(socket, refusal);
    this.release(socket);
    socket.destroy();
  }

  /** Counts and logs a refusal that the protocol carries out itself. */
  count(socket: ByteSocket, refusal: DropReason, detail?: string): void {
    const address = this.accepted.get(socket)?.source.address ?? addressOf(socket);
    this.options.policy.onRefused(this.options.port, refusal, address, detail);
  }

  review(): void {
    const { policy, port } = this.options;
    for (const entry of this.accepted.values()) {
      if (!entry.isServed || entry.timer !== undefined) continue;
      const { socket } = entry;
      const origin = originOf(socket);
      const { isTls, isMember, nodeId } = origin.follower ?? origin;
      const isPlainRefused = !origin.isTls && policy.isTlsRequired;
      // The peer port tells a removed member about its removal, and then closes by itself.
      const isRemoved = isMember && isTls && port !== 'peer' && !policy.isMember(nodeId);
      if (!isPlainRefused && !isRemoved) continue;
      const refusal = isRemoved ? 'certificate' : 'plain_text';
      this.count(socket, refusal, isRemoved ? `node ${nodeId} is no longer a member` : undefined);
      entry.timer = setTimeout(() => socket.destroy(), DISMISS_MS);
      if (isPlainRefused) this.options.onPlainTextEnded?.(socket);
    }
  }

  /** The caller gets no refusal, because it may have a renewed certificate to connect with. */
  closeExpired(unixMs: number): void {
    if (unixMs < this.nextExpiryMs) return;
    let [closed, nextExpiryMs] = [0, NEVER];
    for (const { socket, isServed } of this.accepted.values()) {
      const expiryMs = (isServed ? originOf(socket).expiryMs : undefined) ?? NEVER;
      if (expiryMs > unixMs) nextExpiryMs = Math.min(nextExpiryMs, expiryMs);
      else if (this.options.hasToken?.(socket) === true) continue;
      else if (closed++ < EXPIRIES_PER_TURN) this.drop(socket, 'certificate_expired');
      else {
        setImmediate(() => this.closeExpired(unixMs));
        return;
      }
    }
    this.nextExpiryMs = nextExpiryMs;
  }

  closeDistrusted(): void {
    let closed = 0;
    for (const { socket, isServed } of this.accepted.values()) {
      if (!isServed || !this.isDistrusted(socket)) continue;
      if (closed++ === EXPIRIES_PER_TURN) {
        setImmediate(() => this.closeDistrusted());
        return;
      }
      this.drop(socket, 'certificate_revoked');
    }
  }

  /** Closes the relays of a follower that has stopped answering, which cannot close them itself. */
  closeRelaysOf(nodeId: number): void {
    const isOurs = (socket: ByteSocket): boolean => originOf(socket).followerId === nodeId;
    for (const socket of [...this.accepted.keys()].filter(isOurs))
      closeSoon(() => socket.destroy());
  }

  private isDistrusted(socket: ByteSocket): boolean {
    const trust = this.options.policy.certificate?.trust;
    const origin = originOf(socket);
    if (origin.follower && trustedOrigin(origin.follower, trust) !== origin.follower) return true;
    if (trustedOrigin(origin, trust) === origin) return false;
    return origin.nodeId !== 0 || this.options.hasToken?.(socket) !== true;
  }

  /** Closes the connections that were not passed on. */
  close(): void {
    for (const { socket, isServed } of this.accepted.values()) if (!isServed) socket.destroy();
    this.farewells.close();
  }

  /** Null after it has refused the connection. */
  private admit(socket: Socket, isAddressBounded: boolean): Source | null {
    const { port, policy, threads } = this.options;
    const { openMax } = this;
    const address = addressOf(socket);
    const known = this.sources.get(address);
    if (isAddressBounded && (known?.count ?? 0) >= policy.connectionsPerAddress) {
      return this.turnAway(socket, 'address_limit');
    }
    // A socket on an I/O thread keeps its descriptor until that thread has closed it.
    const shared = (port === 'peer' ? undefined : policy.places?.freeCount) ?? Infinity;
    const free = Math.min(Math.max(0, openMax - this.accepted.size), shared);
    if ((threads?.closingCount ?? 0) >= free + CLOSING_SOCKETS_MAX) {
      return this.turnAway(socket, 'full');
    }
    if (port !== 'peer') policy.places?.makeRoom(port);
    if (this.accepted.size >= openMax) {
      const hasMany = known !== undefined && known.unproven.size >= UNPROVEN_OWN_MIN;
      const victim = first(hasMany ? known.unproven : this.unproven);
      if (victim === undefined) return this.turnAway(socket, 'full');
      this.drop(victim.socket, 'evicted');
    }
    return known ?? { address, count: 0, unproven: new Set<Accepted>() };
  }

  private track(socket: ByteSocket, source: Source): Accepted {
    const entry: Accepted = { socket, source, isServed: false, timer: undefined };
    source.count += 1;
    source.unproven.add(entry);
    this.sources.set(source.address, source);
    this.unproven.add(entry);
    this.accepted.set(socket, entry);
    socket.once('close', () => this.release(entry.socket));
    return entry;
  }

  /** Refuses a socket. A TLS node sends no reason, since plain text would suggest it lacks TLS. */
  private turnAway(socket: Socket, refusal: ToldDropReason): null {
    this.count(socket, refusal);
    const { options } = this;
    const isPlain = options.policy.certificate === null;
    if (isPlain && options.readsHead === true) {
      this.farewells.add(socket, (head) => options.farewell(refusal, head));
      return null;
    }
    if (isPlain) socket.write(options.farewell(refusal));
    socket.destroySoon();
    return null;
  }

  private onPlainText(socket: ByteSocket): void {
    const { port, policy, screensPlainText = false } = this.options;
    const entry = this.accepted.get(socket);
    if (entry === undefined || socket.destroyed) return;
    // Plain text would let any caller pose as a member, so with auth it must come from loopback.
    const isStranger =
      port === 'peer' && policy.wasAuthEnabled && !isLoopback(entry.source.address);
    if (isStranger || (policy.isTlsRequired && !screensPlainText)) this.refuse(entry, 'plain_text');
    else this.serve(entry);
  }

  private onSecure(raw: ByteSocket, socket: ByteSocket, verified: SocketOrigin): void {
    const origin = acceptedOrigin(verified, this.options.policy.certificate?.trust);
    const entry = this.accepted.get(raw);
    if (entry === undefined) {
      socket.destroy();
      return;
    }
    this.accepted.delete(raw);
    this.accepted.set(socket, entry);
    entry.socket = socket;
    const isMember = origin.nodeId !== 0 && this.options.policy.isMember(origin.nodeId);
    setOrigin(socket, { ...origin, isMember });
    this.nextExpiryMs = Math.min(this.nextExpiryMs, origin.expiryMs ?? NEVER);
    this.serve(entry);
  }

  private serve(entry: Accepted): void {
    clearTimeout(entry.timer);
    entry.timer = undefined;
    assert(!entry.isServed, 'acceptor: a connection is served once');
    entry.isServed = true;
    this.onWork();
    // When thousands of callers leave at once, each step of closing is a long phase of its own.
    entry.socket.on('end', this.onWork).on('finish', this.onWork);
    this.options.serve(entry.socket);
  }

  /** Keeps reading for a while, because closing with unread bytes would discard the reply. */
  private refuse(entry: Accepted, refusal: ToldDropReason): void {
    const { socket } = entry;
    this.count(socket, refusal);
    clearTimeout(entry.timer);
    entry.timer = setTimeout(() => socket.destroy(), CLOSE_LINGER_MS);
    socket.write(this.options.farewell(refusal));
    socket.end();
    socket.resume();
  }
}
