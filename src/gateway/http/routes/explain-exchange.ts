/**
 * Runs an explain request without a lock name, which takes several reads. Reads have no effect, so
 * a disconnect needs no cleanup.
 */

import { ERROR_CODE_MIN, ErrorCode } from '../../../schema/errors.js';
import {
  type ExplainStep,
  type ExplainSteps,
  isUnavailable,
} from '../../../views/explain/question.js';
import type { Reply } from '../../../wire/client/reply-decoder.js';
import { FORWARD_SLACK_MS } from '../../limits.js';
import type { Caller, Upstream } from '../../upstream/upstream.js';
import { answerError, answerJson, answerRefusal, type NodeInfo } from '../requests/answer.js';
import { guarded } from '../requests/guarded-caller.js';
import type { HttpCall } from '../requests/http-call.js';

export class ExplainExchange implements Caller {
  private step: ExplainStep | null = null;
  private readonly untilMs: number;

  constructor(
    private readonly call: HttpCall,
    private readonly upstream: Upstream,
    private readonly steps: ExplainSteps,
    deadlineMs: number,
    private readonly nodeInfo: () => NodeInfo,
    /** Called once with the status, or 0 if the client disconnected. */
    private readonly onDone: (status: number) => void,
  ) {
    this.untilMs = performance.now() + deadlineMs;
  }

  start(): void {
    this.advance(null);
  }

  onReply(reply: Reply): void {
    const isRefused = reply.code >= ERROR_CODE_MIN;
    if (this.call.isOver) this.onDone(0);
    else if (!isRefused) this.advance(reply);
    else if (this.step?.mayBeRefused === true && isUnavailable(reply.code)) this.advance(null);
    else this.onDone(answerRefusal(this.call, this.nodeInfo(), reply, {}));
  }

  onLost(): void {
    const message = 'this node did not answer in time';
    this.onDone(answerError(this.call, this.nodeInfo(), ErrorCode.NoQuorum, message));
  }

  private advance(reply: Reply | null): void {
    const next = this.step === null ? this.steps.next() : this.steps.next(reply);
    if (next.done === true) {
      answerJson(this.call, this.nodeInfo(), 200, next.value);
      this.onDone(200);
      return;
    }
    this.step = next.value;
    const leftMs = Math.max(1, Math.floor(this.untilMs - performance.now()));
    this.upstream.send(next.value.operation, leftMs, 0, FORWARD_SLACK_MS, guarded(this.call, this));
  }
}
