/**
 * The fast path of a batch. It sends fast items without the objects of an HTTP call:
 * - an acquire of an attached session with a sequence or an id, and no terms but a TTL and a wait;
 * - a release that has only its lease.
 *
 * On the general path, an item in a batch of 32 takes 1.56 times the CPU time.
 *
 * Invariants:
 * - It sends only what the general path would send, as the same operation. It refuses nothing, and
 *   leaves every item that it is not sure of.
 * - It answers only a new grant or release. Any other reply goes to an exchange, as if that had
 *   sent the operation. For example, LOCK_BUSY and "queued" are written by the general path.
 */
import { MS_PER_S } from '../../../collections/units.js';
import { NAME_BYTES_MAX, REQUEST_ID_BYTES_MAX, WAIT_UNLIMITED_MS } from '../../../limits.js';
import { CommandKind, Commands } from '../../../schema/commands.js';
import { ErrorCode } from '../../../schema/errors.js';
import type { Json } from '../../../views/event-json.js';
import { putField } from '../../../wire/client/encode.js';
import type { Reply } from '../../../wire/client/reply-decoder.js';
import { LONE_SURROGATE } from '../../../wire/msgpack/utf8.js';
import type { PackValue } from '../../../wire/msgpack/writer.js';
import { FORWARD_SLACK_MS } from '../../limits.js';
import type { Caller, Upstream } from '../../upstream/upstream.js';
import { ACQUIRE, RELEASE } from '../api/batch-items.js';
import { fastResponse } from '../api/fast-response.js';
import { isAcknowledgement, isCount, NO_VALUES } from '../api/requests.js';
import { type Asked, bytesOfHex, type Sequenced } from '../api/responses.js';
import type { Route } from '../api/route.js';
import { askedOptions } from '../api/route-operation.js';
import { guarded } from '../requests/guarded-caller.js';
import type { HttpCall } from '../requests/http-call.js';
import { sampledTraceId } from '../requests/traceparent.js';
import { Exchange, type NamedSession } from '../routes/exchange.js';
import type { OperationMeter } from '../routes/operation-routes.js';
import type { BatchResponse } from './batch-response.js';

const OK = 200;
const WAIT_AT = 7;
const FAST_ID = new RegExp(`^[!-~]{1,${REQUEST_ID_BYTES_MAX}}$`);

/** Returns the member `kind` of an item that has no other, or else null. */
function soleMember(item: unknown, kind: string): Json | null {
  if (typeof item !== 'object' || item === null) return null;
  for (const name in item) if (name !== kind) return null;
  const members = (item as Json)[kind];
  return typeof members === 'object' ? (members as Json | null) : null;
}

function hasOnlyFastTerms(members: Json): boolean {
  for (const name in members) {
    const value = members[name];
    if (name === 'name' || name === 'session_id') continue;
    if (name === 'sequence' || name === 'request_id') continue;
    if (name === 'ttl_ms' || name === 'wait_ms' ? isCount(value) : isFastOption(name, value))
      continue;
    return false;
  }
  return true;
}

function isFastOption(name: string, value: unknown): boolean {
  return name === 'acknowledged'
    ? isAcknowledgement(value)
    : (name === 'answer_queued' || name === 'accepts_hold_max') && value === true;
}

/** Returns the item's sequence or printable free-form id, or null unless it has exactly one. */
function requestOf({ sequence, request_id: id, acknowledged }: Json): number | string | null {
  if (id === undefined) return isCount(sequence) && sequence > 0 ? sequence : null;
  const isAlone = sequence === undefined && acknowledged === undefined;
  return isAlone && typeof id === 'string' && FAST_ID.test(id) ? id : null;
}

/** The fast items of one batch. */
export class FastItems {
  readonly startedMs = performance.now();
  private readonly trace: Uint8Array | null;
  private session: NamedSession | null = null;

  constructor(
    readonly response: BatchResponse,
    readonly upstream: Upstream,
    readonly deadlineMs: number,
    readonly meter: OperationMeter,
    readonly fail: (call: HttpCall, error: unknown) => void,
  ) {
    this.trace = sampledTraceId(response.call.head.trace);
  }

  /** Returns false if the item is left to the general path. Call `flush` before that runs. */
  trySend(given: unknown): boolean {
    const item =
      this.acquireOf(soleMember(given, 'acquire')) ?? this.releaseOf(soleMember(given, 'release'));
    if (item === null) return false;
    const { upstream, deadlineMs } = this;
    upstream.gather();
    item.at = this.response.addFast();
    item.correlation = upstream.send(
      item.operation,
      deadlineMs,
      item.waitMs,
      FORWARD_SLACK_MS,
      guarded(this.response.call, item),
    );
    return true;
  }

