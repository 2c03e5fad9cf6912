/** A Redis write runs at most once, and the guard notices a mark that is or may be lost. */
import { readFileSync } from 'node:fs';
import { Redis } from 'ioredis';
import t, { type Test } from 'tap';
import { RedisGuard } from '../../src/guards/index.js';
import { Teardown } from '../clients/teardown.js';
import { projectFile } from '../repo/paths.js';
import { sized } from '../repo/size.js';
import { releasedGuards } from './released-guards.js';
import { ReplyRelay } from './reply-relay.js';
import { runPatiently } from './run-guard.js';
import { connectRedis, RedisServer } from './servers/redis-server.js';

const SCRIPT = readFileSync(projectFile('src/guards/redis/guard.lua'), 'utf8');
const MARK = 'holdfast:mark:a';
const UNKNOWN = { code: 'UNKNOWN_OUTCOME', outcome: 'unknown' };
const LOST = { code: 'CONFLICT', outcome: 'none', message: /lost the mark.*acquire the lock anew/ };
const EVICTS = { code: 'BAD_REQUEST', outcome: 'none', message: /allkeys-lru.*noeviction/ };
const START_US = 1.8e15;
const SECOND_US = 1e6;

const teardown = new Teardown();
t.teardown(() => teardown[Symbol.asyncDispose]());
const server = await RedisServer.start(teardown.directory(), ['--appendonly', 'no']);
teardown.teardown(() => server.close());
const redis = await connectRedis(server.port);
teardown.teardown(() => redis.destroy());

const send = (...words: (string | number)[]) => redis.sendCommand(words.map(String));
const fence = (token: number) => ({ lock: 'a', token });
const batch = (...commands: string[]) => ({
  keys: ['n'],
  commands: commands.map((each) => each.split(' ')),
});
const INCREMENT = batch('INCR n');
/** The script, as another language runs it: an increment, with the optional arguments. */
const increment = (token: number | string, ...more: (string | number)[]) =>
  send('EVAL', SCRIPT, 2, MARK, 'n', token, 'exclusive', 1, 2, 'INCR', 'n', ...more);

const newGuard = () => new RedisGuard((args) => redis.sendCommand(args), { requestMsMax: 6e5 });

/** A guard whose driver sends each script again, after `between`. */
function repeating(between: () => Promise<unknown> = async () => undefined) {
  const call = async (args: string[]) => {
    if (args[0] === 'EVALSHA')
      await redis
        .sendCommand(args)
        .catch(() => undefined)
        .then(between);
    return redis.sendCommand(args);
  };
  return new RedisGuard(call, { requestMsMax: 6e5 });
}

t.beforeEach(async () => {
  await send('CONFIG', 'SET', 'maxmemory', 0, 'maxmemory-policy', 'noeviction');
  await send('SCRIPT', 'LOAD', SCRIPT);
  await send('FLUSHALL');
});

t.test('a repeat runs nothing, whatever came between', async (t) => {
  const { RedisGuard: Released } = await releasedGuards();
  const other = (token: number) => () => newGuard().write(fence(token), batch('SET other 1'));
  const between = {
    nothing: undefined,
    'another guard with the same token': other(5),
    'a newer holder': other(6),
    'a newer holder of the last release': () =>
      new Released((args) => redis.sendCommand(args)).write(fence(6), batch('SET other 1')),
    'a barrier': () => newGuard().raise('a', 9),
    'the loss of the script': () => send('SCRIPT', 'FLUSH'),
  };
  for (const [name, run] of Object.entries(between)) {
    await send('FLUSHALL');
    const guard = repeating(run);
    await t.rejects(guard.write(fence(5), INCREMENT), UNKNOWN, name);
    t.strictSame([await send('GET', 'n'), guard.tally.unknown], ['1', 1]);
  }
});

