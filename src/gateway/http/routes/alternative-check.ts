/**
 * Compares a new binding with those that its principal has. The read is linearizable, so it sees a
 * binding that was just made through another node.
 */
import { Commands } from '../../../schema/commands.js';
import { ErrorCode } from '../../../schema/errors.js';
import { conditionsInJson, siblingsOf } from '../../../views/binding-json.js';
import type { Json } from '../../../views/event-json.js';
import { alternativeSlip } from '../../../views/rule-slips.js';
import { operationOf } from '../../../wire/client/encode.js';
import type { Reply } from '../../../wire/client/reply-decoder.js';
import { FORWARD_SLACK_MS } from '../../limits.js';
import type { Caller, Upstream } from '../../upstream/upstream.js';
import { answerBad, answerError, answerRefusal, type NodeInfo } from '../requests/answer.js';
import { guarded } from '../requests/guarded-caller.js';
import type { HttpCall } from '../requests/http-call.js';

export interface NewBinding {
  /** The parameters of the request, with `principal`. */
  readonly binding: Json;
  msLeft(): number;
  /** Called unless the call is refused. */
  proceed(): void;
}

export class AlternativeCheck implements Caller {
  private readonly rows: Json[] = [];

  constructor(
    private readonly call: HttpCall,
    private readonly local: Upstream,
    private readonly asked: NewBinding,
    private readonly nodeInfo: () => NodeInfo,
    /** Called with the status if the call is refused, or 0 if the client disconnected. */
    private readonly onDone: (status: number) => void,
  ) {}

  start(cursor: string | null = null): void {
    const read = operationOf(Commands.Bindings, { cursor });
    this.local.send(read, this.asked.msLeft(), 0, FORWARD_SLACK_MS, guarded(this.call, this));
  }

  onReply(reply: Reply): void {
    if (this.call.isOver) this.onDone(0);
    else if (reply.code === ErrorCode.Ok) this.onPage(reply.fields[0] as Json);
    else this.onDone(answerRefusal(this.call, this.nodeInfo(), reply, {}));
  }

  onLost(): void {
    const message = 'the bindings cannot be read now';
    this.onDone(answerError(this.call, this.nodeInfo(), ErrorCode.NoQuorum, message));
  }

  private onPage({ bindings, next_cursor: cursor }: Json): void {
    this.rows.push(...(bindings as Json[]));
    if (typeof cursor === 'string') {
      this.start(cursor);
      return;
    }
    const { binding } = this.asked;
    const slip = alternativeSlip(conditionsInJson(binding), siblingsOf(binding, this.rows));
    if (slip === null) this.asked.proceed();
    else this.onDone(answerBad(this.call, this.nodeInfo(), slip.field, slip.message));
  }
}
