/** A load hears in every way that its node leads no more, and does not go on asking it. */
import { once } from 'node:events';
import net from 'node:net';
import t from 'tap';
import { ClosedLoop } from '../../../loadtest/loads/closed-loop.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { OutcomeCode } from '../../../src/schema/errors.js';
import {
  beginFrame,
  endFrame,
  FRAME_HEADER_BYTES,
  FrameReader,
  frameBytesAt,
} from '../../../src/wire/client/frame.js';
import { FrameAssembler } from '../../../src/wire/client/frame-assembler.js';
import { encodeFields, encodeNotLeader } from '../../../src/wire/client/reply.js';
import { OutBuffer } from '../../../src/wire/msgpack/out-buffer.js';

const NOTICE = 0;

/** What a node does when it is asked for `command`: from then on it leads no more. */
interface Loss {
  readonly command: number;
  readonly how: 'says so' | 'refuses' | 'hangs up';
}

class Node {
  readonly asked: number[] = [];
  private isLeading = true;

  constructor(private readonly loss: Loss) {}

  serve(socket: net.Socket): void {
    const assembler = new FrameAssembler(frameBytesAt);
    const reader = new FrameReader();
    socket.on('data', (chunk) => {
      assembler.push(chunk);
      while (assembler.next()) {
        const start = assembler.frameStart + FRAME_HEADER_BYTES;
        reader.open(assembler.bytes, start, assembler.frameEnd);
        while (reader.next()) this.answer(socket, reader.command, reader.correlation);
      }
    });
  }

  private answer(socket: net.Socket, command: number, correlation: number): void {
    this.asked.push(command);
    const out = new OutBuffer();
    const frame = beginFrame(out);
    const isLost = command === this.loss.command;
    if (isLost) this.isLeading = false;
    if (isLost && this.loss.how === 'hangs up') socket.destroy();
    if (isLost && this.loss.how === 'says so') encodeNotLeader(out, NOTICE, 0, '');
    else if (this.isLeading) {
      encodeFields(out, correlation, OutcomeCode.Ok, 1, [new Uint8Array(16)]);
    } else encodeNotLeader(out, correlation, 0, '');
    endFrame(out, frame, 1);
    socket.write(out.bytes.slice(0, out.length));
  }
}

const LOSSES: readonly (Loss & { readonly why: string })[] = [
  { command: CommandKind.SessionOpen, how: 'refuses', why: 'it answered NOT_LEADER' },
  { command: CommandKind.Acquire, how: 'refuses', why: 'it answered NOT_LEADER' },
  { command: CommandKind.Acquire, how: 'says so', why: 'it sent a notice of NOT_LEADER' },
  { command: CommandKind.Acquire, how: 'hangs up', why: 'it closed a connection' },
];

for (const loss of LOSSES) {
  t.test(`asked for command ${loss.command}, the leader ${loss.how}`, async (t) => {
    const node = new Node(loss);
    const sockets: net.Socket[] = [];
    const server = net.createServer((socket) => {
      sockets.push(socket);
      node.serve(socket);
    });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as net.AddressInfo;
    let tell: (why: string) => void = () => undefined;
    const lost = new Promise<string>((resolve) => {
      tell = resolve;
    });
    const load = new ClosedLoop({
      leader: { host: '127.0.0.1', port, onLost: tell },
      connections: 1,
      inflight: 1,
      names: 3,
      sessionTtlMs: 1_000,
    });
    await load.open();
    load.start();
    t.equal(await lost, loss.why);
    for (const socket of sockets) socket.destroy();
    server.close();
    const acquires = node.asked.filter((command) => command === CommandKind.Acquire);
    t.ok(acquires.length <= 1, 'none after the one that was refused');
  });
}
