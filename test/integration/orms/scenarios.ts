/**
 * The tests that every example of "Guard recipes" must pass. Only the node's clock skips the
 * TTL. A paused holder therefore still trusts its lease, and nothing but the guard can stop it.
 */
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { TestClock } from '../../cluster/harness/test-clock.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { codeBlocks } from '../../docs/markdown.js';
import { type Holder, PATIENCE_MS } from '../../guards/example-holder.js';
import { HoldingRelay } from '../../guards/holding-relay.js';
import {
  FIRST_ACCOUNT,
  LAST_ACCOUNT,
  SHORT_IDLE_MS,
  SHORT_TTL_MS,
  type Stop,
  setTtl,
  stopEverywhere,
} from '../../guards/stops/every-point.js';
import { FRAMINGS } from '../../guards/stops/message-proxy.js';
import { startHolder } from '../../guards/stops/programs.js';
import {
  account,
  db,
  duringRead,
  endIdleTransaction,
  isBlocked,
  postgres,
  RECIPES,
  type Role,
  resetDatabase,
  sqlOfPage,
} from './database.js';

export interface Example {
  readonly name: string;
  readonly text: string;
  /** Matches the call of the guard. */
  readonly guard: RegExp;
  /** Replaces that call where the language needs a statement. */
  readonly withoutGuard?: string;
  /** Follows the guard, and leaves the transaction if INSERT_KEY returns no row. */
  readonly skipIfDone: string;
  /** Gives the guard the short limits. Outside TypeScript, the idle limit is the role's. */
  readonly shorten: readonly [string | RegExp, string];
  readonly lanes?: number;
  /** The statement with which the library begins a transaction. */
  readonly begin: string;
  /** Builds the text, and resolves with the command of a Holder that uses this database. */
  build(text: string, databaseUrl: string): Promise<string[]>;
}

const TTL_MS = 300_000;
/** The page's statement. ID stands for the account, which each role debits once. */
export const INSERT_KEY = /INSERT INTO operations.*RETURNING 1/
  .exec(RECIPES)![0]
  .replace('?', 'current_user || ID');
export const LOST_UPDATE = { balance: 90, updates: 2 };

const clock = new TestClock(true);
export const cluster = await Cluster.start({ test: t, nodes: 1, ...clock.clusterOptions });
await setTtl(cluster, TTL_MS);

/** The first code block under a heading, with the addresses of the test's node. */
export function codeUnder(heading: string, page = RECIPES): string {
  const [block] = codeBlocks(page.split(`# ${heading}\n`)[1] ?? '');
  if (block === undefined) throw new Error(`there is no example under ${heading}`);
  return block.text
    .replace('127.0.0.1:7401', cluster.endpoint(1))
    .replace('http://127.0.0.1:7501', cluster.httpUrl(1));
}

export function edited(example: Example, from: string | RegExp, to: string): Example {
  const text = example.text.replace(from, to);
  if (text === example.text) throw new Error(`the example for ${example.name} lacks ${from}`);
  return { ...example, text };
}

export async function start(
  t: Test,
  example: Example,
  role: Role = 'holder',
  port = postgres.port,
): Promise<Holder> {
  const url = `postgres://${role}@127.0.0.1:${port}/postgres`;
  return startHolder(t, await example.build(example.text, url));
}

/** Declares a test that begins with a balance of 100, and without marks or leases. */
export function scenario(name: string, body: (t: Test) => Promise<unknown>): void {
  t.test(name, { timeout: 0 }, async (t) => {
    await expireLeases();
    await resetDatabase();
    await body(t);
  });
}

async function expireLeases(): Promise<void> {
  await clock.pass(2 * TTL_MS);
  await waitFor('the lease to expire', async () => {
    const response = await fetch(`${cluster.httpUrl(1)}/v1/locks/accounts%2F7`);
    return ((await response.json()) as { holders: unknown[] }).holders.length === 0;
  });
}

/** The holder continues between the rival's read and write, where it can do harm. */
async function pauseBeforeGuard(t: Test, example: Example) {
  const relay = await HoldingRelay.start(postgres.port);
  t.teardown(() => relay.close());
  const holder = await start(t, example, 'holder', relay.port);
  const rival = await start(t, example, 'rival');
  relay.holdFrom(example.begin);
  let isDone = false;
  const late = holder.debit(7).finally(() => {
    isDone = true;
  });
  await relay.holds();
  await holder.pause();
  await expireLeases();
  const resume = () => {
    relay.letGo();
    holder.signal('SIGCONT');
    return waitFor('the holder to end or wait', () => isDone || isBlocked('holder'), PATIENCE_MS);
  };
  const { result } = await duringRead('rival', () => rival.debit(7), resume);
  t.equal(await result, 'ok', 'the rival succeeds');
  return { holder, result: await late };
}

