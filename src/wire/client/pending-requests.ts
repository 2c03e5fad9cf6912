/** The unanswered requests of one connection, by correlation id, in the order they were added. */

import { CORRELATION_MAX } from '../../limits.js';
import { ErrorCode } from '../../schema/errors.js';
import type { Reply } from './reply-decoder.js';

/** Hello is the first request on every connection. */
export const HELLO_CORRELATION = 1;

export interface ReplyHandler<Request> {
  /** Called repeatedly for a request that is queued or is a watch. */
  onReply(request: Request, reply: Reply): void;
  /** A message to the whole connection (correlation id 0). */
  onNotice(reply: Reply): void;
  /** A reply to a request that is no longer pending. */
  onLateReply?(): void;
}

const CAPACITY_MIN = 16;

/**
 * A table indexed by the low bits of the id. A Map would do, but with this much turnover its
 * discarded tables keep finished requests alive until a full garbage collection.
 */
export class PendingRequests<Request> {
  size = 0;
  private last = HELLO_CORRELATION;
  /** 0 marks a free slot. The table is at most half full, and its length is a power of two. */
  private ids = new Uint32Array(CAPACITY_MIN);
  private requests: (Request | undefined)[] = new Array(CAPACITY_MIN).fill(undefined);

  /** Stores `request` under an unused correlation id, and returns the id. */
  add(request: Request): number {
    if (2 * this.size >= this.ids.length) this.grow();
    let slot: number;
    do {
      this.last = this.last === CORRELATION_MAX ? 1 : this.last + 1;
      slot = this.slotOf(this.last);
    } while (this.ids[slot] !== 0);
    this.ids[slot] = this.last;
    this.requests[slot] = request;
    this.size += 1;
    return this.last;
  }

  get(id: number): Request | undefined {
    const slot = this.slotOf(id);
    return this.ids[slot] === id ? this.requests[slot] : undefined;
  }

  delete(id: number): void {
    const slot = this.slotOf(id);
    if (this.ids[slot] !== id || id === 0) return;
    this.ids[slot] = 0;
    this.requests[slot] = undefined;
    this.size -= 1;
  }

  /** The ids of the requests that `isWanted`, oldest first. */
  select(isWanted: (request: Request) => boolean): number[] {
    const ids: number[] = [];
    this.requests.forEach((request, slot) => {
      if (request !== undefined && isWanted(request)) ids.push(this.ids[slot] as number);
    });
    const ageOf = (id: number): number => (this.last - id + CORRELATION_MAX) % CORRELATION_MAX;
    return ids.sort((one, other) => ageOf(other) - ageOf(one));
  }

  /** A copy of the requests, oldest first. */
  values(): Request[] {
    return this.select(() => true).map((id) => this.get(id) as Request);
  }

  clear(): void {
    this.ids.fill(0);
    this.requests.fill(undefined);
    this.size = 0;
  }

  private slotOf(id: number): number {
    return id & (this.ids.length - 1);
  }

  private grow(): void {
    const { ids, requests } = this;
    this.ids = new Uint32Array(2 * ids.length);
    this.requests = new Array(2 * ids.length).fill(undefined);
    ids.forEach((id, slot) => {
      if (id === 0) return;
      this.ids[this.slotOf(id)] = id;
      this.requests[this.slotOf(id)] = requests[slot];
    });
  }

  /** Passes `reply` to `handler`. A final reply first removes its request. */
  route(reply: Reply, handler: ReplyHandler<Request>): void {
    const { correlation, code } = reply;
    const request = this.get(correlation);
    if (request !== undefined) {
      if (code !== ErrorCode.Queued && code !== ErrorCode.Watching) this.delete(correlation);
      handler.onReply(request, reply);
    } else if (correlation === 0) {
      handler.onNotice(reply);
    } else {
      handler.onLateReply?.();
    }
  }
}
