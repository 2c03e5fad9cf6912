/** Plays scenes with real clients, and records who really held and waited, and when. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { type Client, isHoldfastError } from '../../../src/client/index.js';
import { compiledFile } from '../../repo/paths.js';
import { waitFor } from '../harness/wait-for.js';
import { LONG, WHY } from '../shards/sharded.js';

const CRASHER = compiledFile('test/cluster/history/crashing-holder.ts');
/** On a slow machine the lease may expire before its holder is killed, with the same record. */
const CRASHER_TTL_MS = 2_000;

/** The earliest and the latest time of day at which something can have happened. */
type Between = [number, number];

export interface Recorded {
  readonly kind: 'hold' | 'wait';
  readonly name: string;
  readonly client: string;
  readonly metadata: string;
  token: number;
  readonly start: Between;
  end: Between | null;
  cause: RegExp | null;
}

export interface Player {
  readonly label: string;
  readonly client: Client;
}

async function timed<Value>(step: () => Promise<Value>): Promise<[Value, Between]> {
  const beforeMs = Date.now();
  const value = await step();
  return [value, [beforeMs, Date.now()]];
}

export class Record {
  readonly spans: Recorded[] = [];
  /** Times between the scenes, at which nothing begins or ends. */
  readonly marks: number[] = [];

  async mark(): Promise<number> {
    await delay(3);
    this.marks.push(Date.now());
    await delay(3);
    return this.marks.at(-1)!;
  }

  /** Resolves with a function that releases the lock. */
  async hold({ client, label }: Player, name: string) {
    const metadata = this.nextMetadata();
    const [lease, start] = await timed(() =>
      client.acquire(name, { ...LONG, waitMs: 0, metadata }),
    );
    const span = this.add({ kind: 'hold', name, client: label, metadata, start }, lease.token);
    return { span, end: () => this.end(span, /^released$/, () => lease.release(LONG.deadlineMs)) };
  }

  /** One player holds and the other waits, while `meanwhile` runs. */
  async contend(first: Player, second: Player, name: string, meanwhile: () => Promise<unknown>) {
    const held = await this.hold(first, name);
    const [metadata, queuedMs] = [this.nextMetadata(), Date.now()];
    const acquiring = second.client.acquire(name, { ...LONG, metadata });
    const isQueued = async () =>
      (await first.client.get(name, { deadlineMs: 60_000 })).waiters === 1;
    await waitFor('the waiter', isQueued);
    const waiter = { name, client: second.label, metadata };
    const wait = this.add({ ...waiter, kind: 'wait', start: [queuedMs, Date.now()] }, 0);
    await this.mark();
    await meanwhile();
    await this.mark();
    await held.end();
    const lease = await acquiring;
    Object.assign(wait, { token: lease.token, end: held.span.end, cause: /^granted$/ });
    const span = this.add({ ...waiter, kind: 'hold', start: held.span.end! }, lease.token);
    await this.end(span, /^released$/, () => lease.release(LONG.deadlineMs));
  }

  /** The waiter gives up, and an operator then ends the hold. */
  async timeOutAndForce(first: Player, { client, label }: Player, name: string): Promise<void> {
    const { span } = await this.hold(first, name);
    const metadata = this.nextMetadata();
    const [error, time] = await timed(() =>
      client.acquire(name, { ...LONG, waitMs: 300, metadata }).catch((thrown: unknown) => thrown),
    );
    if (!isHoldfastError(error, 'WAIT_TIMEOUT')) throw error;
    const wait = this.add({ kind: 'wait', name, client: label, metadata, start: time }, 0);
    Object.assign(wait, { end: time, cause: /^wait_timeout$/ });
    const why = { ...WHY, deadlineMs: 60_000 };
    await this.end(span, /^forced$/, () =>
      client.admin.forceRelease(name, { token: span.token }, why),
    );
  }

  async crash({ client }: Player, endpoints: string, name: string): Promise<void> {
    const metadata = this.nextMetadata();
    const words = [CRASHER, endpoints, name, metadata, `${CRASHER_TTL_MS}`];
    const startMs = Date.now();
    const child = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'] });
    const [token] = await once(child.stdout, 'data');
    const start: Between = [startMs, Date.now()];
    const span = this.add(
      { kind: 'hold', name, client: 'crasher', metadata, start },
      Number(token),
    );
    child.kill('SIGKILL');
    // A get leaves out a lease that is overdue, even before the entry that ends it.
    const isOver = async () =>
      (await client.explain({ name })).says.some((line) => /event: ended/.test(line));
    await waitFor('the expiry', isOver);
    Object.assign(span, { end: [startMs, Date.now()], cause: /expired$/ });
  }

  private nextMetadata(): string {
    return `job ${this.spans.length}`;
  }

  private add(known: Omit<Recorded, 'token' | 'end' | 'cause'>, token: number): Recorded {
    this.spans.push({ ...known, token, end: null, cause: null });
    return this.spans.at(-1)!;
  }

  private async end(span: Recorded, cause: RegExp, step: () => Promise<unknown>): Promise<void> {
    [, span.end] = await timed(step);
    span.cause = cause;
  }
}
