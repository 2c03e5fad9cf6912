/**
 * A seeded client that connects, does something typical and leaves, over and over. It often skips
 * cleanup, so leases expire, sessions are abandoned and streams are cut.
 */
import { once } from 'node:events';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { WebSocket } from 'ws';
import { type Client, connect } from '../../src/client/index.js';
import { messageOf } from '../../src/collections/error-message.js';
import { Prng } from '../../src/collections/prng.js';
import { open } from '../cluster/harness/tls.js';
import type { SoakCluster } from './soak-cluster.js';

/** What was done, over all visitors. */
export interface Visits {
  /** Acquires that were granted, on a name of their own. */
  operations: number;
  /** Acquires of a name that others want too. */
  waits: number;
  /** Leases over HTTP that were left to run out. */
  abandoned: number;
  sessions: number;
  watches: number;
  /** Server-sent events. */
  streams: number;
  /** Watches in a WebSocket. */
  sockets: number;
  /** Acquire and release over HTTP. */
  calls: number;
  /** Of all of these; the names were taken, or a wait was too long. */
  failures: number;
}

const ACTS_PER_CONNECTION = 20;
const HOT_NAMES = 8;
const DEADLINE_MS = 10_000;

export function noVisits(): Visits {
  const streams = { watches: 0, streams: 0, sockets: 0 };
  return { operations: 0, waits: 0, abandoned: 0, sessions: 0, ...streams, calls: 0, failures: 0 };
}

export class Visitor {
  private readonly prng: Prng;
  private lastName = 0;

  constructor(
    private readonly soak: SoakCluster,
    private readonly seed: number,
    private readonly visits: Visits,
  ) {
    this.prng = new Prng(seed);
  }

  async visitUntil(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const client = await connect({
          endpoints: this.soak.cluster.endpoints,
          tls: { ca: this.soak.ca },
          authToken: () => this.soak.token,
        });
        try {
          for (let act = 0; act < ACTS_PER_CONNECTION && !signal.aborted; act += 1) {
            await this.act(client);
            await pause(this.prng.below(600));
          }
        } finally {
          await client.close();
        }
      } catch (error) {
        console.log(`visitor: ${messageOf(error)}`);
        this.visits.failures += 1;
        await pause(100);
      }
    }
  }

  private act(client: Client): Promise<void> {
    const what = this.prng.below(100);
    if (what < 60) return this.acquire(client);
    if (what < 75) return this.wait(client);
    if (what < 82) return this.session(client);
    if (what < 88) return this.watch(client);
    if (what < 90) return this.stream();
    if (what < 92) return this.socket();
    return this.call();
  }

  /** A name that nobody has had before. */
  private freshName(): string {
    this.lastName += 1;
    return `churn/${this.seed}/${this.lastName}`;
  }

  private async acquire(client: Client): Promise<void> {
    const metadata = 'm'.repeat(this.prng.below(512));
    const session = this.prng.below(2) === 0 ? {} : { session: null };
    const options = { ttlMs: 5_000, metadata, deadlineMs: DEADLINE_MS, ...session };
    const lease = await client.acquire(this.freshName(), options);
    this.visits.operations += 1;
    await lease.release();
  }

  private async wait(client: Client): Promise<void> {
    const name = `churn/hot/${this.prng.below(HOT_NAMES)}`;
    const options = { ttlMs: 2_000, waitMs: 5_000, deadlineMs: DEADLINE_MS };
    const lease = await client.acquire(name, options);
    this.visits.waits += 1;
    await pause(this.prng.below(5));
    await lease.release();
  }

  private async session(client: Client): Promise<void> {
    const session = await client.openSession({ ttlMs: 3_000 });
    this.visits.sessions += 1;
    const leases = await Promise.all(
      [1, 2, 3].map(() => client.acquire(this.freshName(), { session, deadlineMs: DEADLINE_MS })),
    );
    if (this.prng.below(4) > 0) await Promise.all(leases.map((lease) => lease.release()));
    await session.close();
  }

  private async watch(client: Client): Promise<void> {
    this.visits.watches += 1;
    const ending = new AbortController();
    setTimeout(() => ending.abort(), 200 + this.prng.below(1_000));
    const { signal } = ending;
    try {
      for await (const item of client.watchPrefix('churn/', { snapshot: true, signal })) {
        if (item.type === 'snapshot') continue;
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  private get credentials() {
    return { ca: this.soak.ca, headers: { authorization: `Bearer ${this.soak.token}` } };
  }

  private nodeUrl(): string {
    const { cluster } = this.soak;
    return cluster.httpUrl(cluster.nodeIds[this.prng.below(cluster.nodeIds.length)] as number);
  }

  private async stream(): Promise<void> {
    const { ca, token } = this.soak;
    const url = `${this.nodeUrl()}/v1/watch?prefix=churn%2F`;
    const events = await open(url, { ca }, undefined, token);
    if (events.statusCode !== 200) throw new Error(`a watch was answered ${await text(events)}`);
    events.on('error', () => undefined).resume();
    this.visits.streams += 1;
    await pause(200 + this.prng.below(1_000));
    events.destroy();
  }

  private async socket(): Promise<void> {
    const url = `${this.nodeUrl().replace('http', 'ws')}/v1/watch?prefix=churn%2F`;
    const socket = new WebSocket(url, this.credentials);
    await once(socket, 'message', { signal: AbortSignal.timeout(DEADLINE_MS) });
    socket.on('error', () => undefined);
    this.visits.sockets += 1;
    await pause(200 + this.prng.below(1_000));
    if (this.prng.below(2) === 0) socket.terminate();
    else socket.close();
  }

  private async call(): Promise<void> {
    const url = this.nodeUrl();
    const name = encodeURIComponent(this.freshName());
    const terms = { ttl_ms: 5_000, request_id: `${this.seed}-${this.lastName}` };
    const { lease_id: leaseId } = await this.ask('POST', `${url}/v1/locks/${name}/acquire`, terms);
    if (this.prng.below(4) === 0) {
      this.visits.abandoned += 1;
      return;
    }
    await this.ask('DELETE', `${url}/v1/leases/${leaseId}`);
    this.visits.calls += 1;
  }

  /** Like any HTTP caller, it repeats a request that meets a change of leader. */
  private async ask(method: string, url: string, body?: object): Promise<{ lease_id?: string }> {
    const untilMs = performance.now() + DEADLINE_MS;
    for (;;) {
      const request = https.request(url, { ...this.credentials, method });
      if (body !== undefined) request.setHeader('content-type', 'application/json');
      const [response] = await once(request.end(body && JSON.stringify(body)), 'response');
      const answer = JSON.parse(await text(response));
      if (response.statusCode === 200) return answer;
      const mayRepeat = answer.error?.retryable === true && performance.now() < untilMs;
      if (!mayRepeat) throw new Error(`${method} was answered ${JSON.stringify(answer)}`);
      await pause(100);
    }
  }
}
