/** What every guard does for readers, whatever its store. */
import type { Test } from 'tap';
import { matchExactly } from '../repo/match-exactly.js';
import { reader, staleBelow, writer } from './fences.js';
import type { ResourceAccess } from './resource.js';

interface Stage {
  readonly access: ResourceAccess;
  readonly lock: string;
}

async function losesNoUpdate(t: Test, { access, lock }: Stage): Promise<void> {
  await access.write(writer(5, lock), 'a');
  const seen = await access.claim(reader(8, lock));
  await t.rejects(access.write(writer(5, lock), 'by the expired writer'), staleBelow(8));
  await t.rejects(access.claim(writer(7, lock)), staleBelow(8));
  await access.write(writer(9, lock), `${seen}b`);
  t.equal(await access.read(), 'ab');
  await t.rejects(access.claim(reader(8, lock)), staleBelow(9), 'the fence before the upgrade');
}

async function protectsAbsence(t: Test, { access, lock }: Stage): Promise<void> {
  t.equal(await access.claim(reader(8, lock)), '');
  await t.rejects(access.write(writer(5, lock), 'late'), staleBelow(8));
  t.equal(await access.read(), '');
  matchExactly(t, await access.guard.mark(lock), { token: 0, sharedToken: 8 });
}

async function followsADowngrade(t: Test, { access, lock }: Stage): Promise<void> {
  await access.write(writer(5, lock), 'a');
  await access.claim(reader(5, lock));
  await access.claim(reader(8, lock));
  t.equal(await access.claim(reader(5, lock)), 'a', 'the downgraded lease reads on');
  await t.rejects(access.write(writer(5, lock), 'sent before the downgrade'), staleBelow(8));
}

async function keepsBarriersApart(t: Test, { access, lock }: Stage): Promise<void> {
  await access.claim(reader(8, lock));
  matchExactly(t, await access.guard.raise(lock, 6), { token: 6, sharedToken: 8 });
  await t.rejects(access.claim(reader(5, lock)), staleBelow(6));
  await t.resolves(access.claim(reader(7, lock)));
  await t.rejects(access.write(writer(7, lock), 'late'), staleBelow(8));
}

async function keepsTheNewestReader(t: Test, { access, lock }: Stage): Promise<void> {
  const tokens = [13, 18, 11, 16, 12, 17, 14, 15];
  await Promise.all(tokens.map((token) => access.claim(reader(token, lock))));
  t.equal((await access.guard.mark(lock)).sharedToken, 18);
}

export const READER_CASES = [
  ['read, upgrade and write loses no update', losesNoUpdate],
  ['a reader that found nothing is protected too', protectsAbsence],
  ['a downgraded lease reads beside newer readers, and its late write fails', followsADowngrade],
  ['a barrier neither consults nor changes the shared mark', keepsBarriersApart],
  ['readers at the same time all pass, and the highest token is kept', keepsTheNewestReader],
] as const;
