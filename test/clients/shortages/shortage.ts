/**
 * Takes one client through shortages, in a seeded order. The client has a lease, a watch and a
 * standby. After each shortage it must take a free lock, renew, see an event, and win its election.
 */
import assert from 'node:assert/strict';
import { Prng } from '../../../src/collections/prng.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { TEST_SEED } from '../../repo/seed.js';
import { type Adapter, ClientError, type Operation } from '../adapter.js';
import { type Grant, LONG_MS, PATIENCE_MS, PATIENT, type Scene } from '../scene.js';
import { createTenant } from '../tenant.js';

/** More than a session's window and the singles of one request together. */
const CALLS = 1_200;
const WAVE_MAX = 200;
/** The rival's client does not follow skips, so its leases must outlast them. */
const RIVAL = { ...PATIENT, session: null, ttlMs: 86_400_000 };

export interface Shortage {
  readonly name: string;
  /** Begins it, and resolves with the function that lifts it. */
  impose(run: ShortageRun): Promise<() => Promise<unknown>>;
  /** Meets it while it lasts. */
  meet(run: ShortageRun): Promise<void>;
  /** The client may be unable to renew, and must then tell its holder. */
  readonly mayCostLease?: true;
}

export interface Load {
  /** Of each acquire. By default it tries a free lock once. */
  readonly fields?: object;
  /** The client repeats this refusal, so only the deadline ends a call. */
  readonly isRetried?: boolean;
  readonly calls?: number;
}

export class ShortageRun {
  readonly prng = new Prng(TEST_SEED);
  /** The tag keeps all names in one shard, and so in one session. */
  readonly prefix: string;
  /** The limits of locks apply to these names. */
  readonly loadPrefix: string;
  /** A rival holds this lock throughout. */
  readonly busy: string;
  principal = '';
  client!: Adapter;
  held!: Grant;
  private names = 0;

  constructor(readonly scene: Scene) {
    this.prefix = `${scene.prefix}{shortage}/`;
    this.loadPrefix = `${this.prefix}load/`;
    this.busy = `${this.loadPrefix}busy`;
  }

  async through(shortages: readonly Shortage[]): Promise<void> {
    const { scene, prng } = this;
    const tenant = await createTenant(scene.shards, scene.direct, scene.prefix, ['lock', 'watch']);
    this.principal = tenant.principal;
    this.client = await scene.connect({ ...tenant.withToken, deadline_ms: scene.shortDeadlineMs });
    await scene.direct.acquire(this.busy, RIVAL);
    await this.hold();
    const [name, revision] = [`${this.prefix}free`, this.held.token];
    const watch = this.client.start('watch', { name, revision });
    const left = [...shortages];
    while (left.length > 0) {
      const [shortage] = left.splice(prng.below(left.length), 1) as [Shortage];
      scene.part = `${shortage.name}, with the seed ${TEST_SEED}`;
      await this.survive(shortage, watch);
    }
    scene.part = undefined;
    await this.client.call('close', { release_all: true });
  }

  /** Makes many acquires, in waves. Resolves with the codes of their errors. */
  async load({ fields = {}, isRetried = false, calls = CALLS }: Load = {}): Promise<string[]> {
    const codes: string[] = [];
    for (let left = calls; left > 0; ) {
      const size = Math.min(left, isRetried ? CALLS / 2 : 1 + this.prng.below(WAVE_MAX));
      const wave = Promise.all(Array.from({ length: size }, () => this.tryOnce(fields)));
      if (isRetried) await this.outlast(wave);
      codes.push(...(await wave).flatMap((code) => code ?? []));
      left -= size;
      this.scene.onProgress();
    }
    return codes;
  }

  /** Takes and releases a lock. Resolves with the code of the error, or null. */
  async tryOnce(fields: object = {}): Promise<string | null> {
    const names = [`${this.loadPrefix}${++this.names}`];
    const request = this.scene.request(this.client, { names, ...fields });
    try {
      await request.result;
      await this.client.call('release', { lease: request.id });
      return null;
    } catch (error) {
      if (error instanceof ClientError) return error.code;
      throw error;
    }
  }

  /** Lets time pass, one renewal after the other, until the calls have ended. */
  private async outlast(calls: Promise<unknown>): Promise<void> {
    let haveEnded = false;
    const end = (): void => {
      haveEnded = true;
    };
    calls.then(end, end);
    while (!haveEnded) await this.scene.renewed(this.held);
  }

  private async hold(): Promise<void> {
    const name = `${this.prefix}held-${++this.names}`;
    this.held = await this.scene.acquire(this.client, { ttl_ms: this.scene.shortMs }, name);
  }

  private async survive(shortage: Shortage, watch: Operation): Promise<void> {
    const { scene, client } = this;
    const name = `${this.prefix}election`;
    const leader = await scene.direct.acquire(name, RIVAL);
    const standby = client.start('elect', { name, value: 'v', ttl_ms: LONG_MS, forever: true });
    await scene.queued(1, name);
    await client.call('get', { name }); // Its answer follows QUEUED.

    const lift = await shortage.impose(this);
    try {
      await shortage.meet(this);
      if (!shortage.mayCostLease) await scene.renewed(this.held);
    } finally {
      await lift();
    }

    const free = await scene.acquire(client, { wait_ms: LONG_MS }, `${this.prefix}free`);
    await scene.release(free);
    if (shortage.mayCostLease && (await scene.claim(this.held)) === 0) {
      await scene.lost(this.held);
      await this.hold();
    }
    await scene.renewed(this.held);
    const isSeen = () => watch.items.some(({ token }) => token === free.token);
    await waitFor('the event of the free lock', isSeen, PATIENCE_MS);
    assert.equal(standby.hasEnded, false, 'the standby has given up');
    await leader.release(PATIENT);
    await scene.release(await scene.granted(client, standby, name));
  }
}
