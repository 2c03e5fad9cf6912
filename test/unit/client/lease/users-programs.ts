/**
 * Runs seeded programs of users with a fault at each step in turn, after which a rival deposits 100
 * if it gets the lock. Every deposit that the store has accepted must be in its balance, and the
 * lock must be free once a correct program has ended.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Client } from '../../../../src/client/client.js';
import { connectWith } from '../../../../src/client/connect.js';
import { isHoldfastError } from '../../../../src/client/errors.js';
import type { AcquireOptions } from '../../../../src/client/options.js';
import { FakeClock } from '../fake-clock.js';
import { loneShards, WHO } from '../shards/lone-shards.js';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

const BLOCKS = ['withLock', 'withLocks'];
const PLAIN = ['finally', 'using', 'dropped', 'elect', 'in order', 'resume'];
const LAZY = ['generator', 'returned generator'];
const OUTER = [...BLOCKS, ...PLAIN, ...LAZY];
const INNER = ['withLock', 'before try', 'inside try', 'unless held', 'in a chain'] as const;
export type Fault = 'loss' | 'close' | 'close of the session' | 'collection';
type Body = (token: number) => Promise<void>;

/** Each branch deposits 1: it reads the balance once, and tries to save until that has worked. */
function programOf(seed: number) {
  const chance = new FakeClock();
  chance.seedChance(seed + 1);
  const pick = <T>(from: readonly T[]): T => from[Math.floor(chance.random() * from.length)]!;
  const outer = OUTER[seed % 2 === 0 ? 0 : ((seed - 1) / 2) % OUTER.length]!;
  const isBlock = BLOCKS.includes(outer);
  const blocks = (least: number) =>
    Array.from({ length: isBlock ? least + pick([0, 1]) : 0 }, () => pick(INNER));
  const aroundSaves = Array.from({ length: pick([1, 2, 3]) }, () => blocks(1));
  const branches = Array.from({ length: isBlock ? pick([0, 0, 2, 3]) : 0 }, () => pick(INNER));
  return { outer, isBlock, aroundRead: blocks(0), aroundSaves, branches };
}

type Program = ReturnType<typeof programOf>;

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
  if (form === 'using' || form === 'elect' || form === 'in order') {
    await using held = await (form === 'elect'
      ? client.elect('x', 'value', terms)
      : form === 'using'
        ? client.acquire('x', terms)
        : client.acquireInOrder(['x', 'y'], terms));
    return await body(('get' in held ? held.get('x') : held).token);
  }
  if (LAZY.includes(form)) {
    const rows = async function* ({ token }: { token: number }) {
      yield await body(token);
    };
    const work = form === 'generator' ? rows : async (lease: { token: number }) => rows(lease);
    return void (await (await client.withLock('x', terms, work)).next());
  }
  let lease = await client.acquire('x', form === 'resume' ? { detachable: true } : terms);
  if (form === 'resume') lease = await client.resume(await lease.detach());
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
async function runWith(open: typeof connectWith, program: Program, fault: Fault, step: number) {
  const { clock, network, main, connect, run } = loneShards();
  const client = await run(open({ endpoints: main.address }, { clock, dial: network.dial }));
  const rival = await connect();
  const session = fault === 'close of the session' ? await run(client.openSession()) : undefined;
  // Only a guard protects a lease that is lost, or a plain one whose session the program closes.
  const hasGuard = fault === 'loss' || (session !== undefined && PLAIN.includes(program.outer));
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
    await sleep(5);
    const save: Body = async (own) => {
      write(own, balance, 1);
      isSaved = true;
    };
    for (const forms of program.aroundSaves)
      if (!isSaved) await attempt(nested(forms, token, save));
  };
  const terms = { ttlMs: 2_000, ...(session && { session }) };
  const inBranches: Body = async () => {
    await Promise.all(program.branches.map((form) => attempt(innerBlock(client, form, deposit))));
  };
  const work = program.branches.length > 0 ? inBranches : deposit;
  await run(attempt(outerBlock(client, program.outer, terms, work)));
  const isCorrect = !/dropped|unless held/.test(JSON.stringify(program));
  const next = fault === 'close' ? rival : client;
  const isStuck = isCorrect && (await run(next.tryAcquire('x'))) === null;
  await run(Promise.all([client.close(), rival.close()]));
  return { ...store, isStuck, hasStruck: stepsLeft < 0 };
}

/** The steps at which the fault loses a deposit, and at which it leaves the lock taken. */
export async function judge(seed: number, fault: Fault, open = connectWith) {
  const program = programOf(seed);
  const [lost, stuck]: [number[], number[]] = [[], []];
  // Lazy work may be refused.
  const deposits = LAZY.includes(program.outer) ? [0, 1] : [program.branches.length || 1];
  for (let step = 0, hasStruck = true; hasStruck; step += 1) {
    const result = await runWith(open, program, fault, step);
    hasStruck = result.hasStruck;
    if (!(hasStruck ? [result.accepted] : deposits).includes(result.balance)) lost.push(step);
    if (result.isStuck) stuck.push(step);
  }
  return { program, lost, stuck };
}

export const SEEDS = Array.from({ length: 20 }, (_, seed) => seed);
