/**
 * The conformance suite that every guard must pass. Each case uses its own cell and lock name, with
 * made-up tokens.
 */
import type { Test } from 'tap';
import { isHoldfastError } from '../../src/client/errors.js';
import { Prng } from '../../src/collections/prng.js';
import { type Fence, type FenceKind, judgeFence, type Marks } from '../../src/guards/fence.js';
import { isStaleToken, type StaleTokenError } from '../../src/guards/stale-token.js';
import { matchExactly } from '../repo/match-exactly.js';
import { READER_CASES } from './reader-cases.js';
import type { Resource, ResourceAccess } from './resource.js';
import { openAccess } from './resources/open.js';

const GREATEST = Number.MAX_SAFE_INTEGER;
const TRIES_MAX = 5;

/** The refusal of a write, or null when it was let through. */
export async function refusalOf(writing: Promise<unknown>): Promise<StaleTokenError | null> {
  try {
    await writing;
    return null;
  } catch (error) {
    if (isStaleToken(error)) return error;
    throw error;
  }
}

type Traits = Pick<Resource, 'counts' | 'hasMarkForEachLock'>;
type Open = (cell: string) => Promise<ResourceAccess>;

/** What a case works on. */
interface Stage {
  readonly access: ResourceAccess;
  readonly lock: string;
  readonly resource: Traits;
  readonly open: Open;
}

type Case = (t: Test, stage: Stage) => Promise<void>;

async function keepsTheRule(t: Test, { access, lock }: Stage): Promise<void> {
  await access.write({ lock, token: 41 }, 'first');
  await access.write({ lock, token: 41 }, 'again');
  t.equal(await access.read(), 'again', '41 passes again');
  const early = await refusalOf(access.write({ lock, token: 40 }, 'early'));
  matchExactly(t, early, { code: 'STALE_TOKEN', lock, seen: 41, offered: 40, outcome: 'none' });
  await access.write({ lock, token: 42 }, 'newer');
  const stale = await refusalOf(access.write({ lock, token: 41 }, 'stale'));
  matchExactly(t, stale, { seen: 42, offered: 41 });
  t.equal(await access.read(), 'newer', 'a refused write leaves no trace');
  t.equal((await access.guard.mark(lock)).token, 42);
}

async function takesSharedTokens(t: Test, { access, lock }: Stage): Promise<void> {
  await access.write({ lock, token: 10 }, 'writer');
  await access.claim({ lock, token: 12, kind: 'shared' });
  await access.claim({ lock, token: 11, kind: 'shared' });
  await access.claim({ lock, token: 10, kind: 'shared' });
  t.equal((await access.guard.mark(lock)).token, 10, 'a shared token does not raise the mark');
  const stale = await refusalOf(access.claim({ lock, token: 9, kind: 'shared' }));
  matchExactly(t, stale, { seen: 10, offered: 9 });
  await access.write({ lock, token: 13 }, 'next writer');
  t.ok(await refusalOf(access.claim({ lock, token: 10, kind: 'shared' })), 'the mark was raised');
}

async function refusesWhatIsNoFence(t: Test, { access, lock }: Stage): Promise<void> {
  await access.write({ lock, token: 5 }, 'kept');
  const bad: Fence[] = [0, -1, 1.5, Number.NaN, GREATEST + 1].map((token) => ({ lock, token }));
  bad.push({ lock, token: 6, kind: 'semaphore' as FenceKind });
  bad.push({ lock, token: 6, kind: 'other' as FenceKind });
  bad.push({ lock: '', token: 6 }, { lock: 'x'.repeat(513), token: 6 }, { lock: 'a\nb', token: 6 });
  for (const fence of bad) {
    const isRefused = (error: unknown): boolean => isHoldfastError(error, 'BAD_REQUEST');
    const label = `${fence.kind ?? ''} ${fence.lock.slice(0, 20)} ${fence.token}`;
    await t.rejects(access.write(fence, 'bad').catch(rethrow(isRefused)), /bad request/, label);
  }
  t.equal(await access.read(), 'kept');
  t.equal((await access.guard.mark(lock)).token, 5);
}

/** Turns an error that is as wanted into one that names it. */
function rethrow(isWanted: (error: unknown) => boolean): (error: unknown) => never {
  return (error) => {
    throw isWanted(error) ? new Error('bad request') : error;
  };
}

async function keepsLocksApart(t: Test, { access, lock, resource }: Stage): Promise<void> {
  await access.write({ lock, token: 100 }, 'by the first lock');
  if (!resource.hasMarkForEachLock) {
    const other = access.write({ lock: `${lock}/b`, token: 200 }, 'by another lock');
    await t.rejects(other, { code: 'CONFLICT' }, 'the object belongs to one lock');
    return;
  }
  const names = [`${lock}/`, `${lock}/b`, `${lock}'";--\\`, `${lock} é ∀`, 'é'.repeat(256)];
  for (const [at, other] of names.entries()) {
    await access.write({ lock: other, token: at + 1 }, 'by another lock');
    t.equal((await access.guard.mark(other)).token, at + 1, other.slice(0, 40));
  }
  t.equal((await access.guard.mark(lock)).token, 100);
}

async function takesBarriers(t: Test, { access, lock }: Stage): Promise<void> {
  t.equal((await access.guard.mark(lock)).token, 0, 'nothing was seen yet');
  await access.guard.raise(lock, 50);
  const stale = await refusalOf(access.write({ lock, token: 49 }, 'below the barrier'));
  matchExactly(t, stale, { seen: 50, offered: 49 }, 'refused before any newer holder has written');
  t.equal((await access.guard.raise(lock, 20)).token, 50, 'a barrier never lowers the mark');
  await access.write({ lock, token: 51 }, 'the next holder');
  t.equal(await access.read(), 'the next holder');
  t.equal((await access.guard.raise(lock, 60)).token, 60);
  t.equal(await access.read(), 'the next holder', 'a barrier leaves the value');
  await t.rejects(access.guard.raise(lock, 0), { code: 'BAD_REQUEST' });
}

