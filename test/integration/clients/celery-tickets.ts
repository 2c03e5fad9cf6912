/**
 * Runs the manual's example of tickets in a real Celery. Jobs and their retries go to a queue
 * that no worker reads, so the test decides when and how often each message is delivered.
 */
import type { Test } from 'tap';
import { type Client, connect } from '../../../src/client/index.js';
import type { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import {
  connectRedis,
  type RedisConnection,
  RedisServer,
} from '../../guards/servers/redis-server.js';
import { PATIENCE_MS, type Server, type Setting, startServer } from './framework-servers.js';
import { celeryTicketExample } from './guide-examples.js';

const WORK = 'from celery_site.exports import is_exported, write_export\n';

class Site {
  constructor(
    private readonly example: string,
    private readonly worker: Server,
    private readonly redis: RedisConnection,
    readonly client: Client,
  ) {}

  /** Runs `code` after the example, in a process of its own. */
  request(code: string, edit = (text: string) => text): Promise<string> {
    const queue = 'app.conf.task_default_queue = "undelivered"';
    const module = '__name__ = "celery_site.example"';
    return this.worker.python([module, edit(this.example), queue, code].join('\n'));
  }

  /** Resolves with the message of a new job. */
  async start(order: string, ttlSeconds = 600): Promise<string> {
    await this.request(`start_export("${order}")`, (text) =>
      text.replace('ttl=600', `ttl=${ttlSeconds}`),
    );
    return this.nextMessage();
  }

  async nextMessage(): Promise<string> {
    const message = await this.redis.rPop('undelivered');
    if (message === null) throw new Error('no job was queued');
    return message;
  }

  /** Resolves with `working` if the work has begun, and otherwise as `finish` does. */
  deliver(order: string, message: string): Promise<string> {
    return this.after(order, () => this.redis.lPush('celery', message));
  }

  /** Ends the work. Resolves with `succeeded`, or with the error that Celery will retry. */
  finish(order: string, outcome: 'succeed' | 'fail'): Promise<string> {
    return this.after(order, () => this.redis.lPush(`outcomes/${order}`, outcome));
  }

  async holderToken(order: string): Promise<number | null> {
    return (await this.client.get(`exports/${order}`)).holder?.token ?? null;
  }

  /** Delivers a message whose work must run under the lock. */
  async begin(t: Test, order: string, message: string): Promise<void> {
    const result = await this.deliver(order, message);
    if (result !== 'working') throw new Error(`the task ended without its work: ${result}`);
    const token = Number(await this.redis.lIndex(`tokens/${order}`, -1));
    t.equal(await this.holderToken(order), token, 'the work has the lock');
  }

  async complete(t: Test, order: string): Promise<void> {
    t.equal(await this.finish(order, 'succeed'), 'succeeded');
    t.equal(await this.redis.get(`exported/${order}`), '1');
    t.equal(await this.holderToken(order), null);
  }

  private async after(order: string, act: () => Promise<unknown>): Promise<string> {
    const runs = () => this.redis.lLen(`tokens/${order}`);
    const [runsBefore, offset] = [await runs(), this.worker.output().length];
    await act();
    const look = async () => {
      const log = this.worker.output().slice(offset);
      const end = /\] (?:(succeeded|raised)|retry: Retry in \S+ (\w+)\()/.exec(log);
      return end?.[1] ?? end?.[2] ?? ((await runs()) > runsBefore ? 'working' : null);
    };
    return waitFor(`the task of ${order}`, look, PATIENCE_MS);
  }
}

const SCENARIOS: Record<string, (t: Test, site: Site, setting: Setting) => Promise<void>> = {
  async 'a broker outage leaves the lock free for the next request'(t, site, { teardown }) {
    const broker = await RedisServer.start(teardown.directory());
    await broker.close();
    const edit = (text: string) => text.replace(/(?<=redis:\/\/127.0.0.1:)\d+/, `${broker.port}`);
    await t.rejects(site.request('start_export("outage")', edit), /OperationalError/);
    t.equal(await site.holderToken('outage'), null);
    await site.begin(t, 'outage', await site.start('outage'));
    await site.complete(t, 'outage');
  },

  async 'a job that comes after the TTL does its work'(t, site) {
    await site.begin(t, 'late', await expiredJob(site, 'late'));
    await site.complete(t, 'late');
  },

  async 'a late job is retried while somebody else holds the lock'(t, site) {
    const job = await expiredJob(site, 'busy');
    const other = await site.client.acquire('exports/busy', { ttlMs: 600_000 });
    t.equal(await site.deliver('busy', job), 'LockBusy');
    await other.release();
    await site.begin(t, 'busy', await site.nextMessage());
    await site.complete(t, 'busy');
  },

  async 'a retry does the work that failed, and does not show the ticket'(t, site) {
    const job = await site.start('retry');
    await site.begin(t, 'retry', job);
    t.equal(await site.finish('retry', 'fail'), 'OSError');
    t.equal(await site.holderToken('retry'), null);
    const retry = await site.nextMessage();
    for (const message of [job, retry]) t.notMatch(JSON.parse(message).headers.argsrepr, /hft1/);
    await site.begin(t, 'retry', retry);
    await site.complete(t, 'retry');
  },

  async 'a second delivery repeats the work neither during the first nor after it'(t, site) {
    const job = await site.start('twice');
    t.not(await site.holderToken('twice'), null, 'the ticket keeps the lock');
    await site.begin(t, 'twice', job);
    t.equal(await site.deliver('twice', job), 'LockBusy');
    await site.complete(t, 'twice');
    t.equal(await site.deliver('twice', await site.nextMessage()), 'succeeded');
    t.equal(await site.deliver('twice', job), 'succeeded');
    t.equal(await site.holderToken('twice'), null);
  },
};

async function expiredJob(site: Site, order: string): Promise<string> {
  const job = await site.start(order, 15);
  await waitFor('the expiry', async () => (await site.holderToken(order)) === null, PATIENCE_MS);
  return job;
}

export async function testCeleryTickets(
  t: Test,
  setting: Setting,
  cluster: Cluster,
  redisPort: number,
): Promise<void> {
  const example = celeryTicketExample()
    .replace('http://127.0.0.1:7501', cluster.httpUrl(1))
    .replace('redis://localhost', `redis://127.0.0.1:${redisPort}`);
  const worker = await startServer(t, setting, 'celery', WORK + example);
  const redis = await connectRedis(redisPort);
  t.teardown(() => redis.destroy());
  await using client = await connect({ endpoints: cluster.endpoints });
  const site = new Site(example, worker, redis, client);
  for (const [name, scenario] of Object.entries(SCENARIOS)) {
    await t.test(name, { timeout: 0 }, (t) => scenario(t, site, setting));
  }
  // After a failure, work may still wait for its outcome, and the worker would not stop.
  for (const key of await redis.keys('tokens/*')) {
    await redis.lPush(key.replace('tokens', 'outcomes'), Array(3).fill('succeed'));
  }
  t.notMatch(worker.output(), /hft1\./, 'the log has no ticket');
}
