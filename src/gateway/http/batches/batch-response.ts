/**
 * Collects the responses to the items of a batch, and sends them when the last one is there.
 *
 * Invariant: each item is answered once, and its response is at the item's own position.
 */
import { assert } from '../../../collections/assert.js';
import { MIB } from '../../../collections/units.js';
import { ErrorCode, errorRow } from '../../../schema/errors.js';
import { HTTP_BATCH_DETOUR_MS } from '../../limits.js';
import { BadParameter } from '../api/requests.js';
import { answerError, answerJsonText, errorBody, type NodeInfo } from '../requests/answer.js';
import { type Headers, HttpCall, type ResponsePort } from '../requests/http-call.js';
import { parseJson } from '../requests/json-body.js';
import type { RequestHead } from '../requests/request-head.js';
import type { BatchQueue } from './batch-queue.js';

const DELAYED = 'a move of its lock delays this item; send it alone with the same request id';
const NOT_JSON = JSON.stringify(
  errorBody(ErrorCode.UnknownOutcome, 'the answer of the shard is not JSON', {}),
);

const UTF8_BYTES_PER_UNIT_MAX = 3;
const COMMA = 0x2c;
const SCRATCH = Buffer.allocUnsafeSlow(MIB / 2);

/**
 * Encodes each result separately. If one name is beyond Latin-1, a joined text would have two bytes
 * a character and be copied three times. This way then takes a third less time.
 */
function bodyOf(results: readonly string[], statuses: readonly number[]): Buffer {
  const [head, tail] = ['{"results":[', `],"statuses":[${statuses.join()}]}`];
  let bytesMax = head.length + tail.length;
  for (const text of results) bytesMax += UTF8_BYTES_PER_UNIT_MAX * text.length + 1;
  const bytes = bytesMax <= SCRATCH.length ? SCRATCH : Buffer.allocUnsafe(bytesMax);
  let at = bytes.write(head);
  for (const text of results) {
    at += bytes.write(text, at);
    bytes[at++] = COMMA;
  }
  // The tail replaces the last comma.
  return Buffer.from(bytes.subarray(0, at - 1 + bytes.write(tail, at - 1)));
}

export class BatchResponse {
  private readonly items: ItemPort[] = [];
  private readonly results: string[];
  /** The status of an item is 0 until it is answered. */
  private readonly statuses: number[];
  private unanswered: number;
  private added = 0;

  constructor(
    readonly call: HttpCall,
    readonly count: number,
    readonly nodeInfo: () => NodeInfo,
    readonly queue: Pick<BatchQueue, 'count'>,
  ) {
    this.results = new Array(count).fill('');
    this.statuses = new Array(count).fill(0);
    this.unanswered = count;
    call.onGone = () => {
      for (const item of this.items) item.disconnected();
    };
  }

  /** Returns the call of the next item. `body` is for a call that reads its own. */
  add(head: RequestHead, body = ''): HttpCall {
    return this.open(this.addFast(), head, body).call;
  }

  /** Reserves the next item's position. Answer it with `putFast`, or through `callOfFast`. */
  addFast(): number {
    this.queue.count(1);
    this.added += 1;
    return this.added - 1;
  }

  putFast(at: number, status: number, text: string): void {
    this.queue.count(-1);
    this.put(at, status, text);
  }

  callOfFast(at: number): HttpCall {
    const item = this.open(at, this.call.head, '');
    if (this.call.isGone) item.disconnected();
    return item.call;
  }

  private open(at: number, head: RequestHead, body: string): ItemPort {
    const item = new ItemPort(this, at, head, body);
    this.items.push(item);
    return item;
  }

  put(at: number, status: number, text: string): void {
    const { call, results, statuses } = this;
    assert(statuses[at] === 0, 'an item of a batch is answered once');
    results[at] = text;
    statuses[at] = status;
    this.unanswered -= 1;
    if (this.unanswered > 0) return;
    const whole = bodyOf(results, statuses);
    // Drop the items now: an engine's request in V8's old generation would keep them alive.
    this.items.length = 0;
    results.length = 0;
    call.guard(() => answerJsonText(call, this.nodeInfo(), 200, whole));
  }
}

/** An item neither streams nor blocks, so those methods have nothing to do. */
class ItemPort implements ResponsePort {
  readonly isItem = true;
  readonly call: HttpCall;
  /** True while the queue of batches counts the item as running. */
  private isCounted = true;

  constructor(
    private readonly batch: BatchResponse,
    private readonly at: number,
    head: RequestHead,
    private readonly body: string,
  ) {
    this.call = new HttpCall(head, this);
  }

  disconnected(): void {
    this.uncount();
    this.call.disconnected();
  }

  /** A shard that is down must not keep the batches of this one from starting. */
  onProxied(): void {
    this.uncount();
  }

  /**
   * Gives up an item that a move of its lock delays. The former owner may be down, and must not
   * stall a batch for the new one. The item may still take effect.
   */
  onDetour(key: string): void {
    const { call, batch } = this;
    if (batch.count === 1) return;
    const detail = { field: 'requests', ...(key !== '' && { request_id: key }) };
    const giveUp = (): number =>
      answerError(call, batch.nodeInfo(), ErrorCode.UnknownOutcome, DELAYED, detail);
    setTimeout(() => call.isOver || call.guard(giveUp), HTTP_BATCH_DETOUR_MS).unref();
  }

  read(onChunk: (chunk: Buffer, isLast: boolean) => void): void {
    onChunk(Buffer.from(this.body), true);
  }

  respond(status: number, _headers: Headers, body: string | Uint8Array): void {
    this.uncount();
    const text = String(body);
    // An item that went to another shard may have a proxy's answer, which need not be JSON.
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

  private uncount(): void {
    if (this.isCounted) this.batch.queue.count(-1);
    this.isCounted = false;
  }
}
