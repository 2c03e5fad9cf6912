/**
 * One acquire's share of a lease. Reentrant acquires give a lease several handles, which the
 * cluster cannot tell apart, so the rule that only the sole reader may upgrade is applied to them
 * here.
 *
 * A handle that was entered inside another one counts as awaited by it. Any other two handles may
 * run concurrently, as far as their turns allow.
 */
import { ErrorCode, HoldfastError } from '../errors.js';
import type { KeptOptions } from './kept-options.js';
import type { OwnedLease } from './owned-lease.js';
import { Turn } from './turns.js';

const NONE: readonly Handle[] = [];

export class Handle {
  isReleased = false;
  /** The number of this handle's upgrades that have not settled. */
  upgrades = 0;
  /** Called when the program reads the token or the signal through this handle. */
  onRead: (() => void) | undefined = undefined;
  /** Which counter of the OwnedLease includes this handle while the program has it. */
  #use: 'works' | 'plainUses' | undefined;
  /** A lease's first handle gets its turn only when a reentrant call enters it. */
  #turn: Turn | undefined;
  /** True while it relies on exclusivity. */
  #isWriter = false;
  /** True while it relies on an exclusivity that it has got by an upgrade. */
  #hasUpgraded = false;
  /** True once another handle may have written since this one began to read. */
  #isOvertaken = false;
  /** The lease's unreleased handles. Undefined until there is a second one. */
  #open: Set<Handle> | undefined;
  readonly #enclosing: readonly Handle[] = NONE;

  /** `parent` is the handle inside whose withLock this one is acquired. */
  constructor(
    readonly ownedLease: OwnedLease,
    isWriter: boolean,
    parent?: Handle,
  ) {
    this.#isWriter = isWriter;
    if (parent === undefined) return;
    this.#enclosing = [parent, ...parent.#enclosing.filter(({ isReleased }) => !isReleased)];
    // An exclusive acquire inside a shared one is checked like an upgrade.
    const upgrades = isWriter && (ownedLease.keptOptions.mode === 'shared' || !parent.#isWriter);
    if (upgrades && this.#isOutdated) {
      const message = `${this.#refusal}, so the lease does not cover exclusive here`;
      throw new HoldfastError(ErrorCode.ModeMismatch, { message, details: { capacity: 0 } });
    }
    parent.#open ??= new Set([parent]);
    this.#open = parent.#open.add(this);
    if (upgrades) this.#overtake();
    else if (!isWriter) this.#isOvertaken = this.#beside().some((other) => other.#hasUpgraded);
  }

  /** True unless the lease has another unreleased handle. */
  get isAlone(): boolean {
    return (this.#open?.size ?? 1) === 1;
  }

  /** True if another handle relies on exclusivity, or is about to. */
  get hasOtherWriter(): boolean {
    const isWriting = (other: Handle): boolean =>
      other.#isWriter || (other.upgrades > 0 && !other.#isOutdated);
    return [...(this.#open ?? NONE)].some((other) => other !== this && isWriting(other));
  }

  /** Throws LOCK_BUSY unless what this handle has read is still current. */
  checkUpgrade(): void {
    if (this.#isWriter) return;
    if (!this.#isOutdated && !this.#beside().some((other) => other.#hasUpgraded)) return;
    const details = { name: this.ownedLease.name };
    throw new HoldfastError(ErrorCode.LockBusy, { message: this.#refusal, details });
  }

  startWriting(): void {
    if (!this.#isWriter || this.ownedLease.keptOptions.mode !== 'exclusive') this.#overtake();
  }

  #overtake(): void {
    this.#isWriter = this.#hasUpgraded = true;
    for (const other of this.#beside()) other.#isOvertaken ||= !other.#isWriter;
  }

  stopWriting(): void {
    this.#isWriter = this.#hasUpgraded = false;
  }

  /** Counts the handle as in use: by a withLock (`works`), or by any other call's result. */
  beginUse(use: 'works' | 'plainUses'): void {
    this.#use = use;
    this.ownedLease[use] += 1;
  }

  /** Queues among the calls inside `parent`. */
  takeTurn(asked: KeptOptions, parent: Handle): Turn {
    parent.#turn ??= new Turn(this.ownedLease.keptOptions);
    this.#turn = new Turn(asked, parent.#turn);
    return this.#turn;
  }

  /** Returns true if this was the last handle of its lease. */
  release(): boolean {
    if (this.#use !== undefined) this.ownedLease[this.#use] -= 1;
    this.#use = undefined;
    this.#turn?.end();
    this.isReleased = true;
    this.stopWriting();
    this.#open?.delete(this);
    return (this.#open?.size ?? 0) === 0;
  }

  /** The enclosing handles count too, because a nested call may write what they have read. */
  get #isOutdated(): boolean {
    return [this, ...this.#enclosing].some((each) => each.#isOvertaken && !each.isReleased);
  }

  get #refusal(): string {
    return `a concurrent reentrant call has upgraded ${this.ownedLease.name} since this one began`;
  }

  /** The other unreleased handles, without those that enclose this one. */
  #beside(): Handle[] {
    const others = [...(this.#open ?? NONE)];
    return others.filter((other) => other !== this && !this.#enclosing.includes(other));
  }
}
