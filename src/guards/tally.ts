/**
 * Counts a guard's accepted and refused writes. An optional observer is called after each decision
 * and cannot change it.
 */
import { brand } from '../client/brand.js';
import { checkFunction, checkObject } from './arguments.js';
import type { Fence } from './fence.js';

/** One decision of a guard. */
export interface GuardEvent {
  /** Which guard, such as `postgres`. */
  readonly resource: string;
  readonly lock: string;
  /** The write's token. */
  readonly offered: number;
  /** The mark that it was compared with; 0 if the resource did not report it. */
  readonly seen: number;
}

/** Called after every decision. Its exceptions and rejections are counted and otherwise ignored. */
export interface GuardObserver {
  onAccepted?(event: GuardEvent): void;
  onRefused?(event: GuardEvent): void;
  /** A barrier or a migration raised the mark. */
  onRaised?(event: GuardEvent): void;
  /** A write's outcome is unknown. */
  onUnknown?(event: GuardEvent): void;
}

const HOOKS = ['onAccepted', 'onRefused', 'onRaised', 'onUnknown'] as const;
type Hook = (typeof HOOKS)[number];

export class Tally {
  accepted = 0;
  refused = 0;
  raised = 0;
  unknown = 0;
  /** Errors of the observer. */
  observerErrors = 0;

  /** @param resource name of the guard in events and messages. */
  constructor(
    readonly resource: string,
    private readonly observer: GuardObserver = {},
  ) {
    checkObject('observer', observer);
    for (const hook of HOOKS) {
      if (observer[hook] !== undefined) checkFunction(hook, observer[hook]);
    }
  }

  onAccepted(fence: Fence, seen: number): void {
    this.accepted += 1;
    this.notify('onAccepted', fence, seen);
  }

  onRefused(fence: Fence, seen: number): void {
    this.refused += 1;
    this.notify('onRefused', fence, seen);
  }

  onRaised(fence: Fence, seen: number): void {
    this.raised += 1;
    this.notify('onRaised', fence, seen);
  }

  onUnknown(fence: Fence): void {
    this.unknown += 1;
    this.notify('onUnknown', fence, 0);
  }

  private notify(hook: Hook, { lock, token }: Fence, seen: number): void {
    // A failing observer must not make a successful write appear to have failed.
    const onError = (): void => {
      this.observerErrors += 1;
    };
    try {
      const event = { resource: this.resource, lock, offered: token, seen };
      // The type says void, but the hook may be async.
      const returned: unknown = this.observer[hook]?.(event);
      if (returned !== undefined) Promise.resolve(returned).catch(onError);
    } catch {
      onError();
    }
  }
}
brand(Tally, 'Tally');
