/**
 * Collects the responses to the items of a batch, and sends them when the last one is there.
 *
 * Invariant: each item is answered once, and its response is at the item's own position.
 */
import { assert } from '../../collections/assert.js';
import { ErrorCode, errorRow } from '../../schema/errors.js';
import { answerJsonText, errorBody, type NodeInfo } from './answer.js';
import { BadParameter } from './api/requests.js';
import { type Headers, HttpCall, type ResponsePort } from './http-call.js';
import { parseJson } from './json-body.js';
import type { RequestHead } from './request-head.js';

const NOT_JSON = JSON.stringify(
  errorBody(ErrorCode.UnknownOutcome, 'the answer of the shard is not JSON', {}),
);

export class BatchResponse {
  private readonly calls: HttpCall[] = [];
  private readonly results: string[];
  /** The status of an item is 0 until it is answered. */
  private readonly statuses: number[];
  private unanswered: number;

  constructor(
    readonly call: HttpCall,
    count: number,
    private readonly nodeInfo: () => NodeInfo,
  ) {
    this.results = new Array(count).fill('');
    this.statuses = new Array(count).fill(0);
    this.unanswered = count;
    call.onGone = () => {
      for (const each of this.calls) each.disconnected();
    };
  }

  /** Returns the call of the next item. `body` is for a call that reads its own. */
  add(head: RequestHead, body = ''): HttpCall {
    const call = new HttpCall(head, new ItemPort(this, this.calls.length, body));
    this.calls.push(call);
    return call;
  }

  put(at: number, status: number, text: string): void {
    const { call, results, statuses } = this;
    assert(statuses[at] === 0, 'an item of a batch is answered once');
    results[at] = text;
    statuses[at] = status;
    this.unanswered -= 1;
    if (this.unanswered > 0) return;
    const whole = `{"results":[${results.join()}],"statuses":[${statuses.join()}]}`;
    // An engine's request may be in the old generation, from where it would keep all this alive.
    this.calls.length = 0;
    results.length = 0;
    call.guard(() => answerJsonText(call, this.nodeInfo(), 200, whole));
  }
}

/** An item neither streams nor blocks, so those methods have nothing to do. */
class ItemPort implements ResponsePort {
  constructor(
    private readonly batch: BatchResponse,
    private readonly at: number,
    private readonly body: string,
  ) {}

  read(onChunk: (chunk: Buffer, isLast: boolean) => void): void {
    onChunk(Buffer.from(this.body), true);
  }

  respond(status: number, _headers: Headers, body: string | Uint8Array): void {
    const text = String(body);
    // An item with a body may have gone to another shard, where a proxy may have answered.
    const isJson = this.body === '' || !(parseJson(Buffer.from(text)) instanceof BadParameter);
    if (isJson) this.batch.put(this.at, status, text);
    else this.batch.put(this.at, errorRow(ErrorCode.UnknownOutcome).status, NOT_JSON);
  }

  abort(): void {
    this.batch.call.abort();
  }

  beginStream(): void {
    this.abort();
  }

  closeOnHangUp(): void {
    // See the comment of the class.
  }

  write(): boolean {
    return true;
  }

  endStream(): void {
    // See the comment of the class.
  }
}
