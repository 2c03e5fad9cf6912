/** A leader of one without a disk, in this process, that a load reaches over loopback. */
import { once } from 'node:events';
import net from 'node:net';
import type { Leader } from '../../../loadtest/loads/fleet.js';
import { LoneNode, loadProduct } from '../../../native-bench/replay/lone-node.js';
import { Connection } from '../../../src/replica/connections/connection.js';
import type { Transport } from '../../../src/replica/ports.js';
import { FRAME_HEADER_BYTES, frameBytesAt } from '../../../src/wire/client/frame.js';
import { FrameAssembler } from '../../../src/wire/client/frame-assembler.js';
import { projectRoot } from '../../repo/paths.js';

function serve(node: LoneNode, socket: net.Socket): void {
  const flush = (): void => {
    connection.sealFrame();
    socket.write(Buffer.from(connection.out.bytes.subarray(0, connection.out.length)));
    connection.out.length = 0;
  };
  const connection = new Connection(1, 1, { flush, backlogBytes: 0 } as Transport, 'local');
  const frames = new FrameAssembler(frameBytesAt);
  node.replica.connectionOpened(connection);
  socket.on('error', () => socket.destroy());
  socket.on('data', (chunk) => {
    frames.push(chunk);
    while (frames.next()) {
      node.replica.receive(
        connection,
        frames.bytes,
        frames.frameStart + FRAME_HEADER_BYTES,
        frames.frameEnd,
      );
      node.lead([]);
    }
  });
}

export interface ServedReplica extends Leader {
  /** Closes the open connections, and goes on leading. */
  hangUp(): void;
  close(): void;
}

export async function servedReplica(): Promise<ServedReplica> {
  const product = await loadProduct(projectRoot);
  const node = new LoneNode(product, 'leader', product.FEATURE_LEVEL_MAX);
  while (!node.replica.isServing) node.lead([]);
  const host = '127.0.0.1';
  const server = net
    .createServer({ noDelay: true }, (socket) => serve(node, socket))
    .listen(0, host);
  const sockets: net.Socket[] = [];
  server.on('connection', (socket) => sockets.push(socket));
  const hangUp = (): void => {
    for (const socket of sockets.splice(0)) socket.destroy();
  };
  await once(server, 'listening');
  const { port } = server.address() as net.AddressInfo;
  return { host, port, onLost: () => undefined, hangUp, close: () => void server.close() };
}
