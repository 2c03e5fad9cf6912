/**
 * The upgrades and downgrades of one lease, sent one at a time in the order of their calls.
 *
 * Invariant: the lease counts as exclusive only while no downgrade of it can take effect. A request
 * whose outcome is unknown may still be applied, so it is settled before the next is sent.
 */
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { isOver } from '../connection/cleanup-queue.js';
import { numberAt, withBusyName } from '../connection/reply.js';
import type { ClientDependencies } from '../dependencies.js';
import { ErrorCode, explainUnknown, HoldfastError, isHoldfastError } from '../errors.js';
import { ignore } from '../mark-handled.js';
import type { LockMode } from '../terms.js';
import { TimeLeft } from '../time/time-left.js';
import { withinDeadline } from '../time/within-deadline.js';
import type { Hold } from './hold.js';

/** What a conversion reads and changes of its lease. */
export interface Convertible {
  readonly leaseId: Uint8Array;
  readonly names: readonly string[];
  readonly hold: Hold;
  mode: LockMode;
  token: number;
  revision: number;
}

type Command = typeof Commands.Upgrade | typeof Commands.Downgrade;

export class Conversions {
  readonly #dependencies: ClientDependencies;
  readonly #lease: Convertible;
  /** Resolves when every conversion so far has settled. */
  #last: Promise<unknown> = Promise.resolve();
  #downgradesAsked = 0;
  #undecided: PackValue[] | undefined;

  constructor(dependencies: ClientDependencies, lease: Convertible) {
    this.#dependencies = dependencies;
    this.#lease = lease;
  }

  /** Resolves with the new token. */
  upgrade(deadlineMs: number): Promise<number> {
    return this.#enqueue(Commands.Upgrade, deadlineMs);
  }

  downgrade(deadlineMs: number): Promise<number> {
    this.#downgradesAsked += 1;
    this.#lease.mode = 'shared';
    return this.#enqueue(Commands.Downgrade, deadlineMs);
  }

  #enqueue(command: Command, deadlineMs: number): Promise<number> {
    const { context } = this.#dependencies;
    const timeLeft = new TimeLeft(context.clock, deadlineMs);
    const downgrades = this.#downgradesAsked;
    const before = this.#last;
    const converted = withinDeadline(context, before, {
      what: `an earlier upgrade or downgrade of ${this.#lease.names[0]}`,
      deadlineMs,
      signal: undefined,
      codeAtDeadline: () => ErrorCode.DeadlinePassed,
    }).then(() => this.#convert(command, timeLeft, downgrades));
    this.#last = Promise.allSettled([before, converted]).then(ignore);
    return converted;
  }

  async #convert(command: Command, timeLeft: TimeLeft, downgrades: number): Promise<number> {
    const lease = this.#lease;
    let reply: Reply;
    try {
      if (this.#undecided !== undefined)
        await this.#send(this.#undecided, timeLeft).catch(unlessBusy);
      const request = this.#dependencies.context.clock.randomId();
      reply = await this.#send(
        operationOf(command, { lease: lease.leaseId }, { request }),
        timeLeft,
      );
    } catch (error) {
      if (isOver(error)) lease.hold.lose(error);
      explainUnknown(withBusyName(error, lease.names), command);
    }
    this.#checkLive();
    const token = numberAt(reply.fields, 0);
    if (token !== lease.token) lease.revision = token;
    lease.token = token;
    if (command === Commands.Upgrade && downgrades === this.#downgradesAsked) {
      lease.mode = 'exclusive';
    }
    return token;
  }

  async #send(operation: PackValue[], timeLeft: TimeLeft): Promise<Reply> {
    this.#checkLive();
    const call = this.#dependencies.leader.call({
      operation,
      deadlineMs: timeLeft.ms,
      isLogged: true,
      isOwnRequest: true,
      isEssential: operation[0] === Commands.Downgrade.number,
    });
    try {
      const reply = await call.result;
      this.#undecided = undefined;
      return reply;
    } catch (error) {
      if (isHoldfastError(error, 'LOCK_BUSY')) this.#undecided = undefined;
      else if (call.mayHaveEffect) this.#undecided = operation;
      throw error;
    }
  }

  #checkLive(): void {
    const { hold } = this.#lease;
    if (hold.isLive) return;
    const details = { leaseEnd: 'released' } as const;
    throw hold.error ?? new HoldfastError(ErrorCode.StaleLease, { details });
  }
}

function unlessBusy(error: unknown): void {
  if (!isHoldfastError(error, 'LOCK_BUSY')) throw error;
}
