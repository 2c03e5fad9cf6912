/**
 * What one run of a scenario works with: its own lock name, relays and adapter processes, and a
 * direct connection to the cluster against which every claim of the client is checked.
 *
 * Every comparison of times is one-sided, so a slow machine cannot cause a violation. A TTL or
 * deadline runs out only when the scenario lets the time pass on the suite's clock.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import type { Client, Lease, LockView } from '../../src/client/index.js';
import { stateOf } from '../cluster/harness/process-state.js';
import type { TestClock } from '../cluster/harness/test-clock.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { LONG, type Sharded } from '../cluster/shards/sharded.js';
import { Adapter, type Feature, type Operation, type Protocol } from './adapter.js';
import { endpointsOf, type Route, startRelays } from './relay/relays.js';
import { type Gate, Traffic } from './relay/traffic.js';

/** A TTL or wait that no scenario runs out of. */
export const LONG_MS = LONG.ttlMs;
export const PATIENT = { deadlineMs: 60_000 };
/** Allows for clocks and adapters that round. */
export const ROUNDING_MS = 5;
/** A TTL that may run out at any time, for a scenario that only waits for its end. */
export const BRIEF_MS = 2_000;
/** The short TTL when time cannot be skipped. */
const REAL_SHORT_MS = 10_000;
/** A client renews after a third of the TTL at the latest. */
const RENEWAL_SHARE = 0.4;
export const PATIENCE_MS = 50_000;
const POLL_MS = 20;

export interface Scenario {
  readonly id: string;
  readonly rule: string;
  /** Runs against two shards with TLS and authentication, without relays. */
  readonly isSecured?: true;
  /** Disturbs the cluster, so that no other scenario may run at the same time. */
  readonly isExclusive?: true;
  /** Calls `scene.pass`. A skip affects the whole cluster, so it makes the scenario exclusive. */
  readonly passesTime?: true;
  run(scene: Scene): Promise<void>;
}

export interface Subject {
  readonly command: readonly string[];
  readonly protocol: Protocol;
  readonly features: readonly Feature[];
}

/** A lease that the client under test has returned. */
export interface Grant {
  readonly client: Adapter;
  readonly lease: number;
  readonly name: string;
  readonly token: number;
}

/** The scenario cannot run with this client or on this machine. */
export class NotApplicable extends Error {}

export class Scene {
  readonly prefix = `${randomUUID()}/`;
  readonly name = `${this.prefix}lock`;
  /** A TTL that the scenario means to run out. */
  readonly shortMs: number;
  /** A deadline that the scenario means to run out. */
  readonly shortDeadlineMs: number;
  readonly traffic: Traffic;
  /** A scenario with much work calls this after each part, so that it does not count as hung. */
  onProgress: () => unknown = () => undefined;
  /** The part of a long scenario that is under way. A failure or a hang names it. */
  part: string | undefined;
  private relays: ReturnType<typeof startRelays> | undefined;
  private readonly cleanups: (() => void)[] = [];

  constructor(
    readonly subject: Subject,
    private readonly clock: TestClock,
    readonly shards: Sharded,
    /** An administrator's client, which bypasses the relays. */
    readonly direct: Client,
  ) {
    this.shortMs = clock.ttlMs(REAL_SHORT_MS);
    this.shortDeadlineMs = Math.min(this.shortMs, PATIENT.deadlineMs);
    this.traffic = new Traffic(() => clock.nowMs());
  }

  get isRealTime(): boolean {
    return !this.clock.isSkipping;
  }

  /** The time that the clients and the cluster go by. */
  nowMs(): number {
    return this.clock.nowMs();
  }

  pass(ms: number): Promise<void> {
    return this.clock.pass(ms);
  }

  /** Lets enough time pass that a lease with the short TTL is due for its renewal. */
  passRenewal(): Promise<void> {
    return this.pass(RENEWAL_SHARE * this.shortMs);
  }

  spawn(prefix: readonly string[] = [], environment = this.clock.environment): Adapter {
    const client = new Adapter([...prefix, ...this.subject.command], environment);
    this.cleanups.push(() => client.signal('SIGKILL'));
    return client;
  }

  async fork(parent: Adapter, isFromC: boolean): Promise<Adapter> {
    const child = await parent.fork(isFromC);
    this.cleanups.push(() => child.signal('SIGKILL'));
    return child;
  }

  /** Stops or kills a client. All that it has sent is at the relays afterwards. */
  async halt(client: Adapter, signal: 'SIGSTOP' | 'SIGKILL'): Promise<void> {
    client.signal(signal);
    await waitFor('the process to halt', () => ['T', 'Z', ''].includes(stateOf(client.pid)));
    // The relays accept a connection in one turn of the event loop, and read it in the next.
    await this.lock();
    await this.lock();
  }

  needs(feature: Feature): void {
    if (this.subject.features.includes(feature)) return;
    throw new NotApplicable(`the adapter does not have the feature ${feature}`);
  }

