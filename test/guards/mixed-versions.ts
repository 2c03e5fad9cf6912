/** The guard of the last release and today's guard, one after the other on one store. */
import type { Test } from 'tap';
import type { Fence } from '../../src/guards/fence.js';
import type { Guard } from '../../src/guards/guard.js';
import { LOCK, reader, staleBelow, writer } from './fences.js';

/** One version's guard on a store. `check` presents a fence and changes no data. */
export interface Version {
  readonly guard: Guard;
  check(fence: Fence): Promise<unknown>;
}

/** Each version obeys the exclusive and the shared mark that the other has stored. */
export async function mixVersions(t: Test, old: Version, now: Version): Promise<void> {
  for (const [first, second, token] of [
    [old, now, 5],
    [now, old, 15],
  ] as const) {
    await first.check(writer(token));
    await t.rejects(second.check(reader(token - 1)), staleBelow(token));
    await first.check(reader(token + 3));
    await t.rejects(second.check(writer(token)), staleBelow(token + 3));
    t.strictSame(await now.guard.mark(LOCK), await old.guard.mark(LOCK));
  }
}