  flush(): void {
    this.upstream.flush();
  }

  private acquireOf(members: Json | null): FastItem | null {
    if (members === null || !hasOnlyFastTerms(members)) return null;
    const { name, acknowledged = null, ttl_ms: ttlMs = null, wait_ms: waitMs } = members;
    if (typeof name !== 'string' || name === '' || name.length > NAME_BYTES_MAX) return null;
    const request = requestOf(members);
    if (request === null || LONE_SURROGATE.test(name)) return null;
    if (waitMs !== undefined && members['answer_queued'] !== true) return null;
    const session = this.attached(members['session_id']);
    if (session === null) return null;
    const { id, idText } = session;
    const head = [CommandKind.Acquire, request, id, acknowledged, this.trace, name];
    const operation = head.slice() as PackValue[];
    if (waitMs !== undefined) operation.push(ttlMs as PackValue, waitMs as PackValue);
    else if (ttlMs !== null) operation.push(ttlMs as PackValue);
    if (members['accepts_hold_max']) putField(operation, Commands.Acquire, 'acceptsHoldMax', true);
    if (typeof request === 'string') {
      return new FastItem(this, ACQUIRE.route, operation, name, session, null, request);
    }
    this.meter.onSequence();
    const sequenced = { sequence: request, session_id: idText };
    return new FastItem(this, ACQUIRE.route, operation, name, session, sequenced, '');
  }

  private releaseOf(members: Json | null): FastItem | null {
    if (members === null) return null;
    for (const name in members) if (name !== 'lease_id') return null;
    const text = members['lease_id'];
    const lease = typeof text === 'string' ? bytesOfHex(text) : null;
    if (lease === null) return null;
    const operation = [CommandKind.Release, null, null, null, this.trace, lease].slice();
    return new FastItem(this, RELEASE.route, operation, text as string, null, null, '');
  }

  private attached(idText: unknown): NamedSession | null {
    if (this.session !== null && idText === this.session.idText) return this.session;
    const secretText = this.response.call.head.secret;
    if (typeof idText !== 'string' || !this.upstream.isAttached(idText, secretText)) return null;
    const [id, secret] = [bytesOfHex(idText), bytesOfHex(secretText)] as [Uint8Array, Uint8Array];
    this.session = { id, secret, idText, secretText };
    return this.session;
  }
}

class FastItem implements Caller, Asked {
  /** Its position in the batch. */
  at = 0;
  correlation = 0;
  readonly leaseId = '';
  readonly nodeId = 0;

  constructor(
    private readonly batch: FastItems,
    private readonly route: Route,
    readonly operation: readonly PackValue[],
    readonly subject: string,
    private readonly session: NamedSession | null,
    readonly sequenced: Sequenced | null,
    readonly key: string,
  ) {}

  get waitMs(): number {
    const waitMs = (this.operation[WAIT_AT] ?? 0) as number;
    return waitMs === WAIT_UNLIMITED_MS ? Number.POSITIVE_INFINITY : waitMs;
  }

  get more(): Json | undefined {
    return askedOptions(this.route, this.subject, NO_VALUES);
  }

  onReply(reply: Reply): void {
    const { response } = this.batch;
    const isServed = reply.code === ErrorCode.Ok && !response.call.isOver;
    const text = isServed ? fastResponse(this.route, reply, this) : null;
    if (text === null) {
      this.leave((exchange) => exchange.onReply(reply));
      return;
    }
    response.putFast(this.at, OK, text);
    this.done(OK);
  }

  onLost(mayHaveTakenEffect: boolean): void {
    this.leave((exchange) => exchange.onLost(mayHaveTakenEffect));
  }

  /** Passes the reply to an exchange. It is the last one, as a batch abandons a queued wait. */
  private leave(tell: (exchange: Exchange) => void): void {
    const { batch, route, operation, waitMs, session } = this;
    const { response, upstream, deadlineMs } = batch;
    const call = response.callOfFast(this.at);
    call.sequenced = this.sequenced;
    call.onError = (error) => batch.fail(call, error);
    const forwarded = {
      route,
      operation,
      asked: this,
      deadlineMs,
      waitMs,
      answersQueued: true,
      session,
    };
    const exchange = new Exchange(call, upstream, forwarded, response.nodeInfo, (status) =>
      this.done(status),
    );
    exchange.adopt(this.correlation);
    call.guard(() => tell(exchange));
  }

  private done(status: number): void {
    const { meter, startedMs } = this.batch;
    meter.onAnswered(this.route.id, status, (performance.now() - startedMs) / MS_PER_S);
  }
}
