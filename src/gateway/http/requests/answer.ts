/** Writes HTTP responses: status, common headers and JSON body. All errors have the same shape. */
import { MS_PER_S } from '../../../collections/units.js';
import { ErrorCode, errorRow } from '../../../schema/errors.js';
import type { Json } from '../../../views/event-json.js';
import type { Reply } from '../../../wire/client/reply-decoder.js';
import { detailOf, messageOf } from '../api/refusals.js';
import { isTemporary, retryStream } from './event-source.js';
import type { Headers, HttpCall } from './http-call.js';
import { withStatusHeader } from './status-headers.js';

const JSON_TYPE = ['content-type', 'application/json'] as const;
const NO_STORE = ['cache-control', 'no-store'] as const;
const NO_SNIFF = ['x-content-type-options', 'nosniff'] as const;
const NO_HEADERS: Headers = [];
const TIMEOUT = 408;
const CONFLICT = 409;
const TOO_MANY = 429;
const UNAVAILABLE = 503;
/** The User-Agent of Chromium, of its network library, and of Firefox. */
const IGNORES_RETRY_AFTER = /(Chrome|Cronet|Firefox)\//;
/** Matches a path whose name seems to contain an unescaped slash. */
const SLASH_IN_NAME = /^\/v1\/(admin\/)?(locks|elections|requests)\/[^/]*\/./;
const SLASH_ADVICE =
  '. Write a slash in a name as %2F, and let a proxy pass the path on without decoding it ' +
  '(see --http-prefix)';

export const NO_MAP_YET = 'this node is catching up, and does not know the shards yet';

/** The responding node and the leader that it knows. */
export interface NodeInfo {
  readonly nodeId: number;
  readonly leaderId: number;
  /** The Raft term of that node. A node that is starting has none. */
  readonly term?: number | undefined;
}

/** The headers of every JSON answer, and the node information from which they were made. */
let common: NodeInfo & { headers: Headers } = {
  nodeId: -1,
  leaderId: -1,
  headers: NO_HEADERS,
};

export function nodeHeaders(node: NodeInfo): Headers {
  return [
    ['holdfast-node', String(node.nodeId)],
    ['holdfast-leader', String(node.leaderId)],
    ...(node.term === undefined ? [] : [['holdfast-term', String(node.term)] as const]),
  ];
}

/** Returns the same objects until the leader changes, so that an engine can cache their text. */
function jsonHeaders(node: NodeInfo): Headers {
  const { nodeId, leaderId, term } = node;
  if (nodeId !== common.nodeId || leaderId !== common.leaderId || term !== common.term) {
    common = {
      nodeId,
      leaderId,
      term,
      headers: [JSON_TYPE, NO_STORE, NO_SNIFF, ...nodeHeaders(node)],
    };
  }
  return common.headers;
}

/**
 * A browser silently repeats a request after status 408 (RFC 9110 §15.5.9), whatever the headers
 * say. Without the caller's own request id, each repeat would be a new request that waits again.
 */
function wouldWaitAgain({ head, drawnKey, sequenced }: HttpCall, body: Json): boolean {
  const hasOwnId = sequenced !== null || (drawnKey === '' && 'request_id' in Object(body['error']));
  return !hasOwnId && IGNORES_RETRY_AFTER.test(head.userAgent);
}

export function answerJson(
  call: HttpCall,
  node: NodeInfo,
  status: number,
  body: Json,
  more: Headers = NO_HEADERS,
): void {
  if (call.isEventSource && isTemporary(status)) {
    const stream = retryStream(body);
    call.answer(200, [...stream.headers, NO_SNIFF, ...nodeHeaders(node)], stream.body);
    return;
  }
  if (status === TIMEOUT && wouldWaitAgain(call, body)) {
    const headers = more.filter(([name]) => name !== 'retry-after');
    answerJson(call, node, CONFLICT, body, headers);
    return;
  }
  const { drawnKey, sequenced } = call;
  const { error } = body;
  // With the key, the caller can look up or repeat a request whose outcome is unknown.
  const id = drawnKey === '' ? sequenced : { request_id: drawnKey };
  const named = id !== null && error !== undefined ? { error: { ...error, ...id } } : body;
  answerJsonText(call, node, status, JSON.stringify(named), withStatusHeader(status, more));
}

/** Sends a body that is JSON text already. */
export function answerJsonText(
  call: HttpCall,
  node: NodeInfo,
  status: number,
  text: string | Uint8Array,
  more: Headers = NO_HEADERS,
): void {
  let headers = jsonHeaders(node);
  if (more.length > 0) headers = [...headers, ...more];
  if (call.drawnKey !== '') headers = [...headers, ['idempotency-key', call.drawnKey]];
  call.answer(status, headers, text);
}

