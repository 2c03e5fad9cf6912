/**
 * A dialer that can partition a client or pin it to one node. A partition drops all traffic without
 * closing the connection, like a pulled cable.
 */
import { dialTcp } from '../../client/connection/tcp.js';
import {
  type Dial,
  type Endpoint,
  formatEndpoint,
  type Transport,
  type TransportEvents,
} from '../../wire/client/transport.js';

/** A pending call of sent(). */
interface SendWaiter {
  readonly part: Buffer;
  seen(address: string): void;
}

export class FaultyDialer {
  private isCut = false;
  private waiter: SendWaiter | null = null;

  /** @param only the only reachable node's address, or null for all nodes. */
  constructor(
    private readonly only: string | null,
    private readonly dialNode: Dial = dialTcp,
  ) {}

  /** Drops all traffic from now on. */
  cut(): void {
    this.isCut = true;
  }

  /**
   * Resolves with a node's address when bytes containing `part` are next written to its socket. An
   * open socket with buffer space passes them to the kernel at once. Only one call may be pending.
   */
  sent(part: Buffer): Promise<string> {
    return new Promise((resolve) => {
      this.waiter = { part, seen: resolve };
    });
  }

  /** For connectWith. */
  readonly dial = (endpoint: Endpoint, events: TransportEvents): Transport => {
    const isBarred = this.only !== null && formatEndpoint(endpoint) !== this.only;
    if (this.isCut || isBarred) return nowhere(events);
    let isClosedHere = false;
    const transport = this.dialNode(endpoint, {
      onOpen: (credential) => this.pass(() => events.onOpen(credential)),
      onBytes: (bytes) => this.pass(() => events.onBytes(bytes)),
      onDrain: () => this.pass(() => events.onDrain()),
      onClose: (error) => {
        if (isClosedHere || !this.isCut) events.onClose(error);
      },
    });
    return {
      write: (bytes) => {
        if (this.isCut) return true;
        // Check first, because the transport takes ownership of the bytes.
        const isAwaited = this.isAwaited(bytes);
        const hasRoom = transport.write(bytes);
        if (isAwaited) this.notifySent(formatEndpoint(endpoint));
        return hasRoom;
      },
      close: () => {
        isClosedHere = true;
        transport.close();
      },
    };
  };

  private isAwaited(bytes: Uint8Array): boolean {
    return this.waiter !== null && Buffer.from(bytes).includes(this.waiter.part);
  }

  private notifySent(address: string): void {
    this.waiter?.seen(address);
    this.waiter = null;
  }

  private pass(deliver: () => void): void {
    if (!this.isCut) deliver();
  }
}

/** A connection that never opens. Like any transport, it reports its close once. */
function nowhere(events: TransportEvents): Transport {
  let isClosed = false;
  return {
    write: () => true,
    close: () => {
      if (isClosed) return;
      isClosed = true;
      setImmediate(() => events.onClose(undefined));
    },
  };
}
