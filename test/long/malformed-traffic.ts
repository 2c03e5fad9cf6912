/**
 * Sends bad input to every port of a test cluster, before and after the TLS and protocol
 * handshakes, and keeps some connections stalled. A real client works beside it.
 */
import { once } from 'node:events';
import net from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import tls from 'node:tls';
import { type Client, connect, type Lease } from '../../src/client/index.js';
import { Prng } from '../../src/collections/prng.js';
import type { Cluster } from '../cluster/harness/cluster.js';
import { BadInput, type Protocol } from './malformed-inputs.js';

const PROTOCOLS: readonly Protocol[] = ['client', 'http', 'websocket', 'peer'];
/** How long a connection waits for the node's reaction before it goes on. */
const PAUSE_MS = 20;
const OPEN_MS_MAX = 5_000;
const DEADLINE = { deadlineMs: 30_000 };

export class MalformedTraffic {
  readonly counts = { connections: 0, locks: 0 };
  private readonly input: BadInput;
  private readonly stalled = new Set<net.Socket>();
  private readonly secureContext: tls.SecureContext | undefined;

  private constructor(
    readonly cluster: Cluster,
    private readonly client: Client,
    private readonly held: Lease,
    seed: number,
    private readonly stalledMax: number,
  ) {
    this.input = new BadInput(new Prng(seed), Buffer.from(client.clusterId ?? '', 'hex'));
    this.secureContext =
      cluster.credentials.tls && tls.createSecureContext(cluster.credentials.tls);
  }

  /** Resolves when `stalledMax` connections have been stalled. */
  static async start(
    cluster: Cluster,
    seed: number,
    stalledMax: number,
  ): Promise<MalformedTraffic> {
    const client = await connect({
      ...cluster.credentials,
      endpoints: cluster.endpoints,
      ...DEADLINE,
    });
    const held = await client.acquire('service/held', DEADLINE);
    const traffic = new MalformedTraffic(cluster, client, held, seed, stalledMax);
    for (let count = 0; count < stalledMax; count += 10) {
      await Promise.all(Array.from({ length: 10 }, () => traffic.send('stall')));
    }
    return traffic;
  }

  /** One bad connection. All its choices are drawn first, so that a seed repeats them. */
  async send(
    kind = this.input.pick(['stall', 'unread', ...Array(8).fill('malformed')]),
  ): Promise<void> {
    const { input } = this;
    const [nodeId, protocol] = [input.pick(this.cluster.nodeIds), input.pick(PROTOCOLS)];
    const layer = input.pick(['plain', 'plain', 'tls', 'tls', 'under tls']);
    const handshake = input.pick([false, true, true]) ? input.handshake(protocol) : null;
    const isReset = input.pick([false, true]);
    let bytes = kind === 'unread' ? input.flood(protocol) : input.malformed(protocol);
    if (kind === 'stall') bytes = input.pick([input.unfinished(protocol), Buffer.of(0x16, 3, 1)]);
    const raw = net
      .connect(this.portOf(nodeId, protocol), '127.0.0.1')
      .on('error', () => undefined);
    this.counts.connections += 1;
    const socket = await this.open(raw, layer !== 'plain');
    if (kind !== 'unread') socket.resume();
    if (handshake !== null) socket.write(handshake);
    await delay(PAUSE_MS);
    // Bytes that bypass the TLS layer are a corrupt record.
    (layer === 'under tls' ? raw : socket).write(bytes);
    if (kind !== 'malformed') return this.keep(socket);
    await delay(PAUSE_MS);
    if (isReset && socket === raw && !raw.destroyed) raw.resetAndDestroy();
    else socket.destroy();
  }

  /** Throws unless every node runs, the held lease is intact, and a lock can be taken. */
  async checkService(): Promise<void> {
    const { cluster } = this;
    const dead = cluster.nodeIds.find((nodeId) => !cluster.runningIds.includes(nodeId));
    if (dead !== undefined)
      throw new Error(`node ${dead} ended: ${cluster.output(dead).slice(-2_000)}`);
    await this.held.renew(DEADLINE);
    await this.client.withLock('service/turn', DEADLINE, async () => undefined);
    this.counts.locks += 1;
  }

  /** Throws unless a new client is served too. */
  async checkNewClient(): Promise<void> {
    const { credentials, endpoints } = this.cluster;
    await using client = await connect({ ...credentials, endpoints, ...DEADLINE });
    await client.get('service/held', DEADLINE);
  }

  async close(): Promise<void> {
    for (const socket of this.stalled) socket.destroy();
    await this.client.close({ releaseAll: true });
  }

  private portOf(nodeId: number, protocol: Protocol): number {
    const { cluster } = this;
    let address = cluster.httpUrl(nodeId);
    if (protocol === 'client') address = cluster.endpoint(nodeId);
    if (protocol === 'peer') address = cluster.peerEndpoint(nodeId);
    return Number(address.split(':').at(-1));
  }

  /** The node may refuse or evict a connection, and then the later writes go nowhere. */
  private async open(raw: net.Socket, wantsTls: boolean): Promise<net.Socket> {
    const signal = AbortSignal.timeout(OPEN_MS_MAX);
    await once(raw, 'connect', { signal }).catch(() => undefined);
    const { secureContext } = this;
    if (!wantsTls || secureContext === undefined || raw.destroyed) return raw;
    const socket = tls.connect({ socket: raw, host: '127.0.0.1', secureContext });
    socket.on('error', () => socket.destroy());
    await once(socket, 'secureConnect', { signal }).catch(() => undefined);
    return socket;
  }

  private keep(socket: net.Socket): void {
    if (socket.destroyed) return;
    this.stalled.add(socket);
    socket.once('close', () => this.stalled.delete(socket));
    for (const oldest of this.stalled) {
      if (this.stalled.size <= this.stalledMax) break;
      this.stalled.delete(oldest);
      oldest.destroy();
    }
  }
}
