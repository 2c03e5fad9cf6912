/**
 * Sends hops to the HTTP ports of other shards. The other end must have a node certificate, but
 * this node presents none, so a request never has more rights than its caller's token.
 */

import http from 'node:http';
import type { Socket } from 'node:net';
import { text as readText } from 'node:stream/consumers';
import { assert } from '../../collections/assert.js';
import { isLoopback } from '../../net/dial.js';
import { openNodeSocket, type PeerCredentials } from '../../net/peers/node-socket.js';
import type { ShardRecord } from '../../schema/shards/layout.js';
import { type Endpoint, formatEndpoint, parseEndpoint } from '../../wire/client/transport.js';
import { HttpHeader } from '../http/api/route.js';
import type { HttpCall } from '../http/http-call.js';
import { FORWARD_SLACK_MS, HOP_CONNECT_MS, HOP_IDLE_MS, HOP_QUEUED_MS } from '../limits.js';
import { type Hop, type HopReply, hopTarget, replyOf, streamReplyOf } from './hop.js';

/** A hop without a reply. */
export class HopFailure {
  constructor(
    readonly mayHaveTakenEffect: boolean,
    readonly reason: string,
  ) {}
}

function agentWith(credentials: () => PeerCredentials): http.Agent {
  const createConnection = (to: Endpoint, then: (error: Error | null, socket?: Socket) => void) => {
    const dialling = new AbortController();
    const timer = setTimeout(() => dialling.abort(new Error('no connection')), HOP_CONNECT_MS);
    void openNodeSocket({ host: to.host, port: to.port }, credentials(), dialling.signal)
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

export class RemoteHops {
  private readonly agent = agentWith(() => this.withoutIdentity());
  private readonly tlsAgent = agentWith(() => ({ ...this.withoutIdentity(), isTlsRequired: true }));
  /** Maps a shard to the position of the address to try first. */
  private readonly preferred = new Map<number, number>();
  /**
   * This object is reused until the CA changes, because it is the key of the cached TLS context.
   */
  private authority = { ca: '' };

  constructor(
    private readonly nodeId: number,
    private readonly credentials: () => PeerCredentials,
  ) {}

  close(): void {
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
    const endpoints = this.endpointsOf(shard, 'authorization' in hop.headers);
    assert(endpoints.length > 0, 'a hop is sent only to a shard with a usable address');
    const first = this.preferred.get(shard.number) ?? this.nodeId - 1;
    let refusal: HopReply | null = null;
    for (let tried = 1; ; tried += 1) {
      const at = (first + tried - 1) % endpoints.length;
      const leftMs = Math.max(1, Math.ceil(untilMs - performance.now()));
      const result = await this.ask(call, endpoints[at] as Endpoint, shard, hop, leftMs);
      if (call.isOver) return result;
      const isUnfit = isNodeUnfit(result);
      if (isUnfit || result instanceof HopFailure) this.preferred.set(shard.number, at + 1);
      if (!isUnfit) return result;
      if (!(result instanceof HopFailure)) refusal = result;
      if (tried === endpoints.length || performance.now() >= untilMs) return refusal ?? result;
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
    endpoint: Endpoint,
    shard: ShardRecord,
    hop: Hop,
    leftMs: number,
  ): Promise<HopReply | HopFailure> {
    const { method, body, waitMs } = hop;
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
      if (waitMs > 0) timers.push(setTimeout(() => call.beginWait(), HOP_QUEUED_MS));
      // The closed connection abandons a wait. Any other write runs on, as it would on this node.
      if (waitMs > 0 || method === 'GET') call.onGone = () => fail({ message: 'the caller left' });
      request.on('socket', () => {
        isSent = true;
      });
      request.on('response', (response) => void readReply(hop, response).then(finish, fail));
      request.on('error', fail).end(body);
    });
  }
}
