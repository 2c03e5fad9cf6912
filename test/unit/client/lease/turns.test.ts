/** Concurrent reentrant calls exclude each other inside a withLock as they do outside it. */
import t from 'tap';
import { connectWith } from '../../../../src/client/connect.js';
import type { AcquireOptions, Lease } from '../../../../src/client/index.js';
import { Deferred } from '../../../../src/client/results.js';
import { watchRejections } from '../fixture.js';
import { sharded } from '../shards/lone-shards.js';

const unhandled = watchRejections();
const AGAIN = { reentrant: true };
const READ = { ...AGAIN, mode: 'shared' } as const;
const permits = (count: number) =>
  ({ ...AGAIN, mode: 'semaphore', capacity: 5, permits: count }) as const;

async function site() {
  const world = await sharded();
  const { clock, network, main, run } = world;
  const warnings: string[] = [];
  const environment = { clock, dial: network.dial, warn: (text: string) => warnings.push(text) };
  const client = await run(connectWith({ endpoints: main.address }, environment));
  const sleep = (ms: number) => new Promise<void>((resolve) => clock.later(ms, resolve));
  const seen = { inside: 0, most: 0, done: 0 };
  const work = async (): Promise<void> => {
    seen.most = Math.max(seen.most, ++seen.inside);
    await sleep(20);
    seen.inside -= 1;
    seen.done += 1;
  };
  const block = (terms: AcquireOptions = AGAIN) => client.withLock('x', terms, work);
  const plain = async (terms: AcquireOptions = AGAIN, body: () => Promise<unknown> = work) => {
    await using _lease = await client.acquire('x', terms);
    await body();
  };
  const isFree = async () => (await run(world.client.get('x'))).holders.length === 0;
  return { ...world, client, warnings, sleep, seen, block, plain, isFree };
}

type Site = Awaited<ReturnType<typeof site>>;
const BRANCHES: [string, AcquireOptions, (site: Site) => Promise<unknown>[], number][] = [
  ['blocks', {}, ({ block }) => [block(), block(), block()], 1],
  ['plain acquires', {}, ({ plain }) => [plain(), plain(), plain()], 1],
  ['both forms', {}, ({ block, plain }) => [plain(), block(), plain()], 1],
  [
    'late starters',
    {},
    ({ plain, sleep }) => [1, 5, 9].map((ms) => sleep(ms).then(() => plain())),
    1,
  ],
  [
    'nested calls',
    {},
    ({ block, plain }) => [1, 2, 3].map(() => plain(AGAIN, () => plain(AGAIN, block))),
    1,
  ],
  [
    'an early and two late starters',
    {},
    ({ plain, block, sleep }) => [
      plain(),
      sleep(1).then(() => plain()),
      sleep(2).then(() => block()),
    ],
    1,
  ],
  ['readers', {}, ({ block, plain }) => [block(READ), plain(READ), block(READ)], 3],
  ['a writer between readers', {}, ({ block }) => [block(READ), block(), block(READ)], 1],
  ['single permits of two', permits(2), ({ block }) => [1, 1, 1].map((n) => block(permits(n))), 2],
  ['unequal permits', permits(2), ({ block }) => [1, 2, 1].map((n) => block(permits(n))), 1],
];

for (const [kind, outer, start, most] of BRANCHES) {
  // A call that begins after the outer work has ended no longer enters.
  for (const isAwaited of kind === 'nested calls' ? [true] : [true, false]) {
    t.test(`${kind} run ${most} at a time, ${isAwaited ? '' : 'not '}awaited`, async (t) => {
      const world = await site();
      const { client, run, seen, isFree } = world;
      let branches: Promise<unknown>[] = [];
      const result = client.withLock('x', outer, async () => {
        branches = start(world);
        if (isAwaited) await Promise.all(branches);
      });
      await run(result.then(() => Promise.all(branches)));
      t.strictSame([seen.most, seen.done, await isFree()], [most, 3, true]);
    });
  }
}

t.test('calls that a loop starts one by one take turns', async (t) => {
  const { client, run, seen, sleep, plain } = await site();
  const loop = async () => {
    const started = [];
    for (let count = 0; count < 4; count += 1)
      started.push(plain(await sleep(1).then(() => AGAIN)));
    await Promise.all(started);
  };
  await run(client.withLock('x', loop));
  t.strictSame([seen.most, seen.done], [1, 4]);
});

