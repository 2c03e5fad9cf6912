/** The binary protocol over a node's `/v1/ws`, as a stream of bytes for RawConnection. */
import type { Duplex } from 'node:stream';
import { createWebSocketStream, WebSocket } from 'ws';
import { WEBSOCKET_PATH } from '../../src/gateway/http/api/route.js';

/** Each write is one message, so it must be whole frames. */
export function webSocketStream(host: string, port: number): Duplex {
  const url = `ws://${host}:${port}${WEBSOCKET_PATH}`;
  return createWebSocketStream(new WebSocket(url, { perMessageDeflate: false }));
}