function pauseInRead(holder: Holder) {
  return duringRead(
    'holder',
    () => holder.debit(7),
    () => holder.pause(),
  );
}

/** With the guard, the rival waits until the example's own idle limit ends the transaction. */
export async function pauseBeforeWrite(t: Test, example: Example) {
  const holder = await start(t, example);
  const rival = await start(t, example, 'rival');
  const { result } = await pauseInRead(holder);
  await expireLeases();
  t.equal(await rival.debit(7), 'ok', 'the rival succeeds');
  holder.signal('SIGCONT');
  return { holder, result: await result };
}

/** Stops the example at every message, with short leases. Resolves with the faults. */
export async function faultsOf(t: Test, example: Example, stops?: Stop[]): Promise<string[]> {
  await db.query(`INSERT INTO accounts
    SELECT generate_series(${FIRST_ACCOUNT}, ${LAST_ACCOUNT}), 100;
    ALTER ROLE ALL SET idle_in_transaction_session_timeout = ${SHORT_IDLE_MS}`);
  await setTtl(cluster, SHORT_TTL_MS);
  t.teardown(() => setTtl(cluster, TTL_MS));
  const { begin, lanes } = example;
  const subject = { cluster, port: postgres.port, framing: FRAMINGS.postgres, begin, lanes };
  const stored = async (id: number) => {
    const { balance, updates } = await account(id);
    return updates === (100 - balance) / 10 ? updates : Number.NaN;
  };
  const startAs = (role: Role, port: number) => start(t, example, role, port);
  return stopEverywhere(t, { ...subject, stored, start: startAs }, stops);
}

export function attachTrigger(): Promise<unknown> {
  return db.query(sqlOfPage('CREATE TRIGGER'));
}

function testAdvice(example: Example): void {
  const { name, guard, skipIfDone, shorten } = example;
  scenario(`${name}: a retry with a key stores each debit once, wherever it stops`, async (t) => {
    const keyed = edited(example, guard, `$&${skipIfDone.replaceAll('$', '$$$$')}`);
    t.strictSame(await faultsOf(t, edited(keyed, ...shorten)), []);
  });

  scenario(`${name}: a lease that is found lost after the commit is no failure`, async (t) => {
    await attachTrigger();
    const relay = await HoldingRelay.start(postgres.port);
    t.teardown(() => relay.close());
    const holder = await start(t, example, 'holder', relay.port);
    await using operator = await connect({ endpoints: cluster.endpoints });
    relay.holdFrom(example.begin);
    const result = holder.debit(7);
    await relay.holds();
    const { token } = (await operator.get('accounts/7')).holder!;
    await operator.admin.forceRelease('accounts/7', { token }, { actor: 'test', reason: 'a loss' });
    relay.letGo();
    t.equal(await result, 'ok');
    t.strictSame(await account(), { balance: 90, updates: 1 });
  });
}

export function testExample(example: Example): void {
  const { name, guard } = example;
  testAdvice(example);
  for (const [when, pause, expected] of [
    ['before the guard', pauseBeforeGuard, /^stale/],
    ['before the write', pauseBeforeWrite, /^failed/],
  ] as const) {
    scenario(`${name}: a pause ${when} loses no update`, async (t) => {
      const { holder, result } = await pause(t, example);
      t.match(result, expected, result);
      t.strictSame(await account(), { balance: 90, updates: 1 });
      t.equal(await holder.debit(7), 'ok', 'the process can work again');
      t.strictSame(await account(), { balance: 80, updates: 2 });
    });

    scenario(`${name}: a pause ${when} loses an update if the guard is removed`, async (t) => {
      await pause(t, edited(example, guard, example.withoutGuard ?? ''));
      t.strictSame(await account(), LOST_UPDATE);
    });
  }

  // The error of a lost lease would hide a library that reports success.
  scenario(`${name}: an ended transaction fails even if the lease is still held`, async (t) => {
    const holder = await start(t, example);
    const { result } = await pauseInRead(holder);
    await endIdleTransaction();
    holder.signal('SIGCONT');
    t.match(await result, /^failed/);
    t.equal(await holder.debit(7), 'ok', 'the process can work again');
    t.strictSame(await account(), { balance: 90, updates: 1 });
  });
}