  /** Starts an adapter and connects its client. `fields` override those of `connect`. */
  async connect(fields: object = {}): Promise<Adapter> {
    const endpoints = await this.endpoints();
    const client = this.spawn();
    await client.call('connect', { endpoints, deadline_ms: PATIENT.deadlineMs, ...fields });
    return client;
  }

  /** Starts an acquire: by default one try for the scene's lock, with a long TTL. */
  request(client: Adapter, fields: object = {}): Operation {
    return client.start('acquire', { names: [this.name], ttl_ms: LONG_MS, wait_ms: 0, ...fields });
  }

  /** Waits for the lease of an acquire, and checks the client's claim to it. */
  async granted(client: Adapter, request: Operation, name = this.name): Promise<Grant> {
    const grant = { client, lease: request.id, name, token: (await request.result).token };
    await this.claim(grant);
    return grant;
  }

  /** Acquires a lease that the client must then hold. */
  async acquire(client: Adapter, fields: object = {}, name = this.name): Promise<Grant> {
    const request = this.request(client, { names: [name], ...fields });
    const grant = await this.granted(client, request, name);
    assert.ok(await this.claim(grant), 'the client does not hold the lease that it returned');
    return grant;
  }

  /** Acquires a lease with the short TTL. */
  acquireShort(client: Adapter, fields: object = {}): Promise<Grant> {
    return this.acquire(client, { ttl_ms: this.shortMs, ...fields });
  }

  /**
   * Asks the client about a lease, and fails if it claims more than the cluster has granted.
   * Returns a time at or before the client's safe deadline, or 0 if it claims nothing.
   */
  async claim({ client, lease, name, token }: Grant): Promise<number> {
    const askedAtMs = this.nowMs();
    const { held, remaining_ms } = await client.call('state', { lease });
    if (!held) return 0;
    const lock = await this.lock(name);
    const holder = lock.holders.find((each) => each.token === token);
    const grantedMs = holder ? Math.max(0, holder.deadlineMs - lock.clusterTimeMs) : 0;
    const claimedMs = Math.floor(askedAtMs + remaining_ms - this.nowMs());
    const claim = `the client claims token ${token} for ${claimedMs} ms`;
    assert.ok(claimedMs <= grantedMs + ROUNDING_MS, `${claim}; the cluster grants ${grantedMs} ms`);
    return askedAtMs + remaining_ms;
  }

  /**
   * Lets time pass until a lease with the short TTL is due, and waits until the client has renewed
   * it. `claim` is called all the while, and must never find the lease lost.
   */
  async renewed(grant: Grant, claim = () => this.claim(grant)): Promise<void> {
    const beyondMs = (await claim()) + this.shortMs / 10;
    await this.passRenewal();
    for (let untilMs = await claim(); untilMs < beyondMs; untilMs = await claim()) {
      assert.ok(untilMs > 0, 'the client did not keep its lease by renewals');
      await delay(POLL_MS);
    }
  }

  async release({ client, lease }: Grant): Promise<void> {
    await client.call('release', { lease });
  }

  /** Waits for the client's signal that a lease is lost. Its state must then agree. */
  async lost({ client, lease }: Grant): Promise<void> {
    const { items } = client.start('on_lost', { lease });
    await waitFor('the signal of a lost lease', () => items.length > 0, PATIENCE_MS);
    assert.equal((await client.call('state', { lease })).held, false, 'a lost lease is held');
  }

  /** Takes the lock for another holder, as soon as it is free. */
  rival(name = this.name): Promise<Lease> {
    return this.direct.acquire(name, LONG);
  }

  lock(name = this.name): Promise<LockView> {
    return this.direct.get(name, PATIENT);
  }

  async until(what: string, isSo: (lock: LockView) => boolean, name = this.name): Promise<void> {
    await waitFor(what, async () => isSo(await this.lock(name)), PATIENCE_MS);
  }

  free(name = this.name): Promise<void> {
    return this.until('the lock to be free', (lock) => lock.holderCount + lock.waiters === 0, name);
  }

  queued(count = 1, name = this.name): Promise<void> {
    return this.until(`a queue of ${count}`, (lock) => lock.waiters === count, name);
  }

  /**
   * Waits until a binary client has read the replies that the leader has sent so far. A client that
   * has not read QUEUED may give up at its deadline, so this comes between `queued` and a skip.
   */
  async caughtUp(client: Adapter): Promise<void> {
    if (this.subject.protocol === 'binary') await client.call('get', { name: this.name });
  }

  async reached(gate: Gate): Promise<void> {
    await waitFor('a message at the relay', () => gate.calls.length > 0, PATIENCE_MS);
  }

  /** Breaks all connections of the clients, and changes where their endpoints lead. */
  async reroute(route: Route): Promise<void> {
    await this.endpoints();
    await (await this.relays!).reroute(route);
  }

  close(): void {
    for (const cleanup of this.cleanups) cleanup();
  }

  private async endpoints(): Promise<string[]> {
    const { main } = this.shards;
    if (main.credentials.tls) return endpointsOf(this.subject.protocol, main);
    this.relays ??= startRelays(this.subject.protocol, main, this.traffic);
    const relays = await this.relays;
    this.cleanups.push(relays.close);
    return relays.endpoints;
  }
}