/** The `{"error":{…}}` body for a code of the error table. `detail` adds members. */
export function errorBody(code: number, message: string, detail: Json): Json {
  const row = errorRow(code);
  const { retryable, outcome } = row;
  const text = message === '' ? row.meaning : message;
  return { error: { code: row.code, message: text, retryable, outcome, ...detail } };
}

/** Sends an error of the error table. Returns its status there. A 401 may name its `challenge`. */
export function answerError(
  call: HttpCall,
  node: NodeInfo,
  code: number,
  message = '',
  detail: Json = {},
  challenge = '',
): number {
  const { status } = errorRow(code);
  const headers: [string, string][] = [];
  if (challenge !== '') headers.push(['www-authenticate', challenge]);
  if (status === TOO_MANY || status === UNAVAILABLE) {
    const after = typeof detail['retry_after_ms'] === 'number' ? detail['retry_after_ms'] : 0;
    headers.push(['retry-after', String(Math.max(1, Math.ceil(after / MS_PER_S)))]);
  }
  answerJson(call, node, status, errorBody(code, message, detail), headers);
  return status;
}

/** Sends the replica's rejection. `names` are those of an acquire. Returns the status. */
export function answerRefusal(
  call: HttpCall,
  node: NodeInfo,
  reply: Reply,
  extra: Json,
  names: readonly string[] = [],
): number {
  if (reply.code === ErrorCode.WrongShard && call.routing === null) {
    return answerError(call, node, ErrorCode.ShardMoving, NO_MAP_YET, extra);
  }
  const detail = { ...detailOf(reply, names), ...extra };
  return answerError(call, node, reply.code, messageOf(reply), detail);
}

/** Sends OVERLOADED when a limit of the gateway itself is reached. */
export function answerOverloaded(call: HttpCall, node: NodeInfo): number {
  return answerError(call, node, ErrorCode.Overloaded, '', { retry_after_ms: MS_PER_S });
}

/** Sends OVERLOADED with the name of a limit whose places are all taken. */
export function answerFull(call: HttpCall, node: NodeInfo, field: 'connections' | 'watches'): void {
  const message = `node ${node.nodeId} has reached its limit of ${field} over HTTP`;
  answerError(call, node, ErrorCode.Overloaded, message, { field, retry_after_ms: MS_PER_S });
}

/** Refuses a request that names a session without its secret. */
export function answerNoSecret(call: HttpCall, node: NodeInfo): void {
  const header = 'Holdfast-Session-Secret';
  const message = `send the secret of the session in ${header}, 32 digits`;
  answerError(call, node, ErrorCode.Unauthenticated, message, {}, header);
}

/** Sends BAD_REQUEST with the name of the invalid parameter. */
export function answerBad(
  call: HttpCall,
  node: NodeInfo,
  field: string,
  message: string,
  headers: Headers = [],
): number {
  const { status } = errorRow(ErrorCode.BadRequest);
  const body = errorBody(ErrorCode.BadRequest, `${field}: ${message}`, { field });
  answerJson(call, node, status, body, headers);
  return status;
}

/** The operation may have been sent before the exception, so its outcome is unknown. */
export function answerInternalError(call: HttpCall, node: NodeInfo): void {
  const message = 'the node failed to handle this request; its log has the cause';
  answerJson(call, node, 500, errorBody(ErrorCode.UnknownOutcome, message, {}));
}

/**
 * Answers a request that matches no route: 404, 405, or 204 for OPTIONS.
 *
 * @param path without the prefix
 * @param methods the methods that this path supports
 */
export function answerNoRoute(
  call: HttpCall,
  node: NodeInfo,
  path: string,
  methods: readonly string[],
): void {
  const { method } = call.head;
  const refuse = (status: number, code: string, message: string, headers: Headers): void => {
    const error = { code, message, retryable: false, outcome: 'none' };
    answerJson(call, node, status, { error }, headers);
  };
  if (methods.length === 0 && path !== '*') {
    const advice = SLASH_IN_NAME.test(path) ? SLASH_ADVICE : '';
    const message = `there is no ${call.head.path}; /openapi.json lists the routes${advice}`;
    refuse(404, 'NOT_FOUND', message, []);
    return;
  }
  const allowed = [...methods, ...(methods.includes('GET') ? ['HEAD'] : []), 'OPTIONS'].join(', ');
  const headers = [['allow', allowed]] as const;
  if (method === 'OPTIONS') call.answer(204, [...headers, ...nodeHeaders(node)], '');
  else refuse(405, 'METHOD_NOT_ALLOWED', `${path} takes ${allowed}, not ${method}`, headers);
}
