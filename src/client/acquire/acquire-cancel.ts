/**
 * The cancel of an acquire that may have reached the cluster. Its reply and that of the acquire
 * agree, because one log entry decided.
 */

import { REQUEST_DEADLINE_MAX_MS } from '../../limits.js';
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import type { Call } from '../connection/call.js';
import { grantAt } from '../connection/reply.js';
import { ErrorCode, HoldfastError, isRedirect } from '../errors.js';
import type { SessionCore } from '../session/session-core.js';
import { Route } from '../shards/route.js';
import type { Router } from '../shards/router.js';
import type { Shard } from '../shards/shard.js';
import { cancelled, type OwnedPlan } from './acquire-plan.js';
import { enqueueRelease, leaseRefOf } from './unwanted-grant.js';

export class AcquireCancel {
  readonly #router: Router;
  readonly #shard: Shard;
  readonly #plan: OwnedPlan;
  readonly #sessionCore: SessionCore | null;
  readonly #request: number | string | Uint8Array;

  constructor(
    router: Router,
    shard: Shard,
    plan: OwnedPlan,
    sessionCore: SessionCore | null,
    request: number | string | Uint8Array,
  ) {
    this.#router = router;
    this.#shard = shard;
    this.#plan = plan;
    this.#sessionCore = sessionCore;
    this.#request = request;
  }

  /** Cancels the request at once. The answer settles `call`, unless its own reply comes first. */
  send(call: Call, deadlineMs: number): void {
    const cancel = this.#shard.leader.call({
      operation: this.#operation(),
      deadlineMs,
      isLogged: true,
      isEssential: true,
      ...(this.#sessionCore === null ? {} : { binding: this.#sessionCore }),
    });
    cancel.result.then(
      (reply) => this.#onCancelled(call, reply),
      (error: unknown) => this.#onCancelFailed(call, error),
    );
  }

  /** Fields of the answer: the code of the final result, and the grant if there was one. */
  #onCancelled(call: Call, reply: Reply): void {
    if (call.isSettled) return;
    const [cause, ...grant] = reply.fields;
    if (cause === ErrorCode.Ok && grant.length > 0) {
      call.settle({ ...reply, fields: grant });
    } else if (
      typeof cause !== 'number' ||
      cause === ErrorCode.Cancelled ||
      cause === ErrorCode.WrongShard
    ) {
      call.fail(cancelled(this.#plan, 'none'));
    } else {
      call.fail(new HoldfastError(cause, { outcome: 'none' }));
    }
  }

  #onCancelFailed(call: Call, error: unknown): void {
    if (isRedirect(error)) {
      call.fail(cancelled(this.#plan, call.mayHaveEffect ? 'unknown' : 'none'));
      return;
    }
    const message = `the cancel of ${this.#plan.name} was not answered: it may be granted yet`;
    call.fail(new HoldfastError(ErrorCode.UnknownOutcome, { message, cause: error }));
  }

  /** Cancels the request in the background, and gives back its grant if there is one. */
  enqueue(): Promise<void> {
    const { ownerEntry } = this.#plan;
    ownerEntry?.retain();
    return new Promise((resolve) => {
      const settle = (): void => {
        if (typeof this.#request === 'number') this.#sessionCore?.settle(this.#request);
        ownerEntry?.drop();
        resolve();
      };
      this.#enqueueAt(this.#route(), settle);
    });
  }

  #route(): Route {
    const route = new Route(this.#router, this.#plan.name, this.#shard);
    route.checkedEpoch = this.#plan.fields.checkedEpoch ?? null;
    return route;
  }

  #enqueueAt(route: Route, settle: () => void): void {
    const { shard } = route;
    const { counters } = shard.context;
    const drop = (): void => {
      counters.debtsDropped += 1;
      settle();
    };
    shard.cleanup.enqueue({
      operation: this.#operation(route),
      ...(this.#sessionCore === null ? {} : { binding: this.#sessionCore }),
      onDone: (reply) => {
        settle();
        if (reply.fields[0] !== ErrorCode.Ok || reply.fields.length === 1) return;
        counters.grantsReturned += 1;
        enqueueRelease(shard, leaseRefOf(this.#plan, grantAt(reply.fields, 1)));
      },
      onDropped: settle,
      onRedirect: (error) => {
        const followed = route.follow(error, this.#router.timeLeft(REQUEST_DEADLINE_MAX_MS));
        followed.then(() => this.#enqueueAt(route, settle), drop);
      },
    });
  }

  #operation({ checkedEpoch } = this.#route()): PackValue[] {
    const session = this.#sessionCore?.idBytes ?? null;
    const isRouted = session === null && this.#router.mapCache.isSharded;
    const routing = isRouted && { lockName: this.#plan.name, checkedEpoch };
    return operationOf(Commands.Cancel, { target: this.#request, ...routing }, { session });
  }
}
