/**
 * Runs seeded programs of users with a fault at each step in turn, after which a rival deposits 100
 * if it gets the lock. Every deposit that the store has accepted must be in its balance.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import t from 'tap';
import type { Client } from '../../../../src/client/client.js';
import { isHoldfastError } from '../../../../src/client/errors.js';
import type { AcquireOptions } from '../../../../src/client/options.js';
import { FakeClock } from '../fake-clock.js';
import { loneShards, WHO } from '../shards/lone-shards.js';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

const OUTER = ['withLock', 'withLocks', 'finally', 'using', 'dropped'] as const;
const INNER = ['withLock', 'before try', 'inside try', 'unless held', 'in a chain'] as const;
type Fault = 'loss' | 'close' | 'close of the session' | 'collection';
type Body = (token: number) => Promise<void>;

/** It deposits 1: it reads the balance once, and tries to save until that has worked. */
function programOf(seed: number) {
  const chance = new FakeClock();
  chance.seedChance(seed + 1);
  const pick = <T>(from: readonly T[]): T => from[Math.floor(chance.random() * from.length)]!;
  const outer = OUTER[seed % 2 === 0 ? 0 : ((seed - 1) / 2) % OUTER.length]!;
  const isBlock = outer.startsWith('withLock');
  const blocks = (least: number) =>
    Array.from({ length: isBlock ? least + pick([0, 1]) : 0 }, () => pick(INNER));
  const aroundSaves = Array.from({ length: pick([1, 2, 3]) }, () => blocks(1));
  return { outer, isBlock, aroundRead: blocks(0), aroundSaves };
}

class StaleToken extends Error {}

async function attempt(step: Promise<unknown>): Promise<void> {
  await step.catch((error: unknown) => {
    if (!isHoldfastError(error) && !(error instanceof StaleToken)) throw error;
  });
}

async function outerBlock(client: Client, form: string, terms: AcquireOptions, body: Body) {
  if (form === 'withLock') return client.withLock('x', terms, ({ token }) => body(token));
  if (form === 'withLocks') return client.withLocks(['x', 'y'], terms, ({ token }) => body(token));
  if (form === 'dropped') return client.acquire('x', terms).then(({ token }) => body(token));
  if (form === 'using') {
    await using lease = await client.acquire('x', terms);
    return await body(lease.token);
  }
  const lease = await client.acquire('x', terms);
  return body(lease.token).finally(() => lease.release());
}

async function innerBlock(client: Client, form: string, body: Body): Promise<void> {
  const terms = { reentrant: true, waitMs: 60_000 };
  if (form === 'withLock') return client.withLock('x', terms, ({ token }) => body(token));
  if (form === 'in a chain') {
    return Promise.resolve().then(() => innerBlock(client, 'withLock', body));
  }
  let lease = form === 'inside try' ? undefined : await client.acquire('x', terms);
  try {
    lease ??= await client.acquire('x', terms);
    await body(lease.token);
  } finally {
    if (form !== 'unless held' || lease?.state === 'held') await lease?.release();
  }
}

/** Resolves with the balance and the accepted deposits, and with whether the fault came. */
async function runWith(program: ReturnType<typeof programOf>, fault: Fault, step: number) {
  const { clock, connect, run } = loneShards();
  const [client, rival] = [await connect(), await connect()];
  const session = fault === 'close of the session' ? await run(client.openSession()) : undefined;
  // Only a guard protects a lease that is lost, or a plain one that the program has closed.
  const hasGuard = fault === 'loss' || (fault !== 'collection' && !program.isBlock);
  const store = { mark: 0, balance: 0, accepted: 0 };
  const read = (token: number): number => {
    if (hasGuard && token < store.mark) throw new StaleToken();
    store.mark = Math.max(store.mark, token);
    return store.balance;
  };
  const write = (token: number, balance: number, amount: number): void => {
    read(token);
    store.balance = balance + amount;
    store.accepted += amount;
  };
  const sleep = (ms: number) => new Promise<void>((resolve) => clock.later(ms, resolve));
  let stepsLeft = step;
  const strike = async (): Promise<void> => {
    if (fault === 'loss') await rival.admin.forceRelease('x', { any: true }, WHO);
    if (fault === 'loss' || fault === 'collection') await sleep(1_000);
    if (fault === 'collection') collect();
    if (fault.startsWith('close')) await (session ?? client).close();
    await sleep(10);
    const theirs = await rival.tryAcquire('x');
    if (theirs !== null) write(theirs.token, read(theirs.token), 100);
    await theirs?.release();
  };
  const nested = async (forms: readonly string[], token: number, last: Body): Promise<void> => {
    if (stepsLeft-- === 0) await strike();
    if (forms[0] === undefined) return last(token);
    return innerBlock(client, forms[0], (inner) => nested(forms.slice(1), inner, last));
  };
  const deposit: Body = async (token) => {
    let [balance, isSaved] = [0, false];
    await nested(program.aroundRead, token, async (own) => {
      balance = read(own);
    });
    const save: Body = async (own) => {
      write(own, balance, 1);
      isSaved = true;
    };
    for (const forms of program.aroundSaves)
      if (!isSaved) await attempt(nested(forms, token, save));
  };
  const terms = { ttlMs: 2_000, ...(session && { session }) };
  await run(attempt(outerBlock(client, program.outer, terms, deposit)));
  await run(Promise.all([client.close(), rival.close()]));
  return { ...store, hasStruck: stepsLeft < 0 };
}

const SEEDS: [Fault, number[]][] = [
  ...(['loss', 'close', 'close of the session'] as const).map((fault): [Fault, number[]] => [
    fault,
    Array.from({ length: 16 }, (_, seed) => seed),
  ]),
  ['collection', [9]],
];

for (const [fault, seeds] of SEEDS) {
  t.test(`a ${fault} at any step loses no deposit`, async (t) => {
    for (const program of seeds.map(programOf)) {
      const lost: number[] = [];
      for (let step = 0, hasStruck = true; hasStruck; step += 1) {
        const result = await runWith(program, fault, step);
        hasStruck = result.hasStruck;
        if (result.balance !== (hasStruck ? result.accepted : 1)) lost.push(step);
      }
      t.strictSame(lost, [], JSON.stringify(program));
    }
  });
}
