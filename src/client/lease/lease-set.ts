/**
 * Several leases, each with its own token, acquired one at a time. Every client uses the byte order
 * of the names, which prevents deadlock.
 */
import { shown } from '../arguments.js';
import { type CallOptions, checkEndDeadline } from '../call-options.js';
import { badRequest } from '../errors.js';
import { markHandled } from '../mark-handled.js';
import { checkDistinctNames } from '../options.js';
import { Lease } from './lease.js';

/** Leases held together. Released together, the last acquired first. */
export class LeaseSet implements AsyncDisposable {
  /** In the order of the names' bytes. */
  readonly leases: readonly Lease[];
  /** Aborts as soon as one of the leases is lost. */
  readonly signal: AbortSignal;

  /** Programs call client.acquireInOrder. */
  constructor(leases: readonly Lease[]) {
    this.leases = leases;
    this.signal = AbortSignal.any(leases.map((lease) => lease.signal));
  }

  /** The lease of `name`. Throws BAD_REQUEST `name` when it is not among them. */
  get(name: string): Lease {
    const found = this.leases.find((lease) => lease.name === name);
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
  release(deadline?: number | CallOptions): Promise<void> {
    return markHandled(this.#release(deadline));
  }

  /** Releases all; what fails is counted. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.leases.toReversed().map((lease) => lease.dispose()));
  }

  async #release(deadline: number | CallOptions | undefined): Promise<void> {
    checkEndDeadline('release', deadline, 0);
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

const ENCODER = new TextEncoder();

/** The names in byte order. Throws BAD_REQUEST for none, a bad or a repeated one. */
export function inByteOrder(given: readonly string[]): string[] {
  const names = checkDistinctNames('acquireInOrder', given);
  if (names.length !== given.length) throw badRequest('name', 'a name stands twice');
  const keyed = names.map((name) => ({ name, bytes: ENCODER.encode(name) }));
  keyed.sort((one, other) => Buffer.compare(one.bytes, other.bytes));
  return keyed.map(({ name }) => name);
}