t.test('a call that failed halfway is not repeated, and neither is one at maxmemory', async (t) => {
  await t.rejects(repeating().write(fence(5), batch('INCR n', 'LPOP n')), UNKNOWN);
  t.equal(await send('GET', 'n'), '1');
  await send('RPUSH', 'list', 1, 2, 3);
  await send('CONFIG', 'SET', 'maxmemory', 1);
  await t.rejects(repeating().write(fence(5), batch('LPOP list')), UNKNOWN);
  t.equal(await send('LLEN', 'list'), 2);
  await t.rejects(repeating().write(fence(5), batch('PUBLISH news 1')), UNKNOWN);
});

t.test('a read may be repeated', async (t) => {
  await send('SET', 'n', 7);
  t.strictSame(await repeating().read(fence(5), batch('GET n')), ['7']);
  t.strictSame(await repeating().write(fence(5), batch('GET n')), ['7']);
});

t.test("each call of a pipeline runs once, when ioredis's defaults resend it", async (t) => {
  const relay = await ReplyRelay.start(server.port);
  const driver = new Redis(relay.port, '127.0.0.1').on('error', () => undefined);
  t.teardown(() => void [driver.disconnect(), relay.close()]);
  const guard = new RedisGuard(([name = '', ...args]) => driver.call(name, ...args));
  await guard.read(fence(5), batch('GET n'));
  const lost = relay.loseReplyTo('INCR');
  const writes = Array.from({ length: 200 }, () => guard.write(fence(5), INCREMENT));
  const settled = Promise.allSettled(writes);
  (await lost).cut();
  const codes = (await settled).flatMap((each) => ('reason' in each ? [each.reason.code] : []));
  t.strictSame([...new Set(codes)], ['UNKNOWN_OUTCOME']);
  t.equal(await driver.get('n'), '200');
});

t.test('a call without a reply ends, and cannot run after a later one', async (t) => {
  let delayed: string[] = [];
  const call = (args: string[]) => {
    if (args[0] !== 'EVALSHA') return Promise.resolve(MARK);
    delayed = args;
    return new Promise(() => undefined);
  };
  const guard = new RedisGuard(call, { requestMsMax: 1 });
  await t.rejects(guard.write(fence(5), batch('SET n 1')), { ...UNKNOWN, message: /in 1 ms/ });
  await newGuard().write(fence(5), batch('SET n 2'));
  await t.rejects(redis.sendCommand(delayed), /^UNKNOWN_OUTCOME/);
  t.equal(await send('GET', 'n'), '2');
});

t.test('the mark grows with the overlap of calls, and not with their number', async (t) => {
  const calls = sized(5_000, 1_000_000);
  const overlap = 50;
  for (let token = 1; token <= calls / overlap; token += 1) {
    const guard = newGuard();
    const writes = Array.from({ length: overlap }, () => guard.write(fence(token), INCREMENT));
    await Promise.all(writes);
  }
  t.equal(await send('GET', 'n'), String(calls));
  t.ok(Number(await send('HLEN', MARK)) <= 2 * overlap + 8);
});

t.test('ids expire after a minute, and a later repeat still runs nothing', async (t) => {
  for (let at = 0; at < 600; at += 1) await increment(5, `id${at}`, START_US + at * SECOND_US);
  const ids = Number(await send('HGET', MARK, 'ids'));
  t.ok(ids >= 60 && ids <= 120, `${ids} ids`);
  for (let at = 0; at < 600; at += 25) {
    await t.rejects(increment(5, `id${at}`, START_US + at * SECOND_US), /^UNKNOWN_OUTCOME/);
  }
  for (let at = 1; at <= 4; at += 1) {
    await increment(5, 'steady', START_US + (1_200 + at) * SECOND_US);
  }
  t.equal(await send('HGET', MARK, 'ids'), '1', 'also without new ids');
  t.equal(await send('GET', 'n'), '604');
});

t.test("a wrong clock neither repeats another's call nor stops the next holder", async (t) => {
  const yearUs = 365 * 86_400 * SECOND_US;
  await increment(5, 'right', START_US);
  await increment(6, 'fast', START_US + yearUs);
  await increment(6, 'faster', START_US + 2 * yearUs);
  await t.rejects(increment(5, 'right', START_US), /^UNKNOWN_OUTCOME/);
  await t.rejects(increment(6, 'fast', START_US + yearUs), /^UNKNOWN_OUTCOME/);
  await increment(7, 'slow', START_US - yearUs);
  t.equal(await send('GET', 'n'), '4');
});

