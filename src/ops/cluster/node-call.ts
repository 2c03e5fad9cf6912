/**
 * Sends requests to one particular node, for work that the lock client does not do: per-node
 * status, leadership transfers, and sessions that outlive the process. It neither retries nor
 * tracks safe deadlines, so it must not be used to hold a lease.
 */

import type { ClusterPin } from '../../client/connection/cluster-pin.js';
import { errorOf } from '../../client/connection/reply.js';
import { dialWith } from '../../client/connection/tcp.js';
import {
  NO_ANSWER,
  NO_HANDSHAKE_REPLY,
  reasonOf,
  WRONG_PROTOCOL,
} from '../../client/connection/unreachable.js';
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import type { Handshake } from '../../wire/client/handshake.js';
import { clampDeadline, ProtocolConnection } from '../../wire/client/protocol-connection.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { Endpoint } from '../../wire/client/transport.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import type { CommandCredentials } from './credentials.js';

/** A healthy node completes the handshake within this time. */
const SILENCE_MS_MIN = 500;
const CLIENT_NAME = 'holdfast-cli';

interface Waiting {
  resolve(reply: Reply): void;
  reject(error: HoldfastError): void;
}

export interface OpenOptions {
  /** Rejects a node of another cluster. */
  readonly cluster?: ClusterPin | undefined;
  readonly credentials?: CommandCredentials | undefined;
  /** Aborts the handshake. It has no effect afterwards. */
  readonly signal?: AbortSignal;
}

/** A connection to one node. The caller must close it. */
export class NodeCall {
  /** Null if the node's reply to Hello was malformed. */
  handshake: Handshake | null = null;
  private readonly connection: ProtocolConnection<Waiting>;
  private readonly timer: NodeJS.Timeout;
  private ended: HoldfastError | null = null;

  private constructor(
    readonly endpoint: Endpoint,
    private readonly timeoutMs: number,
    private readonly hello: Waiting,
    credentials: CommandCredentials | undefined,
  ) {
    const dial = dialWith(credentials);
    const options = { dial, endpoint, clientName: CLIENT_NAME, handshakeMs: timeoutMs };
    this.connection = new ProtocolConnection<Waiting>(options, {
      onHandshake: (reply, handshake) => {
        this.handshake = handshake;
        settle(hello, reply);
      },
      onReply: settle,
      onNotice: (reply) => {
        if (reply.code === ErrorCode.Unauthenticated) this.endWith(errorOf(reply, false));
      },
      onClose: (error) => this.end(this.isInHandshake ? WRONG_PROTOCOL : reasonOf(error)),
    });
    this.timer = setTimeout(() => {
      this.end(this.isInHandshake && timeoutMs >= SILENCE_MS_MIN ? NO_HANDSHAKE_REPLY : NO_ANSWER);
    }, timeoutMs);
  }

  /**
   * Connects and completes the handshake. `timeoutMs` limits the lifetime of the connection.
   * Rejects with NO_QUORUM if the node is unreachable, with the node's error, or with OtherCluster.
   */
  static async open(
    endpoint: Endpoint,
    timeoutMs: number,
    { cluster, credentials, signal }: OpenOptions = {},
  ): Promise<NodeCall> {
    let call!: NodeCall;
    const hello = new Promise<Reply>((resolve, reject) => {
      call = new NodeCall(endpoint, timeoutMs, { resolve, reject }, credentials);
    });
    const close = (): void => call?.close();
    signal?.addEventListener('abort', close);
    if (signal?.aborted === true) close();
    try {
      await hello;
      cluster?.check(call.connection.address, call.handshake?.clusterId ?? '');
      return call;
    } catch (error) {
      close();
      throw error;
    } finally {
      signal?.removeEventListener('abort', close);
    }
  }

  /** Resolves with the operation's final reply, or rejects with the node's error. */
  request(operation: readonly PackValue[]): Promise<Reply> {
    if (this.ended !== null) return Promise.reject(this.ended);
    const { connection } = this;
    return new Promise((resolve, reject) => {
      const correlation = connection.pending.add({ resolve, reject });
      connection.append(correlation, clampDeadline(Math.ceil(this.timeoutMs)), operation);
      connection.flush();
    });
  }

  close(): void {
    this.end('closed');
  }

  /** A failure at this stage suggests that the port is not a client port. */
  private get isInHandshake(): boolean {
    return this.connection.wasOpen && this.handshake === null;
  }

  private end(reason: string): void {
    const { address } = this.connection;
    const details = this.handshake === null ? { silent: [{ address, reason }] } : {};
    const message = `${address}: ${reason}`;
    this.endWith(new HoldfastError(ErrorCode.NoQuorum, { message, details }));
  }

  private endWith(error: HoldfastError): void {
    if (this.ended !== null) return;
    const { pending } = this.connection;
    this.ended = error;
    clearTimeout(this.timer);
    this.connection.close();
    for (const waiting of [this.hello, ...pending.values()]) waiting.reject(this.ended);
  }
}

function settle(waiting: Waiting, reply: Reply): void {
  if (reply.code === ErrorCode.Ok) waiting.resolve(reply);
  else if (reply.code !== ErrorCode.Queued) waiting.reject(errorOf(reply, false));
}
