/**
 * Sends hops to the HTTP ports of other shards. The other end must have a node certificate, but
 * this node presents none, so a request never has more rights than its caller's token.
 */

import http from 'node:http';
import type { Socket } from 'node:net';
import { text as readText } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { assert } from '../../collections/assert.js';
import { isLoopback } from '../../net/dial.js';
import type { DialBound } from '../../net/dial-bound.js';
import { openNodeSocket, type PeerCredentials } from '../../net/peers/node-socket.js';
import type { ShardRecord } from '../../schema/shards/layout.js';
import { type Endpoint, formatEndpoint, parseEndpoint } from '../../wire/client/transport.js';
import { HttpHeader } from '../http/api/route.js';
import type { HttpCall } from '../http/requests/http-call.js';
import {
  FORWARD_SLACK_MS,
  HOP_CONNECT_MS,
  HOP_IDLE_MS,
  HOP_LATE_MS,
  HOP_QUEUED_MS,
  PROBE_GAP_MS,
} from '../limits.js';
import { type Hop, type HopReply, hopTarget, replyOf, streamReplyOf } from './hop.js';
import { firstReady, type ProbedNode, probeWith, Readiness } from './readiness.js';

/** A hop without a reply. */
export class HopFailure {
  constructor(
    readonly mayHaveTakenEffect: boolean,
    readonly reason: string,
  ) {}
}

function agentWith(credentials: () => PeerCredentials, bound?: DialBound): http.Agent {
  const createConnection = (to: Endpoint, then: (error: Error | null, socket?: Socket) => void) => {
    const dialling = new AbortController();
    const timer = setTimeout(() => dialling.abort(new Error('no connection')), HOP_CONNECT_MS);
    const open = (): Promise<Socket> =>
      openNodeSocket({ host: to.host, port: to.port }, credentials(), dialling.signal);
    void (bound?.dial(open) ?? open())
      .finally(() => clearTimeout(timer))
      .then((socket) => then(null, socket), then);
  };
  const agent = new http.Agent({ keepAlive: true, timeout: HOP_IDLE_MS });
  return Object.assign(agent, { createConnection });
}

async function readReply(hop: Hop, response: http.IncomingMessage): Promise<HopReply | HopFailure> {
  const { statusCode: status = 0 } = response;
  const headers = Object.entries(response.headers).map(([key, each]) => [key, `${each}`] as const);
  const isStream = hop.isStream && status === 200;
  const reply = isStream
    ? await streamReplyOf(headers, response)
    : replyOf(status, headers, await readText(response));
  if (reply === null) return new HopFailure(false, 'the stream ended');
  const { error, node } = reply;
  if (error?.code === 'NOT_FOUND') return new HopFailure(false, 'it is not a node of that shard');
  if (node.nodeId > 0) return reply;
  // The port itself has refused the connection, or another program listens there.
  reply.rest?.destroy();
  const isRefusal = error?.outcome === 'none' || (status >= 400 && status < 500);
  return new HopFailure(hop.method !== 'GET' && !isRefusal, error?.message ?? `status ${status}`);
}

/** True if the request had no effect, and another node of the shard may do better. */
function isNodeUnfit(result: HopReply | HopFailure): boolean {
  if (result instanceof HopFailure) return !result.mayHaveTakenEffect;
  // A node of another cluster refuses the token before it looks at the path.
  const codes = ['NOT_LEADER', 'NO_QUORUM', 'SHUTTING_DOWN', 'UNAUTHENTICATED'];
  return result.error?.outcome === 'none' && codes.includes(result.error.code);
}

const NONE_READY = new HopFailure(false, 'no node of it is ready');

/**
 * Prefers a ready node. Without one, a request goes to any that answers, which may be about to find
 * a leader. A stream waits instead, because a node that is cut off would tell it of an old state.
 */
async function choose(
  call: HttpCall,
  nodes: readonly ProbedNode[],
  { isStream }: Hop,
  untilMs: number,
): Promise<ProbedNode | undefined> {
  if (nodes.length === 1 && !isStream) return nodes[0];
  for (;;) {
    const ready = await firstReady(nodes, (untilMs - performance.now()) / 2);
    if (ready !== undefined) return ready;
    const mayWait = isStream && nodes.some(({ verdict }) => verdict === 'unready');
    if (!mayWait) return nodes.find(({ verdict }) => verdict !== 'silent') ?? nodes[0];
    if (call.isOver || performance.now() + PROBE_GAP_MS >= untilMs) return undefined;
    await delay(PROBE_GAP_MS, undefined, { ref: false });
    for (const node of nodes) node.usedAtMs = performance.now();
  }
}

/** The node that a hop goes to, among all nodes of its shard. */
interface Choice {
  readonly node: ProbedNode;
  readonly nodes: readonly ProbedNode[];
}

/**
 * Calls `leave` when another node is ready and the chosen one is not. A write stays with a node
 * that still answers, to learn its outcome. Returns a function that ends this.
 */
function whenUnfit(
  { node, nodes }: Choice,
  isRead: boolean,
  leave: (why: string) => void,
): () => void {
  const review = (): void => {
    const isUnfit = node.lasting === 'silent' || (isRead && (node.lasting ?? 'ready') !== 'ready');
    if (node.isLeftBehind(nodes)) leave('it is silent');
    else if (isUnfit && nodes.some(({ verdict }) => verdict === 'ready'))
      leave(`it is ${node.verdict}`);
  };
  for (const { listeners } of nodes) listeners.add(review);
  return () => {
    for (const { listeners } of nodes) listeners.delete(review);
  };
}

