/**
 * Merges the watches of one prefix in several shards into one stream, for `merge=true`.
 *
 * No owner is missed: each part's first message names the owners in its shard's map, which knows of
 * every slot that the shard has given away, and any later move ends that part and so the whole.
 */
import { PassThrough } from 'node:stream';
import { ErrorCode } from '../../schema/errors.js';
import { liveShards, shardName } from '../../schema/shards/layout.js';
import type { Json } from '../../views/event-json.js';
import { errorBody } from '../http/requests/answer.js';
import type { HttpCaller } from '../http/requests/authentication.js';
import { type HttpCall, NO_ROUTING } from '../http/requests/http-call.js';
import { deadlineOf } from '../http/requests/request-head.js';
import type { EventSink } from '../http/streams/event-stream.js';
import { ownersUnder } from '../http/streams/owners.js';
import { firstMessageOf, type HopReply } from './hop.js';
import { RoutingError } from './placement.js';
import { type ExchangeParts, RoutedExchange } from './routed-exchange.js';
import type { RoutedRequest } from './routed-request.js';
import { relay } from './stream-relay.js';

function messageOf(event: string, data: Json): string {
  return `event: ${event}\ndata: ${JSON.stringify(data)}\n\n`;
}

/** The answer to a caller that wants to resume: a revision means nothing without its shard. */
function unresumable(node: HopReply['node']): HopReply {
  const message = 'a merged watch cannot resume; open it again with snapshot=true';
  const text = messageOf('error', errorBody(ErrorCode.Compacted, message, {}));
  return { status: 200, node, headers: [], text, error: null, rest: new PassThrough().destroy() };
}

/** Only the first message of all snapshots is `first`, and progress follows them all. */
function merge(parts: ReadonlyMap<string, HopReply>): PassThrough {
  const merged = new PassThrough({ encoding: 'utf8' });
  const inSnapshot = new Set(parts.keys());
  let isFirst = true;
  const sinkOf = (shard: string): EventSink => ({
    get isBlocked() {
      return merged.writableNeedDrain;
    },
    send(event, _revision, { owners: _, ...data }) {
      if (event !== 'snapshot') inSnapshot.delete(shard);
      if (!merged.writable || (event === 'progress' && inSnapshot.size > 0)) return;
      const first = event === 'snapshot' && { first: isFirst };
      if (first) isFirst = false;
      merged.write(messageOf(event, { ...data, ...first, ...(event !== 'error' && { shard }) }));
    },
    end: () => void merged.end(),
    fail: () => void merged.destroy(),
  });
  for (const [shard, { text, rest }] of parts) {
    if (rest === null) continue;
    merged.on('close', () => rest.destroy());
    relay(text, rest, sinkOf(shard));
  }
  return merged;
}

/** Returns the owners that a part names, or else the answer to give instead of the stream. */
function ownersIn(reply: HopReply | RoutingError): string[] | HopReply | RoutingError {
  if (reply instanceof RoutingError || reply.rest === null) return reply;
  const { event, data } = firstMessageOf(reply);
  if (event === 'error') return reply;
  if (Array.isArray(data['owners'])) return data['owners'].map(String);
  reply.rest.destroy();
  const message = 'a shard runs a version that cannot merge watches; give ?shard=';
  return new RoutingError(ErrorCode.CrossShard, message, { field: 'shard' });
}

/** Opens the watch at each owner, and at every shard that these name. Any refusal is the answer. */
export async function openMerged(
  exchangeParts: ExchangeParts,
  call: HttpCall,
  caller: HttpCaller,
  request: RoutedRequest,
  node: HopReply['node'],
): Promise<HopReply | RoutingError> {
  const { 'last-event-id': lastEventId, ...headers } = request.hop.headers;
  const query = new URLSearchParams(request.hop.query);
  const resumes = lastEventId !== undefined && query.get('snapshot') !== 'true';
  if (resumes || query.has('revision')) return unresumable(node);
  const hop = { ...request.hop, headers, routing: { ...NO_ROUTING, partial: true as const } };
  const untilMs = performance.now() + deadlineOf(call.head);
  const map = exchangeParts.map();
  const open = async (name: string): Promise<HopReply | RoutingError> => {
    const shard = liveShards(map).find((each) => each.name === name)?.number;
    if (shard === undefined) {
      return new RoutingError(
        ErrorCode.ShardMoving,
        `this node has not heard of the shard ${name}`,
      );
    }
    const [at, leftMs] = [{ shard, isFixed: true }, untilMs - performance.now()];
    return new RoutedExchange(exchangeParts, call, caller, { ...request, hop }, at, leftMs).run();
  };
  // If the caller may watch nothing there, this shard refuses it.
  const known = ownersUnder(map, caller.identity.rights, request.prefix);
  const wanted = new Set(known.length > 0 ? known : [shardName(map, map.self)]);
  const parts = new Map<string, HopReply>();
  for (const name of wanted) {
    const reply = await open(name);
    const owners = ownersIn(reply);
    if (!Array.isArray(owners)) {
      for (const { rest } of parts.values()) rest?.destroy();
      return owners;
    }
    parts.set(name, reply as HopReply);
    for (const owner of owners) wanted.add(owner);
  }
  return { status: 200, node, headers: [], text: '', error: null, rest: merge(parts) };
}
