/**
 * Light background load for a drill: acquires and releases one lock after another and follows each
 * node's audit stream. It continues during outages, so that they show in the measurements.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { ClusterPin } from '../../client/connection/cluster-pin.js';
import { type Client, connect, HoldfastError } from '../../client/index.js';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import { openPages } from '../audit-export/source.js';
import type { CommandCredentials } from '../cluster/credentials.js';
import { type Operation, type Service, serviceOf } from './service.js';
import { Hopeless, until } from './until.js';

/** The pause between operations, which keeps the load light. */
const PAUSE_MS = 10;
/** An operation that takes longer counts as failed. */
const ANSWER_MS_MAX = 1_000;
/** How long a request for an audit page waits for an event. */
const PAGE_WAIT_MS = 1_000;
/** Events that are not delivered within this time count as late. */
const STRAGGLERS_MS = 500;
const PAGE_EVENTS = 256;
/** A window is extended until it has this many operations, but not beyond WINDOW_MS_MAX. */
const OPERATIONS_LEAST = 20;
const WINDOW_MS_MAX = 5_000;

interface Done {
  readonly sentMs: number;
  readonly answeredMs: number;
  /** 0 when it failed. */
  readonly revision: number;
}

/** When one node delivered each event, by revision. */
type Deliveries = ReadonlyMap<number, number>;

export class SteadyLoad {
  private readonly done: Done[] = [];
  private readonly deliveries: Map<number, number>[] = [];
  private lastError: HoldfastError | null = null;
  private readonly stop = new AbortController();
  private readonly loops: Promise<void>[] = [];

  private constructor(
    private readonly client: Client,
    private readonly prefix: string,
    private readonly credentials: CommandCredentials | undefined,
  ) {}

  /** Starts the load on locks under `prefix`, and resolves after its first success. */
  static async start(
    endpoints: readonly Endpoint[],
    prefix: string,
    credentials?: CommandCredentials,
  ): Promise<SteadyLoad> {
    const addresses = endpoints.map(formatEndpoint);
    const client = await connect({
      ...credentials,
      endpoints: addresses,
      clientName: 'drill-load',
    });
    const load = new SteadyLoad(client, prefix, credentials);
    for (const endpoint of endpoints) load.loops.push(load.read(endpoint));
    load.loops.push(load.work());
    try {
      await until('the load to be served', () => load.isServed());
      return load;
    } catch (error) {
      await load.close();
      throw error;
    }
  }

  /** Until the first success this throws the last error, which ends the wait if it is final. */
  private isServed(): boolean {
    if (this.done.some(({ revision }) => revision > 0)) return true;
    if (this.lastError === null) return false;
    const { code, message, retryable } = this.lastError;
    throw new (retryable ? Error : Hopeless)(`${code}: ${message}`);
  }

  /** The number of retries after a refusal, and of resends after a lost connection. */
  get repeated(): { readonly retries: number; readonly resends: number } {
    const { retries, resends } = this.client.counters;
    return { retries, resends };
  }

  /** Measures the next `ms` milliseconds, or longer if there are too few operations. */
  async window(ms: number): Promise<Service> {
    const fromMs = performance.now();
    const first = this.done.length;
    const isOver = (): boolean => {
      const tookMs = performance.now() - fromMs;
      const hasEnough = this.done.length - first >= OPERATIONS_LEAST;
      return tookMs >= WINDOW_MS_MAX || (tookMs >= ms && hasEnough);
    };
    while (!isOver()) await delay(PAUSE_MS);
    const inside = this.done.filter(({ sentMs }) => sentMs >= fromMs);
    const untilMs = performance.now() + STRAGGLERS_MS;
    while (performance.now() < untilMs && inside.some((each) => this.lagOf(each) === null)) {
      await delay(PAUSE_MS);
    }
    return serviceOf(inside.map((each) => this.operationOf(each)));
  }

