/**
 * Keeps the callers of uWebSockets.js from using up the process's open files. That library can
 * neither count nor refuse connections, so Node's engine takes the port over, until the next start,
 * when half of the files are in use. The library's connections close, as they would at a restart.
 */
import { closeSync, openSync } from 'node:fs';
import { devNull } from 'node:os';
import { UWS_CHECK_MS } from '../../limits.js';
import type { HttpEngine, HttpServer } from './engine.js';

export interface GuardEvents {
  onReplaced(): void;
  /** Node's engine could not open the port. */
  onFailed(error: Error): void;
}

/** A new file gets the lowest free descriptor, so at least this many are open. */
function lowestFreeDescriptor(): number {
  try {
    const descriptor = openSync(devNull, 'r');
    closeSync(descriptor);
    return descriptor;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

class GuardedServer implements HttpServer {
  private timer: NodeJS.Timeout | undefined;

  constructor(
    private server: HttpServer,
    private readonly createBounded: () => HttpServer,
    private readonly filesMax: number,
    private readonly events: GuardEvents,
  ) {}

  get socketCount(): number {
    return this.server.socketCount;
  }

  async listen(host: string, wantedPort: number): Promise<number> {
    const port = await this.server.listen(host, wantedPort);
    this.timer = setInterval(() => this.check(host, port), UWS_CHECK_MS).unref();
    return port;
  }

  close(): void {
    clearInterval(this.timer);
    this.server.close();
  }

  private check(host: string, port: number): void {
    if (lowestFreeDescriptor() < this.filesMax) return;
    this.close();
    this.server = this.createBounded();
    this.server.listen(host, port).then(this.events.onReplaced, this.events.onFailed);
  }
}

/** @param filesLimit the process's limit on open files */
export function guardUws(
  uws: HttpEngine,
  bounded: HttpEngine,
  filesLimit: number,
  events: GuardEvents,
): HttpEngine {
  return {
    ...uws,
    createServer: (...given) =>
      new GuardedServer(
        uws.createServer(...given),
        () => bounded.createServer(...given),
        filesLimit / 2,
        events,
      ),
  };
}
