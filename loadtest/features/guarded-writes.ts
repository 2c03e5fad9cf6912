/** One small write through each guard whose store stores.ts has started. */
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { Agent, createServer, type IncomingMessage, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { DatabaseSync } from '@photostructure/sqlite';
import pg from 'pg';
import type * as Guards from '../../src/guards/index.js';
import { addressOf } from '../../test/guards/servers/postgres-server.js';
import { connectRedis } from '../../test/guards/servers/redis-server.js';
import { S3_ACCESS, S3_SECRET } from '../../test/guards/servers/s3-server.js';

type Write = (lease: Guards.FencedLease, text: string) => unknown;
type Open = (guards: typeof Guards, port: number) => Promise<Write>;

const HOST = '127.0.0.1';
const TABLE = 'CREATE TABLE IF NOT EXISTS notes (name text PRIMARY KEY, note text)';
const upsert = (values: string): string =>
  `INSERT INTO notes VALUES (${values}) ON CONFLICT (name) DO UPDATE SET note = excluded.note`;
const newDatabase = () =>
  new DatabaseSync(path.join(mkdtempSync(path.join(tmpdir(), 'sqlite-')), 'marks'));

const OPENERS: Readonly<Record<string, Open>> = {
  async postgres({ PostgresGuard, fenceOf }, port) {
    const pool = new pg.Pool(addressOf(port));
    const guard = new PostgresGuard<pg.PoolClient>(pool);
    await guard.migrate();
    await pool.query(TABLE);
    return (lease, text) =>
      guard.transaction(fenceOf(lease), (db) => db.query(upsert('$1, $2'), [lease.name, text]));
  },
  async redis({ RedisGuard, fenceOf }, port) {
    const redis = await connectRedis(port);
    const guard = new RedisGuard((words) => redis.sendCommand([...words]));
    return (lease, text) =>
      guard.write(fenceOf(lease), { keys: [lease.name], commands: [['SET', lease.name, text]] });
  },
  async sqlite({ SqliteGuard, fenceOf }) {
    const database = newDatabase();
    database.exec(TABLE);
    const guard = new SqliteGuard(database);
    return (lease, text) =>
      guard.transaction(fenceOf(lease), (db) => db.prepare(upsert('?, ?')).run(lease.name, text));
  },
  async s3({ ObjectGuard, S3Store, fenceOf }, port) {
    const keys = { accessKeyId: S3_ACCESS, secretAccessKey: S3_SECRET };
    const place = { endpoint: `http://${HOST}:${port}`, bucket: `notes-${process.pid}` };
    const store = new S3Store({ ...place, ...keys, quotesEtags: false });
    await store.createBucket();
    const guards = new Map<string, Guards.ObjectGuard>();
    return (lease, text) => {
      const guard = guards.get(lease.name) ?? new ObjectGuard(store, `note-${guards.size}`);
      guards.set(lease.name, guard);
      return guard.write(fenceOf(lease), Buffer.from(text));
    };
  },
  async proxy({ SqliteGuard, WriteProxy, LOCK_HEADER, TOKEN_HEADER }) {
    const service = createServer((asked, reply) => asked.resume().on('end', () => reply.end()));
    await once(service.listen(0, HOST), 'listening');
    const upstream = `http://${HOST}:${(service.address() as AddressInfo).port}`;
    const database = newDatabase();
    new SqliteGuard(database);
    const { port } = await WriteProxy.start({ upstream, database }, HOST, 0);
    const to = { host: HOST, port, method: 'PUT', agent: new Agent({ keepAlive: true }) };
    return async ({ name, token }, text) => {
      const headers = { [LOCK_HEADER]: encodeURIComponent(name), [TOKEN_HEADER]: token };
      const sent = request({ ...to, headers }).end(text);
      const [reply] = (await once(sent, 'response')) as [IncomingMessage];
      if (reply.statusCode !== 200) throw new Error(`the proxy answered ${reply.statusCode}`);
      await once(reply.resume(), 'end');
    };
  },
};

/** `WORKER_STORES` has the port of each store by its guard, or 0 if that needs none. */
export async function guardedWrites(guards: unknown): Promise<Record<string, Write>> {
  const ports = JSON.parse(process.env['WORKER_STORES'] ?? '{}') as Record<string, number>;
  const writes: Record<string, Write> = {};
  for (const [name, port] of Object.entries(ports)) {
    const open = OPENERS[name] as Open;
    let write: Promise<Write> | undefined;
    // Workers that migrate one database at the same moment would collide.
    writes[name] = async (lease, text) => {
      write ??= open(guards as typeof Guards, port);
      return (await write)(lease, text);
    };
  }
  return writes;
}