  /** The longest time in ms without a success since `fromMs`, a performance.now() time. */
  longestGap(fromMs: number): number {
    let longest = 0;
    let previous = fromMs;
    for (const { answeredMs, revision } of this.done) {
      if (revision === 0 || answeredMs < fromMs) continue;
      longest = Math.max(longest, answeredMs - previous);
      previous = answeredMs;
    }
    return Math.max(longest, performance.now() - previous);
  }

  /** Resolves once an operation that was sent after `momentMs` has succeeded. */
  async servedAfter(momentMs: number, timeoutMs: number): Promise<void> {
    const isServed = (): boolean => {
      const last = this.done.findLast(({ revision }) => revision > 0);
      return last !== undefined && last.sentMs > momentMs;
    };
    await until('an operation of the load to succeed', isServed, timeoutMs);
  }

  /** Stops the load and releases its locks if the cluster answers. Idempotent. */
  async close(): Promise<void> {
    this.stop.abort();
    await Promise.all(this.loops);
    await this.client.close({ releaseAll: true });
  }

  private async work(): Promise<void> {
    for (let number = 1; !this.stop.signal.aborted; number += 1) {
      const name = `${this.prefix}${number % 1_000}`;
      const options = { waitMs: 0, deadlineMs: ANSWER_MS_MAX };
      const lease = await this.time(async () => {
        const taken = await this.client.acquire(name, options);
        return { revision: taken.revision, taken };
      });
      await delay(PAUSE_MS);
      if (lease === null) continue;
      await this.time(() => lease.taken.release(ANSWER_MS_MAX));
      await delay(PAUSE_MS);
    }
  }

  /** Runs and records one operation. Resolves with null if it failed. */
  private async time<T extends { readonly revision: number }>(
    operate: () => Promise<T>,
  ): Promise<T | null> {
    const sentMs = performance.now();
    try {
      const result = await operate();
      this.done.push({ sentMs, answeredMs: performance.now(), revision: result.revision });
      return result;
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      this.lastError = error;
      this.done.push({ sentMs, answeredMs: performance.now(), revision: 0 });
      return null;
    }
  }

  /** Records when one node delivers each event. It continues across outages of the node. */
  private async read(endpoint: Endpoint): Promise<void> {
    const { signal } = this.stop;
    const options = {
      endpoints: [endpoint],
      timeoutMs: ANSWER_MS_MAX,
      isTimeoutGiven: true,
      cluster: new ClusterPin(),
      credentials: this.credentials,
    };
    const pages = openPages(options, signal);
    const deliveries = new Map<number, number>();
    this.deliveries.push(deliveries);
    for (let next: number | null = null; !signal.aborted; ) {
      try {
        const request = { prefix: this.prefix, limit: PAGE_EVENTS, waitMs: PAGE_WAIT_MS };
        const page = await pages.page({ ...request, from: next });
        const nowMs = performance.now();
        for (const event of page?.events ?? []) deliveries.set(Number(event['revision']), nowMs);
        next = page?.next ?? next;
      } catch (error) {
        if (!(error instanceof HoldfastError)) throw error;
        // Resume at the present; skipped events count as late.
        if (error.code === 'COMPACTED') next = null;
        await delay(PAUSE_MS);
      }
    }
    pages.close();
  }

  private operationOf(done: Done): Operation {
    const { sentMs, answeredMs, revision } = done;
    return { sentMs, answeredMs, isSuccess: revision > 0, lagMs: this.lagOf(done) };
  }

  /** Time until the slowest node delivered the event; null if one has not yet. */
  private lagOf({ answeredMs, revision }: Done): number | null {
    if (revision === 0) return 0;
    const lags = this.deliveries.map((deliveries: Deliveries) => deliveries.get(revision));
    if (lags.some((atMs) => atMs === undefined)) return null;
    return Math.max(0, ...lags.map((atMs) => Number(atMs) - answeredMs));
  }
}
