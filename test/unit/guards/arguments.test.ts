/** Every public guard method refuses a wrong argument with BAD_REQUEST before it uses its store. */
import { DatabaseSync } from '@photostructure/sqlite';
import t from 'tap';
import { isHoldfastError } from '../../../src/client/errors.js';
import * as guards from '../../../src/guards/index.js';

/** One call with one argument left open, and the values of VALUES that are right for it. */
type Call = readonly [name: string, call: (value: never) => unknown, allowed?: readonly unknown[]];

const EMPTY = Object.create(null);
const VALUES = [undefined, null, Number.NaN, -1, 2 ** 53, true, 7n, Symbol('x'), EMPTY, [null]];
const ABSENT = [undefined, null];
const OPTIONS = [undefined, EMPTY];
const FENCE = { lock: 'l', token: 1 };
const BODY = new Uint8Array(1);

let uses = 0;
const use = async (): Promise<never> => {
  uses += 1;
  throw new Error('the store was used');
};
const database = new DatabaseSync(':memory:');
const pool = { connect: use };
const s3Options = {
  endpoint: 'http://127.0.0.1:1',
  bucket: 'b',
  accessKeyId: 'id',
  secretAccessKey: 'secret',
  transport: use,
};
const s3 = new guards.S3Store(s3Options);
const postgres = new guards.PostgresGuard(pool);
const redis = new guards.RedisGuard(use);
const sqlite = new guards.SqliteGuard(database);
const object = new guards.ObjectGuard(s3, 'key');
const proxyOptions = { upstream: 'http://127.0.0.1:1', database };
const startProxy = async (...given: Parameters<typeof guards.WriteProxy.start>): Promise<void> =>
  (await guards.WriteProxy.start(...given)).close();

const CALLS: readonly Call[] = [
  ['fenceOf', (v) => guards.fenceOf(v)],
  ['fenceOf fencing', (v) => guards.fenceOf({ name: 'l', token: 1, fencing: v }), [undefined]],
  ['judge mark', (v) => guards.judge(v, 1, 'exclusive')],
  ['judge token', (v) => guards.judge(1, v, 'exclusive')],
  ['judge kind', (v) => guards.judge(1, 1, v), ABSENT],
  ['RefusalBatches', (v) => new guards.RefusalBatches(v)],
  ['ClusterReporter', (v) => new guards.ClusterReporter(v)],
  ['observer', (v) => new guards.Tally('x', v), OPTIONS],
  ['observer hook', (v) => new guards.Tally('x', { onRefused: v }), [undefined]],
  ...[postgres, redis, sqlite, object].flatMap((guard): Call[] => [
    [`${guard.tally.resource} mark`, (v) => guard.mark(v)],
    [`${guard.tally.resource} raise lock`, (v) => guard.raise(v, 1)],
    [`${guard.tally.resource} raise token`, (v) => guard.raise('l', v)],
  ]),
  ['postgres pool', (v) => new guards.PostgresGuard(v)],
  ['postgres options', (v) => new guards.PostgresGuard(pool, v), OPTIONS],
  ['postgres stallMsMax', (v) => new guards.PostgresGuard(pool, { stallMsMax: v }), ABSENT],
  ['postgres waitMsMax', (v) => new guards.PostgresGuard(pool, { waitMsMax: v }), ABSENT],
  ['postgres fence', (v) => postgres.transaction(v, use)],
  ['postgres work', (v) => postgres.transaction(FENCE, v)],
  ['postgres isolation', (v) => postgres.transaction(FENCE, use, { isolation: v ?? 'none' })],
  ['postgres client', (v) => postgres.admit(v, FENCE)],
  ['postgres role', (v) => postgres.migrate({ grantTo: [v] })],
  ['redis call', (v) => new guards.RedisGuard(v)],
  ['redis prefix', (v) => new guards.RedisGuard(use, { prefix: v }), ABSENT],
  ['redis fence', (v) => redis.write(v, { keys: [], commands: [] })],
  ['redis write', (v) => redis.write(FENCE, v)],
  ['redis keys', (v) => redis.write(FENCE, { keys: v, commands: [] })],
  ['redis commands', (v) => redis.write(FENCE, { keys: [], commands: v })],
  ['redis command', (v) => redis.write(FENCE, { keys: [], commands: [v] })],
  ['sqlite database', (v) => new guards.SqliteGuard(v)],
  ['sqlite busyMsMax', (v) => new guards.SqliteGuard(database, { busyMsMax: v }), [undefined]],
  ['sqlite fence', (v) => sqlite.transaction(v, () => undefined)],
  ['sqlite work', (v) => sqlite.transaction(FENCE, v)],
  ['object store', (v) => new guards.ObjectGuard(v, 'key')],
  ['object key', (v) => new guards.ObjectGuard(s3, v)],
  ['object options', (v) => new guards.ObjectGuard(s3, 'key', v), OPTIONS],
  ['object fence', (v) => object.write(v, BODY)],
  ['object body', (v) => object.write(FENCE, v)],
  ['object contentType', (v) => object.write(FENCE, BODY, v ?? 'a\nb')],
  ['object read', (v) => object.read(v)],
  ['object claim', (v) => object.claim(v)],
  ['object remove', (v) => object.remove(v)],
  ['s3 options', (v) => new guards.S3Store(v)],
  ...['endpoint', 'bucket', 'accessKeyId', 'secretAccessKey'].map(
    (name): Call => [`s3 ${name}`, (v) => new guards.S3Store({ ...s3Options, [name]: v })],
  ),
  ...['region', 'sessionToken', 'requestMsMax'].map(
    (name): Call => [`s3 ${name}`, (v) => new guards.S3Store({ ...s3Options, [name]: v }), ABSENT],
  ),
  ['s3 get', (v) => s3.get(v)],
  ['s3 put options', (v) => s3.put('key', BODY, v)],
  ['proxy options', (v) => startProxy(v, '127.0.0.1', 0)],
  ['proxy host', (v) => startProxy(proxyOptions, v, 0)],
  ['proxy port', (v) => startProxy(proxyOptions, '127.0.0.1', v)],
  ...['upstream', 'database', 'upstreamMsMax'].map(
    (name): Call => [
      `proxy ${name}`,
      (v) => startProxy({ ...proxyOptions, [name]: v ?? null }, '127.0.0.1', 0),
    ],
  ),
];

t.teardown(() => database.close());

t.test('a wrong argument is BAD_REQUEST, and nothing is sent', async (t) => {
  for (const [name, call, allowed = []] of CALLS) {
    const ends = VALUES.map(async (value) => {
      try {
        await call(value as never);
        return 'accepted';
      } catch (error) {
        return isHoldfastError(error) ? error.code : String(error);
      }
    });
    const wanted = VALUES.map((value) => (allowed.includes(value) ? 'accepted' : 'BAD_REQUEST'));
    t.strictSame(await Promise.all(ends), wanted, name);
  }
  t.equal(uses, 0);
});

t.test('a Redis call that returns no reply is an unknown outcome', async (t) => {
  const guard = new guards.RedisGuard(async () => undefined);
  await t.rejects(guard.write(FENCE, { keys: [], commands: [] }), { code: 'UNKNOWN_OUTCOME' });
});

t.test('a Redis driver that gives integers as strings is understood', async (t) => {
  const guard = new guards.RedisGuard(async () => ['1', '0', '0', 'OK']);
  t.strictSame(await guard.write(FENCE, { keys: ['k'], commands: [['SET', 'k', 'v']] }), ['OK']);
});