t.test('code that uses its reentrant lease at once may nest further calls', async (t) => {
  const { client, run, sleep, block } = await site();
  const uses: Record<string, (lease: Lease) => unknown> = {
    token: (lease) => lease.token,
    signal: (lease) => lease.signal,
    using: (lease) => lease[Symbol.asyncDispose],
    call: () => block(),
    nothing: () => undefined,
  };
  for (const [kind, use] of Object.entries(uses)) {
    const work = async () => {
      const lease = await client.acquire('x', AGAIN);
      await use(lease);
      await sleep(5);
      await block().finally(() => lease.release());
    };
    const error = await run(client.withLock('x', work).catch((thrown) => thrown));
    if (kind === 'nothing') t.match(error.message, /still taken.*to nest calls, use withLock/);
    else t.equal(error, undefined, kind);
  }
});

t.test('a call that outlives its branch keeps the turn of that branch', async (t) => {
  const { client, run, seen, block } = await site();
  const leave = () => client.withLock('x', AGAIN, () => [block()]);
  await run(client.withLock('x', async () => Promise.all([...(await leave()), block()])));
  t.strictSame([seen.most, seen.done], [1, 2]);
});

t.test('of two readers that go on to write, the second is refused', async (t) => {
  const { client, run, seen, sleep, block, plain } = await site();
  const inBlock = () => client.withLock('x', READ, () => sleep(5).then(() => block()));
  for (const branch of [inBlock, () => plain(READ, block)]) {
    const both = () => Promise.all([1, 2].map(() => branch().catch(({ code }) => code)));
    t.strictSame(await run(client.withLock('x', both)), [undefined, 'MODE_MISMATCH']);
  }
  t.equal(seen.most, 1);
});

t.test('waitMs and signal bound the wait for a turn', async (t) => {
  const { client, clock, run, sleep, seen, block, isFree } = await site();
  const controller = new AbortController();
  const codeOf = (terms: AcquireOptions) => block({ ...AGAIN, ...terms }).catch(({ code }) => code);
  const result = client.withLock('x', () => {
    clock.later(50, () => controller.abort());
    return Promise.all([
      client.withLock('x', AGAIN, () => sleep(11_000)),
      client.tryAcquire('x', AGAIN),
      ...[{ waitMs: 0 }, { waitMs: 100 }, {}, { signal: controller.signal }].map(codeOf),
      codeOf({ waitMs: 12_000 }),
    ]);
  });
  const codes = ['LOCK_BUSY', 'WAIT_TIMEOUT', 'WAIT_TIMEOUT', 'CANCELLED'];
  t.strictSame(await run(result), [undefined, null, ...codes, undefined]);
  t.strictSame([seen.done, await isFree()], [1, true]);
});

for (const end of ['close', 'loss']) {
  t.test(`branches that wait for each other are reported, and end with a ${end}`, async (t) => {
    const { client, clock, network, main, run, warnings, seen, block } = await site();
    const second = new Deferred<unknown>();
    const result = client.withLock('x', { ttlMs: 2_000 }, () => {
      const first = client.withLock('x', AGAIN, () => second.promise);
      second.resolve(block({ ...AGAIN, waitMs: Number.POSITIVE_INFINITY }));
      return first;
    });
    await clock.advance(10_500);
    t.match(warnings.join(), /reentrant acquire of "x" has waited 10 s/);
    if (end === 'close') await run(client.close());
    else network.blackHole(main.address);
    t.match(await run(result.catch(({ code }) => code)), /SHUTTING_DOWN|LEASE_EXPIRED/);
    t.equal(seen.most, 0);
  });
}

t.test('fifty thousand branches all get their turn, in order', async (t) => {
  const { client, run } = await site();
  let next = 0;
  const branch = (_: unknown, at: number) => client.withLock('x', AGAIN, () => at === next++);
  const all = () => Promise.all(Array.from({ length: 50_000 }, branch));
  t.ok((await run(client.withLock('x', all))).every(Boolean));
});

t.test('no rejection went unhandled', async (t) => t.strictSame(unhandled, []));
