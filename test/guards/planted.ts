/**
 * Bugs planted in the guards, each of which the suite must detect. They sit between a guard and its
 * driver (a different Redis script or SQL, a store that ignores conditions), so the product is
 * unchanged.
 */
import { DatabaseSync } from '@photostructure/sqlite';
import pg from 'pg';
import type { Test } from 'tap';
import { checkFence, type Fence } from '../../src/guards/fence.js';
import { ObjectGuard } from '../../src/guards/object-store/object-guard.js';
import type { ObjectStore, PutOptions } from '../../src/guards/object-store/object-store.js';
import { marksSql, PostgresGuard } from '../../src/guards/postgres/postgres-guard.js';
import { RedisGuard } from '../../src/guards/redis/redis-guard.js';
import { SqliteGuard } from '../../src/guards/sqlite/sqlite-guard.js';
import { differencesFromTheRule, refusalOf } from './conformance.js';
import type { Kind, Resource, ResourceAccess } from './resource.js';
import { storeAt } from './resources/s3-resource.js';
import { addressOf } from './servers/postgres-server.js';
import { connectRedis } from './servers/redis-server.js';

/** What is replaced by what; the first must be in the text, or the fault is not planted. */
type Fault = readonly [name: string, find: string, put: string];

const IN_REDIS: readonly Fault[] = [
  ['tokens compared as text', 'offered < least', 'token < tostring(least)'],
  ['shared tokens raise the mark', "and 'shared_token' or", "and 'token' or"],
  ['the mark is never raised', 'if raises then', 'if false then'],
  ['the mark itself is refused', 'offered < least', 'offered <= least'],
  ['writers ignore the shared mark', "kind == 'exclusive' and highest or writers", 'writers'],
];
const IN_POSTGRES: readonly Fault[] = [
  ['everything passes', 'is_accepted := p_token >= seen', 'is_accepted := true'],
  ['shared tokens raise the mark', "p_kind = 'exclusive' AND p_token > seen", 'p_token > seen'],
  ['writers ignore the shared mark', 'p_token < shared_mark', 'false'],
];
const IN_SQLITE: readonly Fault[] = [
  ['the mark follows every token', 'max(token, excluded.token)', '1'],
];

function plant(text: string, [name, find, put]: Fault): string {
  const planted = text.replaceAll(find, put);
  if (planted === text) throw new Error(`${name}: the source has no ${find}`);
  return planted;
}

/** Access through a guard; what the value is does not matter here but for `read`. */
function accessOf(
  guard: ResourceAccess['guard'],
  write: ResourceAccess['write'],
  read: ResourceAccess['read'],
  check: (fence: Fence) => unknown,
): ResourceAccess {
  const claim = async (fence: Fence): Promise<string> => {
    await check(fence);
    return read();
  };
  return { guard, write, read, claim, close: async () => undefined };
}

async function redisFaults(t: Test, { place }: Resource): Promise<void> {
  const client = await connectRedis(place.port);
  for (const [at, fault] of IN_REDIS.entries()) {
    // A guard that is kept would itself notice a mark that was not raised.
    const newGuard = () =>
      new RedisGuard(
        async (words) => {
          if (words[0] === 'EVALSHA') throw new Error('NOSCRIPT so that the text is sent');
          const [name = '', text = '', ...rest] = words;
          return client.sendCommand(name === 'EVAL' ? [name, plant(text, fault), ...rest] : words);
        },
        { prefix: `planted:${at}:` },
      );
    const key = `planted:value:${at}`;
    const write = async (fence: Fence, value: string): Promise<void> => {
      await newGuard().write(fence, { keys: [key], commands: [['SET', key, value]] });
    };
    const check = (fence: Fence) => newGuard().read(fence, { keys: [], commands: [] });
    const access = accessOf(newGuard(), write, async () => (await client.get(key)) ?? '', check);
    t.not((await differencesFromTheRule(access, 'planted')).length, 0, `redis: ${fault[0]}`);
  }
  client.destroy();
}

