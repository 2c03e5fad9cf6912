/** A relay in front of one node's HTTP port. It passes request targets on unchanged. */
import http from 'node:http';
import { buffer } from 'node:stream/consumers';
import type { Action, Call, Kind, Stage, Traffic } from './traffic.js';

const ROUTES: readonly [RegExp, Kind][] = [
  [/^POST .*\/(acquire|campaign)$/, 'acquire'],
  [/^POST .*\/renew$/, 'renew'],
  [/^DELETE \/v1\/(leases|sessions)\/|^POST .*\/resign$/, 'release'],
  [/^DELETE \/v1\/requests\/|^POST \/v1\/(requests|sessions\/[^/]*)\/cancel$/, 'cancel'],
  [/^GET \/v1\/sessions\/.*\/watch$/, 'results'],
  [/^GET .*\/(watch|observe)$/, 'watch'],
  [/^GET \/v1\/sessions\/.*\/leases$/, 'leases'],
  [/^POST .*\/take-over$/, 'take-over'],
];
/** The status of the answer to an acquire that waits, and whose result comes on a stream. */
const QUEUED = 202;

function kindOf({ method, url = '' }: http.IncomingMessage): Kind {
  const line = `${method} ${url.split('?')[0]}`;
  return ROUTES.find(([route]) => route.test(line))?.[1] ?? 'other';
}

/** The acquires with a sequence that all relays of this process have passed on. */
export const sequenced = { count: 0 };

interface Ids {
  readonly request_id?: string;
  readonly sequence?: number;
}

/** A secret tells the sessions apart. */
function keyIn({ request_id, sequence }: Ids, secret: string): string {
  return request_id ?? (sequence === undefined ? '' : `${secret}/${sequence}`);
}

function keyOf({ headers }: http.IncomingMessage, body: Buffer, secret: string): string {
  const ids: Ids = body.length === 0 ? {} : JSON.parse(body.toString());
  if (ids.sequence !== undefined) sequenced.count += 1;
  return String(headers['idempotency-key'] ?? keyIn(ids, secret));
}

interface BatchItem {
  readonly acquire?: Ids;
  readonly session_secret?: string;
}

/** Records a request, or each item of a batch. */
function callsOf(traffic: Traffic, nodeId: number, request: http.IncomingMessage, body: Buffer) {
  const secret = String(request.headers['holdfast-session-secret'] ?? '');
  if (request.url?.split('?')[0] !== '/v1/batch') {
    return [traffic.record(kindOf(request), keyOf(request, body, secret), nodeId, secret)];
  }
  const items: readonly BatchItem[] = JSON.parse(body.toString()).requests;
  return items.map(({ acquire, session_secret = secret }) => {
    const kind = acquire ? 'acquire' : 'release';
    const call = traffic.record(kind, keyIn(acquire ?? {}, session_secret), nodeId, session_secret);
    return Object.assign(call, { isBatched: true });
  });
}

/** Returns the stage of each call. The refusal of a whole batch decides none of its items. */
function stagesOf(calls: readonly Call[], reply: http.IncomingMessage, body: Buffer): Stage[] {
  const [first] = calls as [Call];
  if (!first.isBatched) {
    return [first.kind === 'acquire' && reply.statusCode === QUEUED ? 'interim' : 'reply'];
  }
  const statuses: number[] = reply.statusCode === 200 ? JSON.parse(`${body}`).statuses : [];
  return calls.map((_, at) => ((statuses[at] ?? QUEUED) === QUEUED ? 'interim' : 'reply'));
}

/** What any item of a batch is to suffer, they all do. */
async function decideAll(traffic: Traffic, calls: readonly Call[], stages: readonly Stage[] = []) {
  const decisions = calls.map((call, at) => traffic.decide(stages[at] ?? 'request', call));
  const actions = await Promise.all(decisions);
  return (['drop', 'repeat'] as Action[]).find((each) => actions.includes(each)) ?? 'pass';
}

/** Yields the text of each server-sent event. */
async function* eventsOf(stream: http.IncomingMessage): AsyncGenerator<string> {
  let unread = '';
  for await (const text of stream.setEncoding('utf8')) {
    const events = (unread + text).split('\n\n');
    unread = events.pop()!;
    for (const event of events) yield `${event}\n\n`;
  }
}

/**
 * Passes a result on as the reply to its acquire. Faults see it come from the stream's node, which
 * need not be the node that received the acquire.
 */
async function passResult(traffic: Traffic, stream: Call, event: string, to: http.ServerResponse) {
  const key = keyIn(JSON.parse(/^data:([^\n]*)/m.exec(event)![1]!), stream.secret);
  const acquire = traffic.calls.findLast((call) => call.kind === 'acquire' && call.key === key);
  if (acquire === undefined) return void to.write(event);
  const call = { ...acquire, nodeId: stream.nodeId };
  const action = await traffic.decide('reply', call);
  if (action === 'drop') return void to.destroy();
  acquire.isAnswered = call.isAnswered = true;
  to.write(action === 'repeat' ? event + event : event);
}

/** A delayed result holds up no other message, as in the binary protocol. */
async function passResults(
  traffic: Traffic,
  stream: Call,
  from: http.IncomingMessage,
  to: http.ServerResponse,
) {
  const results: Promise<void>[] = [];
  for await (const event of eventsOf(from)) {
    if ((await traffic.decide('interim', stream)) === 'drop') return to.destroy();
    stream.isAnswered = true;
    if (/^event: ?result$/m.test(event)) results.push(passResult(traffic, stream, event, to));
    else to.write(event);
  }
  await Promise.all(results);
  return to.end();
}

export function httpRelay(traffic: Traffic, nodeId: number, port: number): http.Server {
  const agent = new http.Agent({ keepAlive: true });

  async function relay(request: http.IncomingMessage, response: http.ServerResponse) {
    const body = await buffer(request);
    const calls = callsOf(traffic, nodeId, request, body);
    const [call] = calls as [Call];
    if (call.isBatched && traffic.refusesBatches) return response.writeHead(404).end();
    const forward = () =>
      new Promise<http.IncomingMessage>((resolve, reject) => {
        const { method, headers, url: path } = request;
        const sent = http.request({ host: '127.0.0.1', port, agent, method, path, headers });
        sent.on('response', resolve).on('error', reject).end(body);
        // A delayed request still reaches the node if its client has left before this point.
        response.once('close', () => response.writableEnded || sent.destroy());
      });
    const action = await decideAll(traffic, calls);
    if (action === 'drop') return response.destroy();
    // HTTP has one reply for each request, so the client gets the reply to the second copy.
    const isStream = call.kind === 'watch' || call.kind === 'results';
    if (action === 'repeat' && !isStream) await buffer(await forward());
    const reply = await forward();
    response.writeHead(reply.statusCode ?? 502, reply.headers);
    if (call.kind === 'results' && reply.statusCode === 200) {
      return passResults(traffic, call, reply, response);
    }
    if (call.kind === 'watch') response.flushHeaders();
    for await (const part of call.kind === 'watch' ? reply : [await buffer(reply)]) {
      const stages = stagesOf(calls, reply, part);
      if ((await decideAll(traffic, calls, stages)) === 'drop') return response.destroy();
      for (const [at, each] of calls.entries()) each.isAnswered ||= stages[at] === 'reply';
      response.write(part);
    }
    return response.end();
  }

  const server = http.createServer({ keepAliveTimeout: 0 }, (request, response) => {
    relay(request, response).catch(() => response.destroy());
  });
  return server.on('close', () => agent.destroy());
}
