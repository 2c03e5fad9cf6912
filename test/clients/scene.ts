/**
 * What one run of a scenario works with: its own lock name, relays and adapter processes, and a
 * direct connection to the cluster against which every claim of the client is checked.
 *
 * Every comparison of times is one-sided. A slow machine can hide a violation, but not cause one.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import type { Client, Lease, LockView } from '../../src/client/index.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { LONG, type Sharded } from '../cluster/shards/sharded.js';
import { Adapter, type Operation, orNull, type Protocol } from './adapter.js';
import { endpointsOf, startRelays } from './relay/relays.js';
import { type Gate, Traffic } from './relay/traffic.js';

/** A TTL or wait that no scenario runs out of. */
export const LONG_MS = LONG.ttlMs;
export const PATIENT = { deadlineMs: 60_000 };
/** Allows for clocks and adapters that round. */
export const ROUNDING_MS = 5;

export interface Scenario {
  readonly id: string;
  readonly rule: string;
  /** Runs against two shards with TLS and authentication, without relays. */
  readonly isSecured?: true;
  /** Disturbs the cluster, so that no other scenario may run at the same time. */
  readonly isExclusive?: true;
  run(scene: Scene): Promise<void>;
}

export interface Subject {
  readonly command: readonly string[];
  readonly protocol: Protocol;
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

/** Asserts that a scenario reached the state that it tests before its short TTL ran out. */
export function inTime(condition: unknown, what: string): asserts condition {
  assert.ok(condition, `expected ${what}`);
}

export class Scene {
  readonly prefix = `${randomUUID()}/`;
  readonly name = `${this.prefix}lock`;
  /** A TTL or deadline that the scenario means to run out. */
  readonly shortMs = 10_000;
  readonly traffic = new Traffic();
  private relays: ReturnType<typeof startRelays> | undefined;
  private readonly cleanups: (() => void)[] = [];

  constructor(
    readonly subject: Subject,
    readonly shards: Sharded,
    /** An administrator's client, which bypasses the relays. */
    readonly direct: Client,
  ) {}

  spawn(prefix: readonly string[] = []): Adapter {
    const client = new Adapter([...prefix, ...this.subject.command]);
    this.cleanups.push(() => client.signal('SIGKILL'));
    return client;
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
  async acquireShort(client: Adapter, fields: object = {}): Promise<Grant> {
    const request = this.request(client, { ttl_ms: this.shortMs, ...fields });
    const grant = await this.granted(client, request).catch(orNull);
    inTime(grant && (await this.claim(grant)), 'a lease with a short TTL');
    return grant;
  }

  /**
   * Asks the client about a lease, and fails if it claims more than the cluster has granted.
   * Returns a time at or before the client's safe deadline, or 0 if it claims nothing.
   */
  async claim({ client, lease, name, token }: Grant): Promise<number> {
    const askedAtMs = performance.now();
    const { held, remaining_ms } = await client.call('state', { lease });
    if (!held) return 0;
    const lock = await this.lock(name);
    const holder = lock.holders.find((each) => each.token === token);
    const grantedMs = holder ? Math.max(0, holder.deadlineMs - lock.clusterTimeMs) : 0;
    const claimedMs = Math.floor(askedAtMs + remaining_ms - performance.now());
    const claim = `the client claims token ${token} for ${claimedMs} ms`;
    assert.ok(claimedMs <= grantedMs + ROUNDING_MS, `${claim}; the cluster grants ${grantedMs} ms`);
    return askedAtMs + remaining_ms;
  }

  async release({ client, lease }: Grant): Promise<void> {
    await client.call('release', { lease });
  }

  /** Waits for the client's signal that a lease is lost. Its state must then agree. */
  async lost({ client, lease }: Grant): Promise<void> {
    const { items } = client.start('on_lost', { lease });
    await waitFor('the signal of a lost lease', () => items.length > 0, this.patienceMs);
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
    await waitFor(what, async () => isSo(await this.lock(name)), this.patienceMs);
  }

  free(name = this.name): Promise<void> {
    return this.until('the lock to be free', (lock) => lock.holderCount + lock.waiters === 0, name);
  }

  queued(): Promise<void> {
    return this.until('the client to queue', (lock) => lock.waiters === 1);
  }

  async reached(gate: Gate): Promise<void> {
    await waitFor('a message at the relay', () => gate.calls.length > 0, this.patienceMs);
  }

  close(): void {
    for (const cleanup of this.cleanups) cleanup();
  }

  private get patienceMs(): number {
    return 30_000 + 2 * this.shortMs;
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
