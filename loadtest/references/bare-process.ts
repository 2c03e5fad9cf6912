/**
 * A bare Node server, which shows what one read and one write cost on this machine. It echoes TCP
 * bytes, or with the argument `http` parses a JSON body and answers in JSON.
 */
import http from 'node:http';
import net from 'node:net';

const BACKLOG = 4_096;
const LEASE_ID = 'a'.repeat(32);

function echo(socket: net.Socket): void {
  socket.on('error', () => undefined); // The load counts a broken connection.
  socket.on('data', (bytes) => socket.write(bytes));
}

function answer(request: http.IncomingMessage, response: http.ServerResponse): void {
  let text = '';
  request.on('data', (bytes) => {
    text += bytes;
  });
  request.on('end', () => {
    const body = JSON.stringify({ lease_id: LEASE_ID, asked: text && JSON.parse(text) });
    response.writeHead(200, { 'content-type': 'application/json', 'content-length': body.length });
    response.end(body);
  });
}

const server: net.Server =
  process.argv[2] === 'http'
    ? http.createServer(answer)
    : net.createServer({ noDelay: true }, echo);
server.listen(0, '127.0.0.1', BACKLOG, () => {
  process.send?.((server.address() as net.AddressInfo).port);
});
process.on('disconnect', () => process.exit());