t.test('a repeat is not called stale when later holders have slow and fast clocks', async (t) => {
  await increment(5, 'right', START_US);
  await increment(6, 'slow', START_US - 5 * SECOND_US);
  await increment(7, 'fast', START_US + 65 * SECOND_US);
  await t.rejects(increment(5, 'right', START_US), /^UNKNOWN_OUTCOME/);
  await t.rejects(increment(5, 'right', START_US + 1), /^STALE_TOKEN/);
});

t.test('the script answers a stale token and bad arguments with errors', async (t) => {
  t.strictSame(await increment(5), [1, '0', '0', 1]);
  await t.rejects(increment(4), /^STALE_TOKEN the mark is 5$/);
  for (const token of ['', 'x', 'nan', 'inf', '6.5']) await t.rejects(increment(token), /^BAD_REQ/);
  await t.rejects(increment(5, 'id'), /needs the time/);
  await t.rejects(increment(5, 'id', START_US / 1_000), /microseconds/);
  await t.rejects(send('EVAL', SCRIPT, 1, MARK, 6, 'semaphore', 0), /exclusive or shared/);
  t.strictSame([await send('GET', 'n'), await send('HGET', MARK, 'token')], ['1', '5']);
});

t.test('an integer above 2^53 is exact, or an error', async (t) => {
  const guard = newGuard();
  const commands = ['SET n 9007199254740992', 'INCR n', 'HINCRBY h f -9007199254740995'];
  const replies = await guard.write(fence(5), batch(...commands));
  t.strictSame(replies, ['OK', '9007199254740993', '-9007199254740995']);
  await t.rejects(guard.write(fence(5), batch('BITFIELD n GET i64 0', 'DEL n')), /^INEXACT/);
  t.equal(await send('EXISTS', 'n'), 0);
});

t.test('a lease whose mark was lost is refused, and a new one passes', async (t) => {
  const guard = newGuard();
  await guard.read(fence(5), batch('GET n'));
  await send('DEL', MARK);
  await guard.read(fence(4), batch('GET n'));
  await t.rejects(guard.write(fence(5), INCREMENT), LOST);
  await t.rejects(guard.read(fence(5), batch('GET n')), LOST);
  await guard.read({ ...fence(6), kind: 'shared' }, batch('GET n'));
  await send('FLUSHALL');
  await t.rejects(guard.write(fence(7), INCREMENT), LOST, 'also after an upgrade');
  t.strictSame(await guard.write(fence(8), INCREMENT), [1]);
});

async function withoutInfo(t: Test): Promise<RedisGuard> {
  await send(...'ACL SETUSER managed on nopass ~* +@all -@dangerous'.split(' '));
  const limited = await connectRedis(server.port);
  t.teardown(() => limited.destroy());
  await limited.sendCommand(['AUTH', 'managed', 'any']);
  return new RedisGuard((args) => limited.sendCommand(args));
}

t.test('a Redis that may evict any key is refused, if it says so', async (t) => {
  await newGuard().write(fence(5), INCREMENT);
  await send('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru');
  const guard = newGuard();
  await t.rejects(guard.read(fence(5), batch('GET n')), EVICTS);
  await t.rejects(guard.write(fence(5), INCREMENT), EVICTS);
  t.strictSame(await (await withoutInfo(t)).write(fence(5), INCREMENT), [2]);

  const store = ['--redis', `redis://127.0.0.1:${server.port}`];
  t.equal((await runPatiently(['show', 'a', ...store])).status, 0);
  t.equal((await runPatiently(['raise', 'a', '--token', '6', ...store])).status, 0);
  t.match((await runPatiently(['migrate', ...store])).err, /BAD_REQUEST.*allkeys-lru/);
  await send('FLUSHALL');
  await t.rejects(increment(5), /^BAD_REQUEST.*allkeys-lru/);

  await send('CONFIG', 'SET', 'maxmemory-policy', 'volatile-lru');
  t.strictSame(await guard.write(fence(6), INCREMENT), [1]);
});
