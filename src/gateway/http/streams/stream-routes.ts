/**
 * The routes that stream events, as server-sent events or as JSON messages of a WebSocket.
 *
 * It checks the request, bounds the number of streams, and ties each to its connection.
 * event-stream.ts and session-stream.ts produce the events.
 */

import type { ShardState } from '../../../core/locks/shards/shard-state.js';
import { NAME_BYTES_MAX } from '../../../limits.js';
import { isBeyondShare } from '../../../replica/quotas/share.js';
import { isPrintable } from '../../../wire/msgpack/utf8.js';
import { SESSION_STREAMS_SHARE } from '../../limits.js';
import { tenantKeyOf } from '../../upstream/caller-pools.js';
import { BadParameter, readQuery, type Values } from '../api/requests.js';
import { bytesOfHex } from '../api/responses.js';
import type { Route } from '../api/route.js';
import type { SocketListener } from '../engines/engine.js';
import {
  answerBad,
  answerFull,
  answerNoSecret,
  type NodeInfo,
  nodeHeaders,
} from '../requests/answer.js';
import type { Authentication, HttpCaller } from '../requests/authentication.js';
import { EVENT_STREAM } from '../requests/event-source.js';
import type { Headers, HttpCall } from '../requests/http-call.js';
import { type EventSink, EventStream, type StreamPlan } from './event-stream.js';
import { ownersUnder } from './owners.js';
import { type ProvenSession, SessionStream, type WaitingReplica } from './session-stream.js';
import { SocketSink, SseSink } from './sinks.js';

type Stream = EventStream | SessionStream;
type Plan = StreamPlan | ProvenSession;

const ACCEPTS_EVENTS = /^$|text\/event-stream|(text|\*)\/\*/i;

/** True when the request is answered with server-sent events. */
export function isStreamed({ head }: HttpCall, route: Route): boolean {
  if (route.kind === 'stream') return true;
  const isAsked = route.id === 'get' && head.accept.includes(EVENT_STREAM);
  return isAsked && head.query.includes('revision=');
}

/**
 * Validates before the stream starts, because EventSource stops retrying only on an error status.
 */
function faultOf({ name, prefix, revision }: StreamPlan): BadParameter | null {
  if (revision === 0) return new BadParameter('revision', 'give 1 or more');
  const bytes = Buffer.from(name ?? prefix ?? '');
  if (bytes.length <= NAME_BYTES_MAX && isPrintable(bytes, 0, bytes.length)) return null;
  const message = `give at most ${NAME_BYTES_MAX} bytes without control characters`;
  return new BadParameter(name === null ? 'prefix' : 'name', message);
}

/** Sends the head of a stream. Returns null for HEAD, whose response is then complete. */
export function beginSse(call: HttpCall, node: NodeInfo, more: Headers = []): SseSink | null {
  const headers = [
    ['content-type', EVENT_STREAM],
    ['cache-control', 'no-store'],
    // Without it nginx holds events back until its buffer is full.
    ['x-accel-buffering', 'no'],
    ...nodeHeaders(node),
    ...more,
  ] as const;
  if (call.head.method === 'HEAD') {
    call.answer(200, headers, '');
    return null;
  }
  const sink = new SseSink(call);
  call.beginStream(headers, () => {
    sink.isBlocked = false;
  });
  return sink;
}

export class StreamRoutes {
  /** The open WebSockets of streams. */
  socketCount = 0;
  private readonly streams = new Set<Stream>();
  private readonly countByTenant = new Map<string, number>();

  constructor(
    private readonly replica: WaitingReplica,
    private readonly nodeInfo: () => NodeInfo,
    private readonly authentication: Authentication,
    private readonly map: () => ShardState,
    private readonly streamsMax: () => number,
  ) {}

  get count(): number {
    return this.streams.size;
  }

  close(): void {
    for (const stream of [...this.streams]) stream.close();
  }

  openSse(call: HttpCall, caller: HttpCaller, route: Route, subject: string): void {
    if (!ACCEPTS_EVENTS.test(call.head.accept)) {
      answerBad(
        call,
        this.nodeInfo(),
        'accept',
        `ask for ${EVENT_STREAM}, or upgrade to a WebSocket`,
      );
      return;
    }
    const plan = this.planOf(call, caller, route, subject);
    if (plan === null) return;
    const fault = 'secret' in plan ? null : faultOf(plan);
    if (fault !== null) {
      answerBad(call, this.nodeInfo(), fault.field, fault.message);
      return;
    }
    const sink = beginSse(call, this.nodeInfo());
    if (sink === null) return;
    const stream = this.open(call, caller, plan, sink);
    call.onGone = () => stream.close();
  }

