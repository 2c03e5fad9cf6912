/**
 * Loads the native module of uWebSockets.js, an optional dependency, and declares what is used.
 *
 * The package's entry point is never run: some builds fall back there to a JavaScript
 * implementation that does not work. The types are declared here so that the project compiles
 * without the package.
 */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { HTTP_HEADER_BYTES_MAX } from '../../../net/limits.js';

export interface UwsRequest {
  getMethod(): string;
  getUrl(): string;
  getQuery(): string | undefined;
  getHeader(name: string): string;
  forEach(visit: (name: string, value: string) => void): void;
}

export interface UwsResponse {
  /** 4 or 16 bytes. */
  getRemoteAddress(): ArrayBuffer;
  onAborted(handler: () => void): void;
  onData(handler: (chunk: ArrayBuffer, isLast: boolean) => void): void;
  onWritable(handler: () => boolean): void;
  cork(write: () => void): void;
  writeStatus(status: string): void;
  writeHeader(name: string, value: string): void;
  write(text: string): boolean;
  end(body?: string | Uint8Array): void;
  endWithoutBody(): void;
  close(): void;
  upgrade<Data>(data: Data, key: string, protocol: string, extensions: string, ctx: unknown): void;
}

export interface UwsSocket<Data> {
  getUserData(): Data;
  getBufferedAmount(): number;
  cork(write: () => void): void;
  send(message: string | Uint8Array, isBinary: boolean, compress: boolean): void;
  end(code: number, reason: string): void;
}

interface UwsBehavior<Data> {
  maxPayloadLength: number;
  maxBackpressure: number;
  closeOnBackpressureLimit: number;
  idleTimeout: number;
  sendPingsAutomatically: boolean;
  upgrade(response: UwsResponse, request: UwsRequest, context: unknown): void;
  open(socket: UwsSocket<Data>): void;
  message(socket: UwsSocket<Data>, message: ArrayBuffer, isBinary: boolean): void;
  close(socket: UwsSocket<Data>): void;
}

export interface UwsApp {
  any(pattern: string, handler: (response: UwsResponse, request: UwsRequest) => void): void;
  ws<Data>(pattern: string, behavior: UwsBehavior<Data>): void;
  listen(host: string, port: number, options: number, done: (socket: object | false) => void): void;
  close(): void;
}

export interface UwsLibrary {
  App(): UwsApp;
  us_socket_local_port(socket: object): number;
}

/** The native module, or a sentence that says why there is none. */
export function loadUws(): UwsLibrary | string {
  const require = createRequire(import.meta.url);
  let directory: string;
  try {
    directory = path.dirname(require.resolve('uWebSockets.js'));
  } catch {
    return 'uWebSockets.js is not installed';
  }
  const { platform, arch, versions, version } = process;
  const name = `uws_${platform}_${arch}_${versions.modules}.node`;
  // Upstream keeps its binaries beside the entry point, the registry's copy in binaries/.
  const file = [path.join(directory, name), path.join(directory, '../binaries', name)].find(
    existsSync,
  );
  if (file === undefined) {
    return `the installed uWebSockets.js has no build for Node ${version} on ${platform}-${arch}`;
  }
  // Newer builds read their limit from this variable when they are loaded.
  process.env['UWS_HTTP_MAX_HEADERS_SIZE'] ??= String(HTTP_HEADER_BYTES_MAX);
  try {
    return require(file) as UwsLibrary;
  } catch (error) {
    return `uWebSockets.js does not load: ${(error as Error).message.split('\n')[0]}`;
  }
}
