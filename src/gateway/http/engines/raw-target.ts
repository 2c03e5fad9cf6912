/**
 * Serves a request whose target has UTF-8 that is not percent-encoded, as in curl's `?prefix=café`.
 *
 * The HTTP reference promises this, because curl sends a query as it was typed. Node's parser
 * rejects such bytes, and has no option to accept them. So the rejected request is given to a new
 * parser with those bytes percent-encoded. Its connection closes after the response.
 */
import type { Duplex } from 'node:stream';
import { SocketStream } from './socket-stream.js';

/** An error of node:http's 'clientError' event. */
export interface ParseError extends Error {
  readonly code?: string;
  /** The chunk that the parser was reading. */
  readonly rawPacket?: Buffer;
  /** Where in that chunk it failed. */
  readonly bytesParsed?: number;
}

const REQUEST_LINE = /^[A-Z]+ [^ ]+ HTTP\/1\.[01]\r\n$/;
const NON_ASCII = /[\x80-\xff]/g;

/** Wraps a socket, and delivers the corrected request before the socket's remaining bytes. */
export class EscapedConnection extends SocketStream {
  /** Returns null when `error` has another cause. */
  static replace(socket: Duplex, error: ParseError): EscapedConnection | null {
    if (error.code !== 'HPE_INVALID_URL' || socket instanceof EscapedConnection) return null;
    const text = error.rawPacket?.toString('latin1') ?? '';
    const line = text.slice(0, text.indexOf('\n') + 1);
    const escaped = line.replace(NON_ASCII, (byte) => `%${byte.charCodeAt(0).toString(16)}`);
    const hasFailedInLine = (error.bytesParsed ?? 0) < line.length;
    if (escaped === line || !hasFailedInLine || !REQUEST_LINE.test(line)) return null;
    // Detach the failed parser from the socket.
    socket.removeAllListeners('data').removeAllListeners('end');
    return new EscapedConnection(socket, Buffer.from(escaped + text.slice(line.length), 'latin1'));
  }
}
