/**
 * Runs the server side of one port's TLS handshakes. Only a few start between two turns of the
 * event loop, so that a flood of them cannot hold up consensus.
 */
import type { Socket } from 'node:net';
import tls from 'node:tls';
import { TLS_HANDSHAKES_MAX, TLS_HANDSHAKES_PER_TURN } from '../limits.js';
import type { PortPolicy } from '../port-policy.js';
import { addressOf, type SocketOrigin } from '../socket-origin.js';
import { type NodeCertificate, serverOptionsOf } from './node-certificate.js';
import { nodeIdIn } from './node-identity.js';

export interface HandshakeEvents {
  /** `fault` says why the peer's certificate is unacceptable; '' if it is good or absent. */
  onSecure(raw: Socket, socket: tls.TLSSocket, origin: SocketOrigin, fault: string): void;
  /** Too many handshakes are unfinished. The callee closes `oldest`. */
  onCrowded(oldest: Socket): void;
  onFailed(address: string, code: string): void;
}

/** A TLS socket has no public link to the socket under it, but it has the same addresses. */
function keyOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}

export class TlsHandshakes {
  private readonly waiting = new Set<Socket>();
  private readonly running = new Map<string, Socket>();
  private server: { readonly of: NodeCertificate; readonly tls: tls.Server } | null = null;
  private isScheduled = false;

  constructor(
    private readonly policy: PortPolicy,
    private readonly events: HandshakeEvents,
  ) {}

  /** Takes a socket whose first bytes are still unread. The caller enforces the timeout. */
  add(raw: Socket): void {
    const key = keyOf(raw);
    this.waiting.add(raw);
    raw.once('close', () => {
      this.waiting.delete(raw);
      if (this.running.get(key) === raw) this.running.delete(key);
    });
    this.schedule();
  }

  private schedule(): void {
    if (this.isScheduled || this.waiting.size === 0) return;
    this.isScheduled = true;
    setImmediate(() => {
      this.isScheduled = false;
      let started = 0;
      for (const raw of this.waiting) {
        if (started++ === TLS_HANDSHAKES_PER_TURN) break;
        this.waiting.delete(raw);
        if (!raw.destroyed) this.start(raw);
      }
      this.schedule();
    });
  }

  private start(raw: Socket): void {
    const { certificate } = this.policy;
    if (certificate === null || raw.remoteAddress === undefined) {
      raw.destroy();
      return;
    }
    for (const [key, oldest] of this.running) {
      if (this.running.size < TLS_HANDSHAKES_MAX) break;
      this.running.delete(key);
      this.events.onCrowded(oldest);
    }
    if (this.server?.of !== certificate) {
      this.server = { of: certificate, tls: this.createServer(certificate) };
    }
    this.running.set(keyOf(raw), raw);
    this.server.tls.emit('connection', raw);
  }

  private createServer({ pem }: NodeCertificate): tls.Server {
    const server = tls.createServer(serverOptionsOf(pem), (socket) => this.onSecure(socket));
    return server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
      this.events.onFailed(addressOf(socket), error.code ?? error.message);
      socket.destroy();
    });
  }

  private onSecure(socket: tls.TLSSocket): void {
    // Node only reports a bad TLS record, and would leave the connection open.
    socket.on('error', () => socket.destroy());
    const key = keyOf(socket);
    const raw = this.running.get(key);
    if (raw === undefined || raw.destroyed) {
      socket.destroy();
      return;
    }
    this.running.delete(key);
    const certificate: Partial<tls.PeerCertificate> = socket.getPeerCertificate() ?? {};
    const isPresented = certificate.raw !== undefined;
    const isVerified = isPresented && socket.authorized;
    const nodeId = isVerified ? nodeIdIn(certificate.subjectaltname) : 0;
    // Several common names arrive as an array, and name nobody.
    const name: unknown = certificate.subject?.CN;
    const origin = {
      address: addressOf(socket),
      isTls: true,
      certificateName: isVerified && nodeId === 0 && typeof name === 'string' ? name : null,
      isMember: nodeId !== 0 && this.policy.isMember(nodeId),
      nodeId,
    };
    const fault =
      isPresented && !isVerified ? `${socket.authorizationError}, ${JSON.stringify(name)}` : '';
    this.events.onSecure(raw, socket, origin, fault);
  }
}
