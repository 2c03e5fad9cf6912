/** A connection to a peer port that has one request in flight at a time. */
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { assert } from '../../collections/assert.js';
import { adviceFor, TlsFault } from '../../wire/client/tls-faults.js';
import type { OutBuffer } from '../../wire/msgpack/out-buffer.js';
import { decodePeerHelloReply, encodeCredential, PeerVerdict } from '../../wire/peer/messages.js';
import { isLoopback } from '../dial.js';
import {
  CredentialsRefused,
  type NodeEndpoint,
  openNodeSocket,
  type PeerCredentials,
} from './node-socket.js';
import { checksum, PeerSocket } from './peer-socket.js';

export type Decode<T> = (bytes: Uint8Array, start: number, end: number) => T | null;

export interface PeerCallOptions {
  readonly credentials: PeerCredentials;
  /** The timeout for connecting, and for each reply. */
  readonly answerMsMax: number;
  /** Begins the message of every error. */
  readonly errorPrefix: string;
}

/** The node did not answer in time, or the connection ended. Another attempt may succeed. */
export class ConnectionLost extends Error {}

async function connect(address: NodeEndpoint, options: PeerCallOptions): Promise<Socket> {
  const { credentials, answerMsMax, errorPrefix } = options;
  const dialling = new AbortController();
  const giveUp = (): void => dialling.abort(new Error(`no answer within ${answerMsMax} ms`));
  const timer = setTimeout(giveUp, answerMsMax);
  try {
    return await openNodeSocket(address, credentials, dialling.signal);
  } catch (error) {
    const Other = dialling.signal.aborted ? ConnectionLost : Error;
    const Kind = error instanceof CredentialsRefused ? CredentialsRefused : Other;
    throw new Kind(errorPrefix + (error as Error).message);
  } finally {
    clearTimeout(timer);
  }
}

export class PeerCall {
  private readonly link: PeerSocket;
  private waiting: { onBody: Decode<true>; reject: (reason: Error) => void } | null = null;
  private ended: Error | null = null;

  private constructor(
    socket: Socket,
    private readonly options: PeerCallOptions,
  ) {
    let Ended: new (message: string) => Error = ConnectionLost;
    this.link = new PeerSocket(socket, {
      onViolation: () => {
        Ended = Error;
      },
      onBody: (bytes, start, end) => {
        const reply = decodePeerHelloReply(bytes, start, end);
        if (reply?.verdict !== PeerVerdict.Unauthenticated) {
          return this.waiting?.onBody(bytes, start, end) === true;
        }
        this.ended = new CredentialsRefused(`${options.errorPrefix}it refuses: ${reply.text}`);
        return false;
      },
      onEnd: (reason) => {
        this.ended ??= new Ended(options.errorPrefix + reason);
        this.waiting?.reject(this.ended);
      },
    });
    this.link.isHandshakeDone = true;
  }

  /** Connects and presents the token. Rejects with CredentialsRefused or another error. */
  static async open(address: NodeEndpoint, options: PeerCallOptions): Promise<PeerCall> {
    const { token, allowsPlainTextToken = false } = options.credentials;
    const socket = await connect(address, options);
    const call = new PeerCall(socket, options);
    if (token === undefined) return call;
    const isTls = socket instanceof TLSSocket;
    if (!isTls && !allowsPlainTextToken && !isLoopback(socket.remoteAddress ?? '')) {
      call.close();
      const fault = TlsFault.PlainTextToken;
      throw new CredentialsRefused(`${options.errorPrefix}${fault}. ${adviceFor(fault)}`);
    }
    try {
      await call.ask((out) => encodeCredential(out, token, checksum), decodePeerHelloReply);
      return call;
    } catch (error) {
      if (isTls || error instanceof CredentialsRefused) throw error;
      // A version without authentication closes at the unknown frame, and needs no token.
      return new PeerCall(await connect(address, options), options);
    }
  }

  /** Sends one request, and resolves with the decoded next frame. */
  ask<T>(encode: (out: OutBuffer) => void, decode: Decode<T>): Promise<T> {
    if (this.ended !== null) return Promise.reject(this.ended);
    assert(this.waiting === null, 'peer call: one request is in flight at a time');
    const { answerMsMax } = this.options;
    return new Promise<T>((resolve, reject) => {
      const giveUp = (): void => this.link.destroy(`no answer within ${answerMsMax} ms`);
      const timer = setTimeout(giveUp, answerMsMax);
      const settle = (then: () => void): void => {
        clearTimeout(timer);
        this.waiting = null;
        then();
      };
      this.waiting = {
        onBody: (bytes, start, end) => {
          const answer = decode(bytes, start, end);
          if (answer === null) return null;
          settle(() => resolve(answer));
          return true;
        },
        reject: (reason) => settle(() => reject(reason)),
      };
      encode(this.link.out);
      this.link.flush();
    });
  }

  close(): void {
    this.link.destroy('done');
  }
}