async function tellsLargeTokensApart(t: Test, { access, lock }: Stage): Promise<void> {
  await access.write({ lock, token: GREATEST - 1 }, 'next to last');
  await access.write({ lock, token: GREATEST }, 'last');
  const stale = await refusalOf(access.write({ lock, token: GREATEST - 1 }, 'stale'));
  matchExactly(t, stale, { seen: GREATEST, offered: GREATEST - 1 });
  t.equal((await access.guard.mark(lock)).token, GREATEST);
}

async function agreesWithTheRule(t: Test, { access, lock }: Stage): Promise<void> {
  t.same(await differencesFromTheRule(access, lock), [], 'seed 7');
}

/** Where a guard and the rule part, over forty random tokens; a line each. */
export async function differencesFromTheRule(
  access: ResourceAccess,
  lock: string,
): Promise<string[]> {
  const prng = new Prng(7);
  let marks: Required<Marks> = { token: 0, sharedToken: 0 };
  let value = '';
  const differences: string[] = [];
  for (let step = 1; step <= 40; step += 1) {
    const token = 1 + Math.floor(step / 2) + prng.below(6);
    const kind: FenceKind = prng.below(3) === 0 ? 'shared' : 'exclusive';
    const wanted = judgeFence(marks, token, kind);
    const fence = { lock, token, kind };
    const refusal = await refusalOf(
      kind === 'shared' ? access.claim(fence) : access.write(fence, `step ${step}`),
    );
    marks = wanted.marks;
    if (wanted.isAccepted && kind === 'exclusive') value = `step ${step}`;
    const mark = await access.guard.mark(lock);
    const found = [refusal === null, await access.read(), mark.token, mark.sharedToken ?? 0];
    const should = [wanted.isAccepted, value, marks.token, marks.sharedToken];
    if (String(found) !== String(should)) differences.push(`${step}: ${found}, not ${should}`);
  }
  return differences;
}

/**
 * Tries again after UNKNOWN_OUTCOME, as callers are told to. Ceph now and then answers 500 to one
 * of several that race, and when another write has come since, the guard cannot know its fate.
 */
async function untilDecided(write: () => Promise<void>, tries = TRIES_MAX): Promise<void> {
  try {
    await write();
  } catch (error) {
    if (tries === 1 || !isHoldfastError(error, 'UNKNOWN_OUTCOME')) throw error;
    await untilDecided(write, tries - 1);
  }
}

async function ordersConcurrentWriters(t: Test, { lock, open }: Stage): Promise<void> {
  const cell = `concurrent ${lock}`;
  const accesses = await Promise.all(Array.from({ length: 6 }, () => open(cell)));
  const tokens = Array.from({ length: 12 }, (_, at) => 1 + ((at * 5) % 12));
  const writing = tokens.map((token, at) => {
    const mine = accesses[at % accesses.length] as ResourceAccess;
    return refusalOf(untilDecided(() => mine.write({ lock, token }, String(token))));
  });
  const refusals = await Promise.all(writing);
  t.equal(refusals[tokens.indexOf(12)], null, 'the newest token is never refused');
  t.equal(await (accesses[0] as ResourceAccess).read(), '12', 'and its write is the last');
  const isOlder = refusals.every((each) => each === null || each.seen > each.offered);
  t.ok(isOlder, 'whoever was refused was older');
  await Promise.all(accesses.map((each) => each.close()));
}

async function countsRefusals(t: Test, { access, lock, resource }: Stage): Promise<void> {
  const { tally } = access.guard;
  const before = { accepted: tally.accepted, refused: tally.refused };
  await access.write({ lock, token: 8 }, 'new');
  for (let each = 0; each < 3; each += 1) {
    t.ok(await refusalOf(access.write({ lock, token: 7 }, 'old')));
  }
  t.equal(tally.accepted - before.accepted, 1);
  t.equal(tally.refused - before.refused, 3);
  const { refused } = await access.guard.mark(lock);
  t.equal(refused, resource.counts ? 3 : null, 'counted in the resource where it can count');
}

const CASES: readonly (readonly [string, Case])[] = [
  ['N passes, again too, and everything below N is refused', keepsTheRule],
  ['a shared token passes from the mark on and does not raise it', takesSharedTokens],
  ['no semaphore, no bad token, no bad name', refusesWhatIsNoFence],
  ['the name of the lock is part of the key', keepsLocksApart],
  ['a barrier refuses older tokens before anybody has written', takesBarriers],
  ['tokens up to 2^53 - 1 are told apart', tellsLargeTokensApart],
  ['forty random tokens are judged as the rule says', agreesWithTheRule],
  ['writers at the same time end with the newest', ordersConcurrentWriters],
  ['refusals are counted and can be seen', countsRefusals],
  ...READER_CASES,
];

/** Runs every case as a subtest. */
export function conform(t: Test, resource: Resource): Promise<void> {
  return conformThrough(t, resource, (cell) => openAccess(resource.place, cell));
}

export async function conformThrough(t: Test, resource: Traits, open: Open): Promise<void> {
  for (const [at, [name, run]] of CASES.entries()) {
    await t.test(name, async (t) => {
      const access = await open(`case ${at}`);
      t.teardown(() => access.close());
      await run(t, { access, lock: `conformance/${at}`, resource, open });
    });
  }
}
