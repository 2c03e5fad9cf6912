/** A loopback proxy that can hold or cut a database connection at any message of a transaction. */
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/** The length of the message with which these bytes begin, as far as they show it. */
export type Framing = (bytes: Buffer) => number;
export type Action = 'hold' | 'cut';

export const FRAMINGS = {
  postgres: (bytes) => (bytes.length < 5 ? 5 : 1 + bytes.readUInt32BE(1)),
  mysql: (bytes) => (bytes.length < 4 ? 4 : 4 + bytes.readUIntLE(0, 3)),
  /** The guard awaits each reply, and its commands are short. */
  redis: (bytes) => bytes.length,
} satisfies Record<string, Framing>;

interface Trap {
  /** The number of messages up to the one that springs it. */
  left: number;
  readonly action: Action;
  readonly sprung: () => void;
  /** The caller's socket, once it has begun the transaction. */
  caller?: Socket;
}

export class MessageProxy {
  private readonly server = createServer({ noDelay: true }, (caller) => this.join(caller));
  private readonly sockets = new Set<Socket>();
  private trap: Trap | undefined;
  private held: { to: Socket; steps: (() => void)[] } | undefined;

  /** @param begin is in the first message of a transaction. */
  constructor(
    private readonly target: number,
    private readonly framing: Framing,
    private readonly begin: string,
  ) {}

  async listen(): Promise<number> {
    await new Promise<void>((resolve) => this.server.listen(0, '127.0.0.1', resolve));
    return (this.server.address() as AddressInfo).port;
  }

  /**
   * Resolves when the next transaction has reached this message, counted from 1 in both directions.
   * The message is not delivered. Open connections are closed first, because a driver prepares its
   * statements on a new one, and so sends the most messages.
   */
  stopAt(message: number, action: Action): Promise<void> {
    for (const socket of this.sockets) socket.destroy();
    return new Promise((sprung) => {
      this.trap = { left: message, action, sprung };
    });
  }

  /** Delivers what was held, and stops nothing any more. */
  letGo(): void {
    const steps = this.held?.steps ?? [];
    [this.trap, this.held] = [undefined, undefined];
    for (const step of steps) step();
  }

  close(): void {
    this.server.close();
    for (const socket of this.sockets) socket.destroy();
  }

  private join(caller: Socket): void {
    const server = connect({ host: '127.0.0.1', port: this.target, noDelay: true });
    this.forward(caller, server, caller);
    this.forward(server, caller, caller);
  }

  private forward(from: Socket, to: Socket, caller: Socket): void {
    const inTurn = (step: () => void) =>
      this.held?.to === to ? this.held.steps.push(step) : step();
    /** The bytes of the current message that have yet to arrive. */
    let missing = 0;
    this.sockets.add(from);
    from.on('error', () => undefined); // followed by 'close'
    from.on('close', () => {
      this.sockets.delete(from);
      inTurn(() => to.end());
    });
    from.on('data', (bytes: Buffer) => {
      const { trap } = this;
      if (trap && from === caller && bytes.includes(this.begin)) trap.caller = caller;
      let rest = bytes;
      if (trap?.caller === caller) {
        let at = missing;
        while (at < bytes.length && --trap.left > 0) at += this.framing(bytes.subarray(at));
        missing = Math.max(0, at - bytes.length);
        if (trap.left === 0) {
          to.write(bytes.subarray(0, at));
          rest = bytes.subarray(at);
          this.trap = undefined;
          trap.sprung();
          if (trap.action === 'cut') return void [to.end(), from.destroy()];
          this.held = { to, steps: [] };
        }
      }
      inTurn(() => to.write(rest));
    });
  }
}
