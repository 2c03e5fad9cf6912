/**
 * Copies bytes between a client's socket and a connection of its own to the leader. A side is read
 * only while the other takes what was written, so a relay holds a few chunks in each direction.
 */
import { assert } from '../../collections/assert.js';
import type { RelayEvents, RelayLink } from '../../replica/ports.js';
import type { ByteSocket } from '../byte-socket.js';
import { closeSoon } from '../close-queue.js';
import { CLOSE_LINGER_MS, UNREAD_MS_MAX } from '../limits.js';
import { originOf, type SocketOrigin } from '../socket-origin.js';

/** Resolves with null if the leader does not accept the relay. `signal` aborts the attempt. */
export type DialRelay = (
  leaderId: number,
  caller: SocketOrigin,
  signal: AbortSignal,
) => Promise<ByteSocket | null>;

export class SocketRelay implements RelayLink {
  private readonly dialling = new AbortController();
  private leader: ByteSocket | null = null;
  private isStarted = false;
  private isEnded = false;
  /** A paused socket does not notice that its other end has gone, so each pause has a timeout. */
  private readonly pauses = new Map<ByteSocket, NodeJS.Timeout>();

  /** @param takeOver makes the present owner of `client` write its last bytes and stop reading */
  constructor(
    private readonly client: ByteSocket,
    private readonly events: RelayEvents,
    private readonly takeOver: () => void,
  ) {}

  async dial(dialRelay: DialRelay, leaderId: number): Promise<void> {
    const leader = await dialRelay(leaderId, originOf(this.client), this.dialling.signal);
    this.leader = leader;
    if (this.isEnded) leader?.destroy();
    else if (leader?.writable && this.client.writable) this.events.onAccepted();
    else this.close();
  }

  start(): void {
    const { client, leader } = this;
    assert(leader !== null && !this.isStarted && !this.isEnded, 'relay: it starts when accepted');
    this.isStarted = true;
    this.takeOver();
    this.copy(client, leader);
    this.copy(leader, client);
  }

  /** Like end(), but reports it. */
  close(): void {
    if (this.isEnded) return;
    this.end();
    this.events.onEnd();
  }

  end(): void {
    if (this.isEnded) return;
    this.isEnded = true;
    this.dialling.abort();
    for (const timer of this.pauses.values()) clearTimeout(timer);
    const { client, leader, isStarted } = this;
    if (leader === null) return;
    closeSoon(() => {
      finish(leader);
      if (isStarted) finish(client);
    });
  }

  private copy(from: ByteSocket, to: ByteSocket): void {
    const close = (): void => this.close();
    from.on('data', (chunk: Uint8Array) => {
      if (this.isEnded || !to.writable || to.write(chunk) || this.pauses.has(from)) return;
      from.pause();
      this.pauses.set(from, setTimeout(close, UNREAD_MS_MAX));
    });
    to.on('drain', () => {
      clearTimeout(this.pauses.get(from));
      this.pauses.delete(from);
      from.resume();
    });
    from.on('end', close).on('close', close);
    from.resume();
  }
}

/** Keeps reading for a while, because closing with unread bytes would discard the last writes. */
function finish(socket: ByteSocket): void {
  if (socket.destroyed) return;
  const linger = setTimeout(() => socket.destroy(), CLOSE_LINGER_MS);
  socket.once('close', () => clearTimeout(linger));
  socket.end();
  socket.resume();
}
