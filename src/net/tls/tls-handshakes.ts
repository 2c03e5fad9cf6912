/**
 * Tells TLS from plain text by a connection's first byte, and runs the server side of the
 * handshake. Only a few start between two turns of the event loop, so that a flood of them cannot
 * hold up consensus.
 *
 * The newest caller goes first. For example, 3,000 clients connect after a restart, and each tries
 * again after a second. In order of arrival, the node would soon work only for callers that have
 * given up, and nobody would ever get in.
 */

import type { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import tls from 'node:tls';
import { INPUT_MS_PER_ROUND, TLS_HANDSHAKES_MAX, TLS_HANDSHAKES_PER_TURN } from '../limits.js';
import type { DropReason } from '../port-policy.js';
import { addressOf, type SocketOrigin } from '../socket-origin.js';
import { secureOriginOf } from './caller-certificate.js';
import { serverOptionsOf, type TlsParts } from './node-certificate.js';
import { certificatesIn } from './pem.js';

/** The first byte of a TLS handshake record. No frame and no HTTP request begins with it. */
const TLS_FIRST_BYTE = 0x16;

export interface HandshakeEvents {
  onPlainText(raw: Socket): void;
  /** `origin.isMember` is false: the callee knows the members. */
  onSecure(raw: Socket, socket: tls.TLSSocket, origin: SocketOrigin): void;
  /** Too many handshakes are unfinished. The callee closes `oldest`. */
  onCrowded(oldest: Socket): void;
  onFailed(refusal: DropReason, address: string, code: string): void;
}

/** A TLS socket has no public link to the socket under it, but it has the same addresses. */
function keyOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}

/** A caller's first flight is read up to this size while it waits. */
const EARLY_BYTES_MAX = 16_384;

interface Waiting {
  readonly raw: Socket;
  /** Ends the wait, and puts the bytes that were read back into the stream. */
  readonly resume: () => void;
}

export class TlsHandshakes {
  /** The oldest first. */
  private readonly waiting: Waiting[] = [];
  private readonly running = new Map<string, Socket>();
  private server: { readonly of: TlsParts<string>; readonly tls: tls.Server } | null = null;
  private isScheduled = false;
  private hasArrival = false;

  constructor(
    /** A reload replaces the object. */
    private readonly currentPem: () => TlsParts<string> | undefined,
    private readonly events: HandshakeEvents,
  ) {}

  /** This thread has accepted a connection, so more may wait in the kernel. */
  onAccepted(): void {
    this.hasArrival = true;
  }

  /** Takes a socket whose first bytes are still unread. The caller enforces the timeout. */
  add(raw: Socket): void {
    raw.once('readable', () => {
      const bytes: Buffer | null = raw.read();
      if (bytes === null) {
        raw.destroy();
        return;
      }
      if (bytes[0] === TLS_FIRST_BYTE) {
        this.enqueue(raw, bytes);
        return;
      }
      raw.unshift(bytes);
      // The stream leaves its 'readable' mode only on the next tick.
      process.nextTick(() => raw.destroyed || this.events.onPlainText(raw));
    });
  }

  private enqueue(raw: Socket, firstBytes: Buffer): void {
    const key = keyOf(raw);
    raw.once('close', () => {
      if (this.running.get(key) === raw) this.running.delete(key);
    });
    const onEnd = (): void => {
      const at = this.waiting.findIndex((each) => each.raw === raw);
      if (at >= 0) this.waiting.splice(at, 1);
      raw.destroy();
    };
    // A stream reports its end only when it is empty.
    const chunks = [firstBytes];
    const read = (): void => {
      const more: Buffer | null = raw.bytesRead > EARLY_BYTES_MAX ? null : raw.read();
      if (more !== null) chunks.push(more);
    };
    const resume = (): void => {
      raw.off('readable', read).off('end', onEnd).off('close', onEnd);
      raw.unshift(Buffer.concat(chunks));
    };
    raw.on('readable', read).on('end', onEnd).on('close', onEnd);
    this.waiting.push({ raw, resume });
    this.schedule(performance.now());
  }

  /**
   * Node accepts one connection in each turn. Handshakes therefore pause while connections keep
   * arriving, or the callers would wait in the kernel's queue, where the oldest goes first.
   */
  private schedule(sinceMs: number): void {
    if (this.isScheduled || this.waiting.length === 0) return;
    this.isScheduled = true;
    setImmediate(() => {
      const pauses = this.hasArrival && performance.now() - sinceMs < INPUT_MS_PER_ROUND;
      this.isScheduled = false;
      this.hasArrival = false;
      if (!pauses)
        for (const each of this.waiting.splice(-TLS_HANDSHAKES_PER_TURN)) this.start(each);
      this.schedule(pauses ? sinceMs : performance.now());
    });
  }

  private start({ raw, resume }: Waiting): void {
    if (raw.destroyed) return;
    resume();
    const pem = this.currentPem();
    if (pem === undefined || raw.remoteAddress === undefined) {
      raw.destroy();
      return;
    }
    for (const [key, oldest] of this.running) {
      if (this.running.size < TLS_HANDSHAKES_MAX) break;
      this.running.delete(key);
      this.events.onCrowded(oldest);
    }
    if (this.server?.of !== pem) this.server = { of: pem, tls: this.createServer(pem) };
    this.running.set(keyOf(raw), raw);
    this.server.tls.emit('connection', raw);
  }

  private createServer(pem: TlsParts<string>): tls.Server {
    const bundle = certificatesIn({
      label: '--tls-ca',
      text: pem.ca + (pem.clientCas?.join('') ?? ''),
    });
    const server = tls.createServer(serverOptionsOf(pem), (socket) =>
      this.onSecure(socket, bundle),
    );
    return server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
      const refusal = error.code === 'ECONNRESET' ? 'tls_abandoned' : 'tls_handshake';
      this.events.onFailed(refusal, addressOf(socket), error.code ?? error.message);
      socket.destroy();
    });
  }

  private onSecure(socket: tls.TLSSocket, bundle: readonly X509Certificate[]): void {
    // Node only reports a bad TLS record, and would leave the connection open.
    socket.on('error', () => socket.destroy());
    const key = keyOf(socket);
    const raw = this.running.get(key);
    if (raw === undefined || raw.destroyed) {
      socket.destroy();
      return;
    }
    this.running.delete(key);
    this.events.onSecure(raw, socket, secureOriginOf(socket, bundle));
  }
}