function hurry({ nodes }: Choice): void {
  for (const node of nodes) node.hurry();
}

export class RemoteHops {
  private readonly agent: http.Agent;
  private readonly tlsAgent: http.Agent;
  /** Probes bypass the connection limit, or nodes would seem silent whenever it is reached. */
  private readonly probeAgent = agentWith(() => this.withoutIdentity());
  private readonly readiness = new Readiness(probeWith(this.probeAgent));
  /** Maps a shard to the position of the address to try first. */
  private readonly preferred = new Map<number, number>();
  /**
   * This object is reused until the CA changes, because it is the key of the cached TLS context.
   */
  private authority = { ca: '' };

  constructor(
    private readonly nodeId: number,
    private readonly credentials: () => PeerCredentials,
    bound?: DialBound,
  ) {
    this.agent = agentWith(() => this.withoutIdentity(), bound);
    this.tlsAgent = agentWith(() => ({ ...this.withoutIdentity(), isTlsRequired: true }), bound);
  }

  close(): void {
    this.readiness.close();
    this.probeAgent.destroy();
    this.agent.destroy();
    this.tlsAgent.destroy();
  }

  /** Returns the addresses that a request may go to. A token leaves this host only under TLS. */
  endpointsOf(shard: ShardRecord, hasToken: boolean): Endpoint[] {
    const all = shard.http.flatMap((address) => parseEndpoint(address) ?? []);
    const isAnySafe = !hasToken || this.credentials().tls !== null;
    return all.filter(({ host }) => isAnySafe || isLoopback(host));
  }

  /** Tries each node at most once, and none after one at which a write may have taken effect. */
  async send(
    call: HttpCall,
    shard: ShardRecord,
    hop: Hop,
    untilMs: number,
  ): Promise<HopReply | HopFailure> {
    const nodes = this.readiness.use(this.endpointsOf(shard, 'authorization' in hop.headers));
    assert(nodes.length > 0, 'a hop is sent only to a shard with a usable address');
    const first = (this.preferred.get(shard.number) ?? this.nodeId - 1) % nodes.length;
    const untried = new Set([...nodes.slice(first), ...nodes.slice(0, first)]);
    let refusal: HopReply | null = null;
    for (;;) {
      const node = await choose(call, [...untried], hop, untilMs);
      if (node === undefined || call.isOver) return refusal ?? NONE_READY;
      untried.delete(node);
      const leftMs = Math.max(1, Math.ceil(untilMs - performance.now()));
      const result = await this.ask(call, { node, nodes }, shard, hop, leftMs);
      if (call.isOver) return result;
      const isUnfit = isNodeUnfit(result);
      const hasFailed = isUnfit || result instanceof HopFailure;
      if (hasFailed) this.preferred.set(shard.number, nodes.indexOf(node) + 1);
      if (!isUnfit) return result;
      if (!(result instanceof HopFailure)) refusal = result;
      if (untried.size === 0 || performance.now() >= untilMs) return refusal ?? result;
    }
  }

  private withoutIdentity(): PeerCredentials {
    const { tls, trust, isTlsRequired } = this.credentials();
    const ca = tls?.ca ?? '';
    if (ca !== this.authority.ca) this.authority = { ca };
    return { tls: tls && this.authority, trust, isTlsRequired };
  }

  private ask(
    call: HttpCall,
    choice: Choice,
    shard: ShardRecord,
    hop: Hop,
    leftMs: number,
  ): Promise<HopReply | HopFailure> {
    const { method, body, waitMs } = hop;
    const { endpoint } = choice.node;
    const needsTls = 'authorization' in hop.headers && !isLoopback(endpoint.host);
    // Every node accepts this Host, whatever name the layout has for it.
    const own = { host: 'localhost', 'content-length': body.length, [HttpHeader.Deadline]: leftMs };
    const request = http.request({
      ...endpoint,
      method,
      path: hopTarget(hop, shard.cluster_id),
      headers: { ...hop.headers, ...own },
      agent: needsTls ? this.tlsAgent : this.agent,
    });
    return new Promise((resolve) => {
      const finish = (result: HopReply | HopFailure): void => {
        for (const timer of timers) clearTimeout(timer);
        if (result instanceof HopFailure) {
          const reason = `${formatEndpoint(endpoint)}: ${result.reason}`;
          resolve(new HopFailure(result.mayHaveTakenEffect, reason));
          request.destroy();
        } else resolve(result);
      };
      let isSent = false;
      const fail = ({ message }: Pick<Error, 'message'>): void =>
        finish(new HopFailure(isSent && method !== 'GET', message));
      const silenceMs = leftMs + waitMs + 2 * FORWARD_SLACK_MS;
      const timers = [setTimeout(fail, silenceMs, { message: 'no answer in time' })];
      timers.push(setTimeout(hurry, HOP_LATE_MS, choice));
      if (waitMs > 0) timers.push(setTimeout(() => call.beginWait(), HOP_QUEUED_MS));
      // The closed connection abandons a wait. Any other write runs on, as it would on this node.
      if (waitMs > 0 || method === 'GET') call.onGone = () => fail({ message: 'the caller left' });
      // This lasts until the request closes, so it also ends a stream.
      const leave = (message: string): void => fail({ message });
      request.on('close', whenUnfit(choice, method === 'GET', leave));
      request.on('socket', () => {
        isSent = true;
      });
      request.on('response', (response) => {
        choice.node.onHopAnswered();
        void readReply(hop, response).then(finish, fail);
      });
      request.on('error', fail).end(body);
    });
  }
}