async function postgresFaults(t: Test, { place }: Resource): Promise<void> {
  const admin = new pg.Client(addressOf(place.port));
  await admin.connect();
  for (const [at, fault] of IN_POSTGRES.entries()) {
    const database = `planted_${at}`;
    await admin.query(`CREATE DATABASE ${database}`);
    const pool = new pg.Pool({ ...addressOf(place.port), database });
    await pool.query(plant(marksSql(), fault));
    await pool.query('CREATE TABLE cell (value text)');
    await pool.query("INSERT INTO cell VALUES ('')");
    const guard = new PostgresGuard(pool);
    const write = async (fence: Fence, value: string): Promise<void> => {
      await guard.transaction(fence, (client) =>
        client.query('UPDATE cell SET value = $1', [value]),
      );
    };
    const read = async () => (await pool.query('SELECT value FROM cell')).rows[0].value;
    const access = accessOf(guard, write, read, (fence) => guard.transaction(fence, read));
    t.not((await differencesFromTheRule(access, 'planted')).length, 0, `postgres: ${fault[0]}`);
    await pool.end();
  }
  await admin.end();
}

async function sqliteFaults(t: Test): Promise<void> {
  for (const fault of IN_SQLITE) {
    const inner = new DatabaseSync(':memory:');
    const change = (text: string): string => {
      return text.includes(fault[1]) ? plant(text, fault) : text;
    };
    // A guard that remembered its tokens would report the fault itself, as a lost mark.
    const newGuard = () =>
      new SqliteGuard({
        exec: (text: string) => inner.exec(text),
        prepare: (text: string) => inner.prepare(change(text)),
      });
    let present = '';
    const write = async (fence: Fence, value: string): Promise<void> => {
      newGuard().transaction(fence, () => {
        present = value;
      });
    };
    const check = (fence: Fence) => newGuard().transaction(fence, () => undefined);
    const access = accessOf(newGuard(), write, async () => present, check);
    t.not((await differencesFromTheRule(access, 'planted')).length, 0, `sqlite: ${fault[0]}`);
    inner.close();
  }
}

/** The store does what it is asked, whatever the condition says. */
async function s3Faults(t: Test, { place }: Resource): Promise<void> {
  const inner = storeAt(place);
  const key = 'planted/conditions';
  let onHead: () => Promise<void> = async () => undefined;
  const store: ObjectStore = {
    get: (name) => inner.get(name),
    delete: (name) => inner.delete(name),
    put: async (name, body, options: PutOptions) => {
      if (name === key) await onHead();
      const present = await inner.get(name);
      return inner.put(name, body, { ...options, condition: present?.etag ?? null });
    },
  };
  const newer = new ObjectGuard(inner, key);
  const older = new ObjectGuard(store, key);
  const bytes = (text: string) => new TextEncoder().encode(text);
  onHead = async () => {
    onHead = async () => undefined;
    await newer.write(checkFence({ lock: 'l', token: 42 }), bytes('by B'));
  };
  const writing = older.write({ lock: 'l', token: 41 }, bytes('by A'));
  await t.rejects(writing, { code: 'BAD_REQUEST', message: /ignores If-Match/ }, 's3: probed');
  const unprobed = new ObjectGuard(store, key, { probe: false });
  const refusal = await refusalOf(unprobed.write({ lock: 'l', token: 41 }, bytes('by A')));
  const value = new TextDecoder().decode((await newer.peek())?.body);
  t.ok(refusal === null && value === 'by A', 's3: without the probe, A wins, and it shows');
}

/** The proxy's marks are those of SQLite. */
export const PLANTED: Readonly<
  Partial<Record<Kind, (t: Test, resource: Resource) => Promise<void>>>
> = {
  redis: redisFaults,
  postgres: postgresFaults,
  sqlite: sqliteFaults,
  s3: s3Faults,
};
