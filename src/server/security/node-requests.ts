/**
 * Sends a node's own operations to the leader, and repeats them until they are decided. After a
 * lost reply an audit note can therefore appear twice.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { FORWARD_SLACK_MS } from '../../gateway/limits.js';
import type { Forwarding } from '../../gateway/upstream/leader-upstream.js';
import { NODE_CALLER } from '../../gateway/upstream/upstream-caller.js';
import { type LeaderAwareReplica, UpstreamPool } from '../../gateway/upstream/upstream-pool.js';
import { REQUEST_DEADLINE_DEFAULT_MS } from '../../limits.js';
import { ErrorCode, errorRow } from '../../schema/errors.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { NOTES_WAITING_MAX } from '../limits.js';

const RETRY_MS = 250;

function isTransient({ code }: Reply): boolean {
  if (code === ErrorCode.Ok || code === ErrorCode.Limit) return false;
  return code === ErrorCode.DeadlinePassed || errorRow(code).retryable;
}

export class NodeRequests {
  private pool: UpstreamPool | null = null;
  private waiting = 0;
  private isClosed = false;

  constructor(
    private readonly replica: LeaderAwareReplica,
    private readonly nodeId: number,
    private readonly forwarding: Forwarding,
  ) {}

  /** Resolves with the final reply; null if it is given up first, or too many wait already. */
  async send(operation: PackValue[], isWanted = (): boolean => true): Promise<Reply | null> {
    if (this.waiting >= NOTES_WAITING_MAX) return null;
    this.waiting += 1;
    // The caller may be inside the replica.
    await null;
    let reply: Reply | null = null;
    while (!this.isClosed && isWanted()) {
      reply = await this.attempt(operation);
      if (reply !== null && !isTransient(reply)) break;
      reply = null;
      await delay(RETRY_MS, undefined, { ref: false });
    }
    this.waiting -= 1;
    return reply;
  }

  close(): void {
    this.isClosed = true;
    this.pool?.close();
  }

  private attempt(operation: PackValue[]): Promise<Reply | null> {
    this.pool ??= new UpstreamPool(this.replica, this.nodeId, NODE_CALLER, this.forwarding);
    const upstream = this.pool.toLeader();
    if (upstream === null) return Promise.resolve(null);
    return new Promise((resolve) => {
      const caller = { onReply: resolve, onLost: () => resolve(null) };
      upstream.send(operation, REQUEST_DEADLINE_DEFAULT_MS, 0, FORWARD_SLACK_MS, caller);
    });
  }
}
