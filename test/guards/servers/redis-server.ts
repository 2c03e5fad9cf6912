/** A real Redis with the settings that the guard requires. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { createClient } from '@redis/client';
import { reservePorts } from '../../cluster/harness/ports.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { findProgram } from '../../integration/cluster/programs.js';
import { Daemon } from './daemon.js';

export type RedisConnection = Awaited<ReturnType<typeof connectRedis>>;

/** A connection that does not come back by itself: a test that loses one must see it. */
export async function connectRedis(port: number) {
  const client = createClient({
    socket: { host: '127.0.0.1', port, reconnectStrategy: false, connectTimeout: 60_000 },
  });
  client.on('error', () => undefined); // the calls under way reject with it
  await client.connect();
  return client;
}

export class RedisServer {
  readonly name = 'Redis';
  version = '';

  private constructor(
    readonly port: number,
    private readonly daemon: Daemon,
  ) {}

  /** @param extra more words for redis-server, such as settings that a guard must complain of. */
  static async start(directory: string, extra: readonly string[] = []): Promise<RedisServer> {
    const [port = 0] = await reservePorts(1);
    const server = new RedisServer(port, new Daemon('redis', directory));
    const program = findProgram('redis-server', 'redis-server');
    const words = ['--port', String(port), '--bind', '127.0.0.1', '--dir', directory, '--save', ''];
    const durable = ['--appendonly', 'yes', '--appendfsync', 'always'];
    server.daemon.start(program, [...words, ...durable, ...extra]);
    server.version = await waitFor('Redis to answer', () => server.ask());
    return server;
  }

  /** A Sentinel for the primary `main`. Only a command makes it fail over. */
  static async startSentinel(directory: string, primaryPort: number): Promise<RedisServer> {
    const [port = 0] = await reservePorts(1);
    const server = new RedisServer(port, new Daemon('sentinel', directory));
    const file = path.join(directory, 'sentinel.conf');
    const monitor = `sentinel monitor main 127.0.0.1 ${primaryPort} 1`;
    const patience = 'sentinel down-after-milliseconds main 600000';
    writeFileSync(file, [`port ${port}`, 'bind 127.0.0.1', monitor, patience, ''].join('\n'));
    server.daemon.start(findProgram('redis-server', 'redis-server'), [file, '--sentinel']);
    server.version = await waitFor('Sentinel to answer', () => server.ask());
    return server;
  }

  /** Sends one command on a connection of its own. */
  async send(...words: (string | number)[]): Promise<unknown> {
    const client = await connectRedis(this.port);
    return client.sendCommand(words.map(String)).finally(() => client.destroy());
  }

  close(): Promise<void> {
    return this.daemon.end();
  }

  private async ask(): Promise<string> {
    this.daemon.checkAlive();
    const client = await connectRedis(this.port);
    const info = await client.sendCommand(['INFO', 'server']);
    client.destroy();
    return /redis_version:(\S+)/.exec(String(info))?.[1] ?? 'unknown';
  }
}
