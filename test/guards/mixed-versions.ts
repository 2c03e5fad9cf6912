/** A released guard and today's guard, one after the other on one store. */
import type { Test } from 'tap';
import type { Fence } from '../../src/guards/fence.js';
import type { Guard } from '../../src/guards/guard.js';
import { LOCK, reader, staleBelow, writer } from './fences.js';

/** One version's guard on a store. `check` presents a fence and changes no data. */
export interface Version {
  readonly guard: Guard;
  check(fence: Fence): Promise<unknown>;
}

/** @param keepsSharedMark whether the shared mark outlasts an access by a released guard. */
export async function mixVersions(t: Test, old: Version, now: Version, keepsSharedMark = true) {
  await old.check(writer(5));
  t.strictSame(await now.guard.mark(LOCK), await old.guard.mark(LOCK), 'a stored mark opens');
  await t.rejects(now.check(writer(4)), staleBelow(5));
  await old.check(reader(7));
  await t.resolves(now.check(writer(5)), 'a released reader is not protected');
  await now.check(reader(8));
  await t.rejects(now.check(writer(5)), staleBelow(8));
  t.equal((await old.guard.mark(LOCK)).token, 5, 'the released guard reads the mark');
  await t.resolves(old.check(reader(6)), 'a released reader is not shut out');
  await t.resolves(old.check(writer(5)), 'a released writer ignores the shared mark');
  t.equal((await now.guard.mark(LOCK)).sharedToken, keepsSharedMark ? 8 : undefined);
  await now.check(writer(9));
  await t.rejects(old.check(writer(8)), staleBelow(9));
}
