/** Redis as a guarded resource: one key per cell, written by the guard's script. */
import type { Fence } from '../../../src/guards/fence.js';
import type { RedisCall } from '../../../src/guards/redis/redis-call.js';
import { RedisGuard, type RedisGuardOptions } from '../../../src/guards/redis/redis-guard.js';
import type { Place, Resource, ResourceAccess } from '../resource.js';
import { connectRedis, RedisServer } from '../servers/redis-server.js';

/** A Redis Cluster needs one slot for the marks and the cells. */
export const SLOT_TAG = '{orders}';

export interface RedisDriver {
  readonly call: RedisCall;
  close(): unknown;
}

export class RedisAccess implements ResourceAccess {
  readonly guard: RedisGuard;
  private readonly key: string;

  constructor(
    private readonly driver: RedisDriver,
    cell: string,
    options: RedisGuardOptions = {},
  ) {
    this.key = `${SLOT_TAG}:cell:${cell}`;
    this.guard = new RedisGuard(driver.call, options);
  }

  static async open({ port }: Place, cell: string): Promise<RedisAccess> {
    const client = await connectRedis(port);
    const call: RedisCall = (words) => client.sendCommand(words);
    return new RedisAccess({ call, close: () => client.isOpen && client.destroy() }, cell);
  }

  async write(fence: Fence, value: string): Promise<void> {
    const commands = [['SET', this.key, value]];
    await this.guard.write(fence, { keys: [this.key], commands });
  }

  async claim(fence: Fence): Promise<string> {
    const commands = [['GET', this.key]];
    const [value] = await this.guard.read(fence, { keys: [this.key], commands });
    return String(value ?? '');
  }

  async read(): Promise<string> {
    return String((await this.driver.call(['GET', this.key])) ?? '');
  }

  async close(): Promise<void> {
    await this.driver.close();
  }
}

export async function startRedis(directory: string): Promise<Resource> {
  const server = await RedisServer.start(directory);
  return {
    place: { kind: 'redis', port: server.port, directory },
    server: `${server.name} ${server.version}`,
    decidingBytes: 'EVALSHA',
    counts: true,
    hasMarkForEachLock: true,
    race: (writers) => race(server.port, writers),
    close: () => server.close(),
  };
}

async function race(port: number, writers: number): Promise<number[]> {
  const clients = await Promise.all(Array.from({ length: writers }, () => connectRedis(port)));
  const winners: number[] = [];
  for (let round = 0; round < 3; round += 1) {
    const replies = await Promise.all(
      clients.map((each, at) => each.sendCommand(['SET', `race:${round}`, String(at), 'NX'])),
    );
    winners.push(replies.filter((reply) => reply !== null).length);
  }
  for (const client of clients) client.destroy();
  return winners;
}
