/** A loopback TCP relay that loses the reply to one request, after the server has run it. */
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/** A request that the server has answered, while its caller still waits. */
export interface Unanswered {
  /** Breaks the caller's connection. */
  cut(): void;
  /** Sends the request again on a new connection, as a driver or gateway may, for the caller. */
  repeat(): void;
}

export class ReplyRelay {
  private readonly server = createServer({ noDelay: true }, (caller) => this.join(caller));
  private readonly sockets = new Set<Socket>();
  private trap: { pattern: string; sprung: (request: Unanswered) => void } | undefined;

  private constructor(private readonly target: number) {}

  static async start(target: number): Promise<ReplyRelay> {
    const relay = new ReplyRelay(target);
    await new Promise<void>((resolve) => relay.server.listen(0, '127.0.0.1', resolve));
    return relay;
  }

  get port(): number {
    return (this.server.address() as AddressInfo).port;
  }

  /** Resolves when the next request with these bytes has its reply, which is dropped. */
  loseReplyTo(pattern: string): Promise<Unanswered> {
    return new Promise((sprung) => {
      this.trap = { pattern, sprung };
    });
  }

  close(): void {
    this.server.close();
    for (const socket of this.sockets) socket.destroy();
  }

  private track(socket: Socket): Socket {
    this.sockets.add(socket);
    return socket.on('error', () => undefined).on('close', () => this.sockets.delete(socket));
  }

  private reach(caller: Socket): Socket {
    const server = this.track(connect({ host: '127.0.0.1', port: this.target, noDelay: true }));
    caller.on('close', () => server.destroy());
    server.on('close', () => caller.end()).pipe(caller);
    return server;
  }

  private join(caller: Socket): void {
    let server = this.reach(this.track(caller));
    let request: Buffer[] = [];
    const repeat = (): void => {
      server.removeAllListeners('close').destroy();
      server = this.reach(caller);
      server.write(Buffer.concat(request));
    };
    caller.on('data', (bytes: Buffer) => {
      const { trap } = this;
      if (trap !== undefined && bytes.includes(trap.pattern)) {
        [this.trap, request] = [undefined, []];
        server.unpipe(caller).resume();
        server.once('data', () => trap.sprung({ cut: () => caller.destroy(), repeat }));
      }
      request.push(bytes);
      server.write(bytes);
    });
  }
}
