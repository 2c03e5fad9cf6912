/**
 * A caller of the differential test. It mostly takes and releases free locks as the shipped client
 * does, and now and then sends each kind of request that the fast path must decline.
 */
import type { Prng } from '../../../src/collections/prng.js';
import { WAIT_UNLIMITED_MS } from '../../../src/limits.js';
import { CommandKind, Commands } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { Mode } from '../../../src/schema/primitives.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import type { PackValue } from '../../../src/wire/msgpack/writer.js';
import { type Caller, times } from '../../unit/replica/access/lone-leader.js';

export const PREFIXES = ['a/', 'b/', 'eu/', 'ü/'];
const TRACE = new Uint8Array(16).fill(7);
const ACKNOWLEDGED_AT = 3;

export function pick<Item>(prng: Prng, items: readonly Item[]): Item {
  return items[prng.below(items.length)] as Item;
}

export class User {
  private session: Uint8Array | null = null;
  private sequence = 0;
  private readonly leases: Uint8Array[] = [];
  /** The requests that have no final reply, by correlation. */
  private readonly open = new Map<number, PackValue[]>();
  /** Sequences that have their final reply, and were not acknowledged singly. */
  private settled: number[] = [];
  private readonly sent: PackValue[][] = [];

  /** @param oddEvery one in so many choices is an unusual one */
  constructor(
    readonly caller: Caller,
    private readonly prng: Prng,
    private readonly oddEvery: number,
    private readonly all: readonly User[],
  ) {}

  sendFrame(): void {
    const { prng } = this;
    this.readReplies();
    const awaited = [...this.open.values()].filter((each) => each[2] === this.session);
    const unsettled = awaited.flatMap(([, id]) => (typeof id === 'number' ? id - 1 : []));
    const ack = Math.min(this.sequence, ...unsettled);
    const operations =
      this.session === null
        ? [this.openSession()]
        : times(1 + prng.below(pick(prng, [3, 20, 20, 150])), () => this.draw(ack));
    const first = this.caller.send(operations, this.isOdd() ? pick(prng, [0, -1, 2 ** 40]) : 9_000);
    for (const [at, operation] of operations.entries()) this.open.set(first + at, operation);
    this.sent.push(...operations);
  }

  private isOdd(): boolean {
    return this.prng.below(this.oddEvery) === 0;
  }

  private readReplies(): void {
    for (const [correlation, [kind, id, session]] of this.open) {
      const reply = this.caller.replies.get(correlation);
      if (reply === undefined || reply.code === ErrorCode.Queued) continue;
      this.open.delete(correlation);
      if (session === this.session && typeof id === 'number') this.settled.push(id);
      if (session === this.session && reply.code === ErrorCode.SessionExpired) this.session = null;
      if (reply.code !== ErrorCode.Ok || reply.isReplay) continue;
      if (kind === CommandKind.Acquire) this.leases.push(reply.fields[0] as Uint8Array);
      if (kind !== CommandKind.SessionOpen) continue;
      [this.session, this.sequence, this.settled] = [reply.fields[0] as Uint8Array, 0, []];
    }
  }

  private openSession(): PackValue[] {
    const ttlMs = pick(this.prng, [400, 1_500, 60_000]);
    return operationOf(Commands.SessionOpen, { ttlMs }, { request: this.freeId() });
  }

  private freeId(): string {
    return `request-${this.prng.below(1 << 30)}`;
  }

  private draw(ack: number): PackValue[] {
    const { prng, leases } = this;
    if (this.isOdd()) return this.unusual(ack);
    if (leases.length === 0 || prng.below(5) < 2) return this.acquire(ack);
    const [lease] = leases.splice(prng.below(leases.length), 1);
    return operationOf(Commands.Release, { lease: lease! }, { trace: this.isOdd() ? TRACE : null });
  }

  /** The few short names are the ones for which callers compete. */
  private name(isHot = this.isOdd()): string {
    const { prng } = this;
    if (isHot) return `${pick(prng, PREFIXES)}${prng.below(3)}`;
    const name = `${pick(prng, PREFIXES)}lock-${prng.below(400)}`;
    return this.isOdd() ? name.padEnd(pick(prng, [31, 32, 256, 511]), '.') : name;
  }

  private acquire(ack: number, more: object = {}, session = this.session): PackValue[] {
    const { prng } = this;
    const fields = {
      name: this.name(),
      ttlMs: pick(prng, [null, 300, 300, 2_000, 70_000]),
      waitMs: pick(prng, [null, 0, 0, 150]),
      ...more,
    };
    this.sequence += 1;
    const head = { request: this.sequence, session, trace: this.isOdd() ? TRACE : null };
    const singles = this.settled.splice(0, 8).filter((each) => each > ack);
    const acknowledged = singles.length > 0 ? [ack, ...singles] : ack;
    return operationOf(Commands.Acquire, fields, head).with(ACKNOWLEDGED_AT, acknowledged);
  }

  private unusual(ack: number): PackValue[] {
    const { prng, session, sequence } = this;
    const other = pick(prng, this.all);
    const lease = other.leases.at(-1) ?? TRACE;
    const hot = (more: object) => () => this.acquire(ack, { name: this.name(true), ...more });
    const acknowledging = (value: PackValue) => this.acquire(ack).with(ACKNOWLEDGED_AT, value);
    const skipping = (count: number) => {
      this.sequence += count;
      return acknowledging(count === 1 ? ack : this.sequence);
    };
    return pick(prng, [
      hot({}),
      hot({ waitMs: pick(prng, [WAIT_UNLIMITED_MS, 2 ** 31, 900]) }),
      hot({ holdMsMin: 600 }),
      hot({ lockDelayMs: 600 }),
      hot({ mode: Mode.Shared }),
      hot({ moreNames: [this.name(true)], waitMs: 900 }),
      () => this.acquire(ack, { metadata: 'progress' }),
      () => this.acquire(ack, { ttlMs: pick(prng, [0, 99, 100, 2 ** 40]) }),
      () => this.acquire(ack, { name: pick(prng, ['', 'a/\n', 'n'.repeat(513)]) }),
      () => this.acquire(ack, {}, other.session),
      () => acknowledging(pick(prng, [null, sequence, sequence + 1, [ack, sequence + 2]])),
      () => skipping(pick(prng, [1, 1, 2_000, 5_000, 2 ** 32])),
      () => pick(prng, this.sent.slice(-40)),
      () => operationOf(Commands.Acquire, { name: this.name() }, { request: this.freeId() }),
      () => operationOf(Commands.Release, { lease }),
      () => operationOf(Commands.Release, { lease }, { request: this.freeId() }),
      () => operationOf(Commands.Renew, { lease, ttlMs: 100, metadata: 'renewed' }),
      () => operationOf(Commands.Cancel, { target: sequence + 1 + prng.below(2) }, { session }),
      () =>
        operationOf(this.isOdd() ? Commands.SessionClose : Commands.SessionRenew, {}, { session }),
      () => operationOf(Commands.Get, { name: this.name(true) }),
    ])();
  }
}
