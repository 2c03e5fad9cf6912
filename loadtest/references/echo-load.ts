/** A closed loop against an echo server: each connection has one message in flight. */
import { once } from 'node:events';
import net from 'node:net';
import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import type { Load } from '../loads/load.js';
import { Meter } from '../meters/meter.js';
import { LOOPBACK } from '../peers/peer.js';

/** About the mean size of an acquire and a release. */
const MESSAGE = Buffer.alloc(48);

export class EchoLoad implements Load {
  readonly meter = new Meter();
  bytes = 0;
  private readonly sockets: net.Socket[] = [];

  constructor(
    private readonly port: number,
    private readonly connections: number,
  ) {}

  async open(): Promise<void> {
    while (this.sockets.length < this.connections) {
      const socket = net.connect({ host: LOOPBACK, port: this.port, noDelay: true });
      socket.on('error', (error) => this.meter.onWrong(error.message));
      socket.on('end', () => this.meter.onWrong('the server closed a connection'));
      this.sockets.push(socket);
      await once(socket, 'connect');
    }
  }

  start(): void {
    for (const socket of this.sockets) {
      let beganMs = performance.now();
      socket.on('data', () => {
        if (socket.bytesRead % MESSAGE.length !== 0) return;
        const nowMs = performance.now();
        this.meter.onAnswer(CommandKind.Acquire, OutcomeCode.Ok, nowMs - beganMs);
        this.bytes += 2 * MESSAGE.length;
        beganMs = nowMs;
        socket.write(MESSAGE);
      });
      socket.write(MESSAGE);
    }
  }

  async stop(): Promise<void> {
    for (const socket of this.sockets) socket.pause();
  }

  async close(): Promise<void> {
    for (const socket of this.sockets) socket.destroy();
  }
}
