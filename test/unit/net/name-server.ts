/** A name server that knows IPv4 addresses, and can be told to fail. */
import dgram from 'node:dgram';
import { once } from 'node:events';

const HEADER_BYTES = 12;
const TYPE_A = 1;
const NAME_ERROR = 3;

export class NameServer {
  /** While true it answers nothing, like a server that is down. */
  isSilent = false;
  /** The names of all queries for IPv4 addresses. */
  readonly asked: string[] = [];
  private readonly socket = dgram.createSocket('udp4');

  private constructor(readonly records: Record<string, readonly string[]>) {
    this.socket.on('message', (query, from) => {
      const reply = this.replyTo(query);
      if (!this.isSilent) this.socket.send(reply, from.port, from.address);
    });
  }

  static async start(records: NameServer['records'], host = '127.0.0.1', port = 0) {
    const server = new NameServer(records);
    await once(server.socket.bind(port, host), 'listening');
    return server;
  }

  get address(): string {
    const { address, port } = this.socket.address();
    return `${address}:${port}`;
  }

  close(): void {
    this.socket.close();
  }

  /** RFC 1035 §4.1. */
  private replyTo(query: Buffer): Buffer {
    const labels: string[] = [];
    let at = HEADER_BYTES;
    for (; query[at] !== 0; at += query[at]! + 1) {
      labels.push(query.toString('latin1', at + 1, at + 1 + query[at]!));
    }
    const name = labels.join('.').toLowerCase();
    const isA = query.readUInt16BE(at + 1) === TYPE_A;
    if (isA) this.asked.push(name);
    const found = (isA && this.records[name]) || [];
    const code = name in this.records ? 0 : NAME_ERROR;
    const header = [query[0]!, query[1]!, 0x81, 0x80 | code, 0, 1, 0, found.length, 0, 0, 0, 0];
    const record = [0xc0, HEADER_BYTES, 0, TYPE_A, 0, 1, 0, 0, 0, 5, 0, 4];
    const answers = found.flatMap((ip) => [...record, ...ip.split('.').map(Number)]);
    return Buffer.from([...header, ...query.subarray(HEADER_BYTES, at + 5), ...answers]);
  }
}