  /** Returns null after it has refused the call. Messages from the reader are ignored. */
  openSocket(
    call: HttpCall,
    caller: HttpCaller,
    route: Route,
    subject: string,
  ): SocketListener | null {
    const plan = this.planOf(call, caller, route, subject);
    if (plan === null) return null;
    let stream: Stream | null = null;
    return {
      onOpen: (socket) => {
        this.socketCount += 1;
        const sink = new SocketSink(socket, call.onError);
        try {
          stream = this.open(call, caller, plan, sink);
        } catch (error) {
          sink.fail(error);
        }
      },
      onMessage: () => undefined,
      onClose: () => {
        this.socketCount -= 1;
        stream?.close();
      },
    };
  }

  private open(call: HttpCall, caller: HttpCaller, plan: Plan, sink: EventSink): Stream {
    const tenant = tenantKeyOf(caller.identity);
    const count = (more: number): void => {
      const streams = (this.countByTenant.get(tenant) ?? 0) + more;
      if (streams === 0) this.countByTenant.delete(tenant);
      else this.countByTenant.set(tenant, streams);
    };
    const over = (): void => {
      this.streams.delete(stream);
      count(-1);
    };
    const reader = { credential: caller.credential, origin: call.head.peer };
    const stream: Stream =
      'secret' in plan
        ? new SessionStream(this.replica, reader, plan, sink, over)
        : new EventStream(this.replica, reader, plan, sink, over, () =>
            ownersUnder(this.map(), caller.identity.rights, plan.prefix ?? ''),
          );
    count(1);
    this.streams.add(stream);
    return stream;
  }

  /** Returns null after it has refused the call. */
  private planOf(call: HttpCall, caller: HttpCaller, route: Route, subject: string): Plan | null {
    const { size } = this.streams;
    const { identity } = caller;
    const own = identity.kind === 'open' ? 0 : (this.countByTenant.get(tenantKeyOf(identity)) ?? 0);
    const isOfSession = route.session === 'path';
    const capacity = this.streamsMax() * (isOfSession ? 1 + SESSION_STREAMS_SHARE : 1);
    if (size >= capacity || isBeyondShare(own, size, capacity)) {
      answerFull(call, this.nodeInfo(), isOfSession ? 'connections' : 'watches');
      return null;
    }
    const values = readQuery(new URLSearchParams(call.head.query), route.query);
    if (values instanceof BadParameter) {
      answerBad(call, this.nodeInfo(), values.field, values.message);
      return null;
    }
    if (isOfSession) return this.sessionOf(call, subject);
    return this.watchOf(call, caller, route, subject, values);
  }

  private sessionOf(call: HttpCall, subject: string): ProvenSession | null {
    const [id, secret] = [bytesOfHex(subject), bytesOfHex(call.head.secret)];
    if (id !== null && secret !== null) return { id, secret };
    if (id === null) answerBad(call, this.nodeInfo(), 'session_id', 'give 32 hexadecimal digits');
    else answerNoSecret(call, this.nodeInfo());
    return null;
  }

  private watchOf(
    call: HttpCall,
    caller: HttpCaller,
    route: Route,
    subject: string,
    values: Values,
  ): StreamPlan | null {
    const { lastEventId } = call.head;
    if (!/^\d{0,16}$/.test(lastEventId) || !Number.isSafeInteger(Number(lastEventId) + 1)) {
      answerBad(call, this.nodeInfo(), 'last-event-id', 'give the id of a message, or none');
      return null;
    }
    const last = lastEventId === '' ? null : Number(lastEventId) + 1;
    const isPrefix = route.id === 'watch-prefix';
    const asked = values.get('revision');
    const revision = last ?? (typeof asked === 'number' ? asked : null);
    const name = isPrefix ? String(values.get('prefix') ?? '') : subject;
    const need = { verb: 'watch', subject: route.id, name, isPrefix } as const;
    if (!this.authentication.authorize(call, caller, need)) return null;
    return {
      name: isPrefix ? null : name,
      prefix: isPrefix ? name : null,
      revision,
      snapshot: values.get('snapshot') === true && revision === null,
      isElection: route.id === 'observe',
      partial: call.routing?.partial ?? null,
    };
  }
}
