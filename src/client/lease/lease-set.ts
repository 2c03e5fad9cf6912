/** The leases of one acquireInOrder, each with its own token, and the order of their names. */

import { shown } from '../arguments.js';
import { brand } from '../brand.js';
import { checkRelease, type ReleaseOptions } from '../call-options.js';
import { badRequest } from '../errors.js';
import { showInLogs } from '../inspect.js';
import { markHandled } from '../mark-handled.js';
import { checkDistinctNames } from '../options.js';
import type { HoldState } from './hold.js';
import { Lease } from './lease.js';

const WORST_FIRST = ['lost', 'released', 'jeopardy'] as const;

/** Leases held together. Released together, the last acquired first. */
export class LeaseSet implements AsyncDisposable {
  /** In the order of the names' bytes. */
  readonly leases: readonly Lease[];
  readonly #signal: AbortSignal;

  /** Programs call client.acquireInOrder. */
  constructor(leases: readonly Lease[]) {
    this.leases = leases;
    this.#signal = AbortSignal.any(leases.map((lease) => lease.signal));
  }

  /** Aborts as soon as one of the leases is lost. Reads the clock when it is read. */
  get signal(): AbortSignal {
    for (const lease of this.leases) lease.remainingMs();
    return this.#signal;
  }

  /** The worst state among the leases: `lost`, `released`, `jeopardy`, then `held`. */
  get state(): HoldState {
    const states = this.leases.map((lease) => lease.state);
    return WORST_FIRST.find((state) => states.includes(state)) ?? 'held';
  }

  /** Resolves when all leases are held at once. Rejects as Lease.ready does. */
  ready(): Promise<void> {
    return markHandled(this.#ready());
  }

  /** The lease of a relative or full name. Throws BAD_REQUEST `name` if there is none. */
  get(name: string): Lease {
    const found =
      this.leases.find((lease) => lease.relativeName === name) ??
      this.leases.find((lease) => lease.name === name);
    if (found === undefined) throw badRequest('name', `${shown(name)} is not in this set`);
    return found;
  }

  /** True while every lease is held. */
  get isHeld(): boolean {
    return this.leases.every((lease) => lease.state === 'held');
  }

  /** Milliseconds until the first safe deadline. */
  remainingMs(): number {
    return this.leases.reduce((least, lease) => Math.min(least, lease.remainingMs()), Infinity);
  }

  /** Releases all, as Lease.release does. Rejects with the first failure; it has the others. */
  release(deadline?: number | ReleaseOptions): Promise<void> {
    return markHandled(this.#release(deadline));
  }

  /** Releases all; what fails is counted. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.leases.toReversed().map((lease) => lease.dispose()));
  }

  async #ready(): Promise<void> {
    while (!this.isHeld) await Promise.all(this.leases.map((lease) => lease.ready()));
  }

  async #release(deadline: number | ReleaseOptions | undefined): Promise<void> {
    checkRelease(deadline, 0);
    const releases = this.leases
      .toReversed()
      .map((lease) => Lease.counted(lease, lease.release(deadline)));
    const failures = (await Promise.all(releases)).filter((failure) => failure !== undefined);
    const [first, ...others] = failures;
    if (first === undefined) return;
    first.suppressed.push(...others);
    throw first;
  }
}
brand(LeaseSet, 'LeaseSet');
showInLogs(LeaseSet, ['state', 'leases']);

const ENCODER = new TextEncoder();

/** The names in byte order. Throws BAD_REQUEST for none, a bad or a repeated one. */
export function inByteOrder(given: readonly string[]): string[] {
  const names = checkDistinctNames('acquireInOrder', given);
  if (names.length !== given.length) throw badRequest('name', 'a name stands twice');
  const keyed = names.map((name) => ({ name, bytes: ENCODER.encode(name) }));
  keyed.sort((one, other) => Buffer.compare(one.bytes, other.bytes));
  return keyed.map(({ name }) => name);
}
