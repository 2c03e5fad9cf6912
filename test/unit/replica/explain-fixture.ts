/** A simulated cluster on which a situation is prepared, and then explained by a follower. */
import { Commands } from '../../../src/schema/commands.js';
import type { Json } from '../../../src/views/event-json.js';
import { type ExplainCause, explanationOf } from '../../../src/views/explain/lock.js';
import { type Arguments, operationOf } from '../../../src/wire/client/encode.js';
import type { Reply } from '../../../src/wire/client/reply-decoder.js';
import { SimClient } from '../../sim/sim-client.js';
import { SimCluster, type SimNode } from '../../sim/sim-cluster.js';
import { World } from '../../sim/world.js';

const US_PER_MS = 1_000;
const SECOND_US = 1_000_000;
export const LOCK = 'jobs/a';
const [OPEN, ACQUIRE, RELEASE, EXPLAIN] = [32, 36, 38, 16];

export class Fixture {
  readonly world = new World(61);
  readonly cluster = new SimCluster(this.world, {
    settings: { leaseTtlMsLeast: 50, sessionTtlMsLeast: 50, endedLeasesMax: 1_000 },
  });
  readonly actor = new SimClient(this.cluster, 1);
  readonly reader = new SimClient(this.cluster, 2);
  private requests = 0;

  constructor() {
    this.world.run(10 * SECOND_US, () => this.cluster.serving() !== undefined);
    const leader = this.cluster.serving() as SimNode;
    this.actor.connect(leader);
    this.reader.connect(this.cluster.nodes.find((node) => node !== leader) as SimNode);
    this.wait(100);
  }

  wait(ms: number): void {
    this.world.run(this.world.nowUs + ms * US_PER_MS);
  }

  ask(operation: readonly unknown[], ms = 150): readonly unknown[] {
    const correlation = this.actor.send(operation as never);
    this.wait(ms);
    return this.actor.replyTo(correlation) ?? [];
  }

  /** Returns the lease id. */
  acquire(
    id: string,
    ttlMs = 60_000,
    waitMs = 0,
    name = LOCK,
    session: unknown = null,
  ): Uint8Array {
    const request = [ACQUIRE, id, session, null, null, name, ttlMs, waitMs];
    return this.ask(request)[4] as Uint8Array;
  }

  /** An acquire with options. Returns the lease id. */
  take(request: string, options: Partial<Arguments<typeof Commands.Acquire>>): Uint8Array {
    const fields = { name: LOCK, ttlMs: 60_000, acceptsHoldMax: true, ...options };
    return this.ask(operationOf(Commands.Acquire, fields, { request }))[4] as Uint8Array;
  }

  /** Acquires in a session and takes that over. Returns the old lease id. */
  takeOver(): Uint8Array {
    const opened = this.ask([OPEN, 'old', null, null, null, 60_000]);
    const [session, secret] = opened.slice(4) as [Uint8Array, Uint8Array];
    const lease = this.acquire('r', 60_000, 0, LOCK, session);
    this.ask(operationOf(Commands.SessionTakeOver, { secret }, { request: 'take', session }));
    return lease;
  }

  release(lease: Uint8Array): void {
    this.ask([RELEASE, null, null, null, null, lease]);
  }

  /** An operator's command: `fields` between the head and who asks. */
  order(command: number, ...fields: unknown[]): readonly unknown[] {
    this.requests += 1;
    const said = ['ops@bastion', 'ticket 812'];
    return this.ask([command, `order-${this.requests}`, null, null, null, ...fields, ...said]);
  }

  /** Returns the session id. */
  open(ttlMs = 60_000): Uint8Array {
    this.requests += 1;
    return this.ask([OPEN, `open-${this.requests}`, null, null, null, ttlMs])[4] as Uint8Array;
  }

  explain(fields: readonly unknown[] = [], name = LOCK): Json {
    const correlation = this.reader.send([EXPLAIN, name, ...fields] as never);
    this.wait(100);
    const [, code, time, , ...rest] = this.reader.replyTo(correlation) ?? [];
    if (code !== 0) throw new Error(`explain was answered ${code}`);
    return explanationOf({ fields: rest, clusterTimeMs: Number(time) } as unknown as Reply, name);
  }
}

/** What the situation is, what is asked beside the lock, and the cause that must be named. */
export interface Situation {
  readonly cause: ExplainCause;
  /** Prepares it; gives the fields session, request, lease. */
  readonly prepare: (fixture: Fixture) => readonly unknown[];
  /** Found in what is said, or in what would free it. */
  readonly says?: RegExp;
}
