/** A bare Node server that echoes TCP bytes. It shows what a read and a write cost here. */
import net from 'node:net';

const BACKLOG = 4_096;

function echo(socket: net.Socket): void {
  socket.on('error', () => undefined); // The load counts a broken connection.
  socket.on('data', (bytes) => socket.write(bytes));
}

const server = net.createServer({ noDelay: true }, echo);
server.listen(0, '127.0.0.1', BACKLOG, () => {
  process.send?.((server.address() as net.AddressInfo).port);
});
process.on('disconnect', () => process.exit());
