/**
 * Finds the sample of cluster time that gives a grant its safe deadline. A grant without a fresh
 * sample is renewed before it becomes a lease.
 */

import type { Reply } from '../../wire/client/reply-decoder.js';
import { isOver } from '../calls/cleanup-queue.js';
import type { Call } from '../connection/call.js';
import { type Grant, numberAt } from '../connection/reply.js';
import type { Sample } from '../connection/time-sample.js';
import type { HoldfastError } from '../errors.js';
import { boundOf, remainingMs } from '../lease/deadline.js';
import { periodOf } from '../lease/owned-lease.js';
import type { LeaseRef, LeaseUser } from '../lease/releases.js';
import { renewOperation } from '../lease/renew-operation.js';
import type { Resolver } from '../results.js';
import type { Shard } from '../shards/shard.js';
import type { Instant } from '../time/clock.js';
import type { OwnedPlan } from './acquire-plan.js';
import { enqueueRelease, leaseRefOf } from './unwanted-grant.js';

/** A grant with less than this share of its TTL left is renewed before it is returned. */
const FRESH_SHARE = 0.5;

/**
 * The sample that keeps the grant longest. With none that leaves half the TTL, the lease is
 * renewed first. So is a replay of the caller's request id: its lease may have been released.
 */
export function freshSample(
  shard: Shard,
  plan: OwnedPlan,
  call: Call,
  reply: Reply,
  grant: Grant,
  now: Instant,
): Sample | undefined {
  if (reply.isReplay && plan.requestId !== null) return undefined;
  const { clock, loopDelay, sample: newest } = shard.context;
  const own = call.sample;
  const leftMs = (sample: Sample | undefined, delayMs: number): number =>
    sample === undefined
      ? Number.NEGATIVE_INFINITY
      : remainingMs(clock, boundOf(sample, grant.deadlineMs), now, delayMs);
  const best = leftMs(newest, 0) >= leftMs(own, 0) ? newest : own;
  return leftMs(best, loopDelay.ms) >= periodOf(grant) * FRESH_SHARE ? best : undefined;
}

/** A grant with a sample that gives it a safe deadline. */
export interface FreshGrant {
  readonly grant: Grant;
  readonly sample: Sample;
}

/** The renewal that confirms a grant. If it fails, the grant is given back. */
export class GrantRenewal implements LeaseUser {
  readonly #shard: Shard;
  readonly #plan: OwnedPlan;
  readonly #grant: Grant;
  readonly #lease: LeaseRef;
  #call: Call | undefined;
  /** Set when another call of this client released the lease of this request id. */
  #released: HoldfastError | undefined;

  constructor(shard: Shard, plan: OwnedPlan, grant: Grant) {
    this.#shard = shard;
    this.#plan = plan;
    this.#grant = grant;
    this.#lease = leaseRefOf(plan, grant);
  }

  /** Settles `result` in the step in which it stops using the lease, so no release is missed. */
  async run(deadlineMs: number, result: Resolver<FreshGrant>): Promise<void> {
    const { releases } = this.#shard;
    let fresh: FreshGrant;
    releases.addUser(this.#lease, this);
    try {
      if (this.#released !== undefined) throw this.#released;
      fresh = await this.#renew(deadlineMs);
      if (this.#released !== undefined) throw this.#released;
    } catch (error) {
      result.reject(error);
      return;
    } finally {
      releases.removeUser(this.#lease, this);
    }
    result.resolve(fresh);
  }

  fail(error: HoldfastError): void {
    this.#call?.fail(error);
  }

  onReleasedElsewhere(error: HoldfastError): void {
    this.#released = error;
    this.fail(error);
  }

  async #renew(deadlineMs: number): Promise<FreshGrant> {
    const grant = this.#grant;
    const call = this.#shard.leader.call({
      operation: renewOperation(grant.leaseId, null, null),
      deadlineMs,
      isLogged: true,
      isEssential: true,
    });
    this.#call = call;
    try {
      const { fields } = await call.result;
      const times = { deadlineMs: numberAt(fields, 0), ttlMs: numberAt(fields, 1) };
      // An earlier call with this request id may have upgraded the lease.
      const token = this.#plan.keptOptions.mode === 'shared' ? numberAt(fields, 2) : grant.token;
      return { grant: { ...grant, token, ...times }, sample: call.provenSample };
    } catch (error) {
      if (!isOver(error)) {
        this.#shard.releases.removeUser(this.#lease, this);
        enqueueRelease(this.#shard, this.#lease);
      }
      throw error;
    }
  }
}
