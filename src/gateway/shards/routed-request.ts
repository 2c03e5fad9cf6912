/**
 * Separates a request into what chooses its shard, and the hop that this shard is sent. Everything
 * else is validated by the shard.
 */
import { randomUUID } from 'node:crypto';
import { NAME_BYTES_MAX } from '../../limits.js';
import { BadParameter, isCount, isName } from '../http/api/requests.js';
import { HttpHeader, pathParameter, type Route } from '../http/api/route.js';
import { takesEpoch, takesName } from '../http/api/shard-parameters.js';
import { EVENT_STREAM } from '../http/requests/event-source.js';
import type { HttpCall } from '../http/requests/http-call.js';
import { KEY_WITH_SEQUENCE } from '../http/requests/idempotency-key.js';
import { isJson, parseJson } from '../http/requests/json-body.js';
import { hopAgentOf } from '../http/requests/paced-callers.js';
import { isStreamed } from '../http/streams/stream-routes.js';
import type { Hop } from './hop.js';
import { splitId } from './ids.js';

export interface RoutedRequest {
  readonly route: Route;
  readonly hop: Hop;
  /** The value of `?shard=`. */
  readonly shard: string | null;
  /** The lock that the request is about. */
  readonly name: string | null;
  readonly prefix: string;
  /** For each id in the request, the shard that it names, if any. */
  readonly idShards: readonly (number | null)[];
  /** The request id; '' for none. */
  readonly key: string;
  readonly hasSession: boolean;
  readonly hasNotAfter: boolean;
  /** True for a watch of a prefix in all shards that own a part. */
  readonly isMerged: boolean;
}

type Members = Record<string, unknown>;

const LOCK_PATH = /^\/v1\/(admin\/)?(locks|elections)\/\{name\}/;
const NAME_RULE = `give 1 to ${NAME_BYTES_MAX} bytes without control characters`;
const ID_PARAMETERS = ['lease_id', 'session_id', 'held_by', 'session_ids'];
/** A wait is capped at this, because Node's timers overflow at 2^31 ms. */
const WAIT_MS_MAX = 2_000_000_000;

function take(query: URLSearchParams, name: string): string | null {
  const value = query.getAll(name).at(-1) ?? null;
  query.delete(name);
  return value;
}

function headersOf({ head, drawnKey, isEventSource }: HttpCall, isSocket: boolean): Hop['headers'] {
  const given = {
    'content-type': head.contentType,
    // A refusal must keep its status on the hop, which it does not for an EventSource.
    accept: isSocket || isEventSource ? `${EVENT_STREAM}, application/json` : head.accept,
    'last-event-id': head.lastEventId,
    'user-agent': hopAgentOf(head),
    [HttpHeader.Key]: head.key || drawnKey,
    [HttpHeader.Secret]: head.secret,
    [HttpHeader.Trace]: head.trace,
  };
  const headers: Record<string, string> = {};
  for (const [name, value] of Object.entries(given)) {
    if (value !== '') headers[name] = value.replace(/[^\t -~]/g, '?');
  }
  return headers;
}

function lockOf(route: Route, subject: string, query: URLSearchParams, members: Members): unknown {
  if (LOCK_PATH.test(route.path)) return subject;
  if (route.id === 'search') return query.get('name');
  return route.id === 'report-refusal' ? members['name'] : null;
}

/** Notes the request's sequence, and refuses what the shard could not tell from a valid hop. */
function readNames(
  call: HttpCall,
  route: Route,
  subject: string,
  members: Members,
): BadParameter | null {
  const { sequence, session_id: sessionId } = members;
  if (route.session === 'optional' && isCount(sequence) && splitId(sessionId) !== null) {
    if (call.head.key !== '') return new BadParameter(HttpHeader.Key, KEY_WITH_SEQUENCE);
    call.sequenced = { sequence, session_id: String(sessionId).toLowerCase() };
  }
  // The name of an item can be too long for a path.
  const isTooLong =
    call.port.isItem && LOCK_PATH.test(route.path) && subject.length > NAME_BYTES_MAX;
  return isTooLong ? new BadParameter('name', NAME_RULE) : null;
}

/** Parses a request. It draws a request id if the caller gave none, so that all hops share one. */
export function readRequest(
  call: HttpCall,
  { route, subject, isSocket }: { route: Route; subject: string; isSocket: boolean },
  body: Buffer,
): RoutedRequest | BadParameter {
  const query = new URLSearchParams(call.head.query);
  const shard = take(query, 'shard');
  const isMerged = route.id === 'watch-prefix' && query.get('merge') === 'true' && shard === null;
  if (isMerged) query.delete('merge');
  const lockName = takesName(route) ? take(query, 'name') : null;
  if (lockName !== null && !isName(lockName)) {
    return new BadParameter('name', NAME_RULE);
  }
  const epoch = (takesEpoch(route) ? take(query, 'checked_epoch') : null) ?? '0';
  if (!/^\d{1,16}$/.test(epoch) || !Number.isSafeInteger(Number(epoch))) {
    return new BadParameter('checked_epoch', 'give the number that WRONG_SHARD had');
  }
  const members: Members = Object(isJson(call) ? parseJson(body) : null);
  const fault = readNames(call, route, subject, members);
  if (fault !== null) return fault;
  const idShards: (number | null)[] = [];
  const strip = (text: string): string => {
    const parts = splitId(text);
    if (parts !== null) idShards.push(parts.shard);
    return parts?.id ?? text;
  };
  for (const { name, type } of route.body) {
    if (type === 'id' && typeof members[name] === 'string' && ID_PARAMETERS.includes(name)) {
      members[name] = strip(members[name]);
    }
  }
  const sent = idShards.length > 0 ? Buffer.from(JSON.stringify(members)) : body;
  for (const name of ID_PARAMETERS) {
    const ids = take(query, name);
    if (ids !== null) query.set(name, ids.split(',').map(strip).join());
  }
  const segment = ID_PARAMETERS.includes(pathParameter(route.path)) ? strip(subject) : subject;
  const path = route.path.replace(/\{\w+\}/, () => encodeURIComponent(segment));
  const given = call.head.key || (members['request_id'] ?? query.get('request_id'));
  if (route.isNamed && given === null && (members['sequence'] ?? null) === null)
    call.drawnKey = randomUUID();
  const waitMs = members['wait_ms'] ?? Number(query.get('wait_ms'));
  const name = lockName ?? lockOf(route, subject, query, members);
  return {
    route,
    hop: {
      method: route.method,
      path: isSocket && route.id === 'get' ? `${path}/watch` : path,
      query: query.toString(),
      headers: headersOf(call, isSocket),
      body: sent,
      routing: { checkedEpoch: Number(epoch) || null, lockName, partial: shard !== null || null },
      waitMs: typeof waitMs === 'number' && waitMs > 0 ? Math.min(waitMs, WAIT_MS_MAX) : 0,
      isStream: isSocket || isStreamed(call, route),
    },
    shard,
    name: typeof name === 'string' ? name : null,
    prefix: query.get('prefix') ?? '',
    idShards,
    key: route.isNamed && typeof given === 'string' ? given : call.drawnKey,
    hasSession: route.session === 'optional' && typeof members['session_id'] === 'string',
    hasNotAfter: typeof members['not_after'] === 'number',
    isMerged,
  };
}
