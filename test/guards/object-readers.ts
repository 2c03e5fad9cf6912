/** Readers of the object guard, and what holds beside the released guard, on any object store. */
import type { Test } from 'tap';
import * as today from '../../src/guards/index.js';
import { NEEDS_EXCLUSIVE, reader, staleBelow, writer } from './fences.js';
import { mixVersions, type Version } from './mixed-versions.js';
import { releasedGuards } from './released-guards.js';

export async function objectReaderCases(t: Test, store: today.ObjectStore): Promise<void> {
  const released = await releasedGuards();
  const textOf = (found: today.GuardedObject | null) => Buffer.from(found?.body ?? []).toString();
  await t.test('beside the released guard', async (t) => {
    const versionOf = ({ ObjectGuard }: typeof today): Version => {
      const guard = new ObjectGuard(store, 'mixed');
      return { guard, check: (fence) => guard.claim(fence) };
    };
    await mixVersions(t, versionOf(released), versionOf(today));
  });
  await t.test('each version reads the objects of the other', async (t) => {
    const [old, now] = [new released.ObjectGuard(store, 'o'), new today.ObjectGuard(store, 'o')];
    // The released guard's read takes no fence.
    const peekOld = () => old.read(undefined as never);
    await old.write(writer(5), Buffer.from('old'), 'text/csv');
    const stored = await peekOld();
    t.strictSame(await now.claim(reader(8)), stored);
    t.strictSame(await peekOld(), stored);
    await now.write(writer(9), Buffer.from('new'));
    t.equal(textOf(await peekOld()), 'new');
  });
  await t.test('a shared fence neither writes nor removes', async (t) => {
    const guard = new today.ObjectGuard(store, 'kept');
    await guard.write(writer(5), Buffer.from('first'));
    for (const fence of [reader(8), reader(5)]) {
      await t.rejects(guard.write(fence, Buffer.from('by a reader')), NEEDS_EXCLUSIVE);
      await t.rejects(guard.remove(fence), NEEDS_EXCLUSIVE);
    }
    t.equal(textOf(await guard.peek()), 'first');
  });
  await t.test('a write in flight fails once a newer reader has read', async (t) => {
    for (const key of ['absent', 'present']) {
      const guard = new today.ObjectGuard(store, key);
      if (key === 'present') await guard.write(writer(5), Buffer.from('first'));
      let seen: string | undefined;
      const delaying: today.ObjectStore = {
        get: (name) => store.get(name),
        delete: (name) => store.delete(name),
        put: async (name, body, options) => {
          if (name === key) seen ??= textOf(await guard.claim(reader(8)));
          return store.put(name, body, options);
        },
      };
      const late = new today.ObjectGuard(delaying, key).write(writer(5), Buffer.from('late'));
      await t.rejects(late, staleBelow(8), key);
      t.equal(textOf(await guard.peek()), seen);
    }
  });
  await t.test('a reader at or below the shared mark replaces no head', async (t) => {
    const guard = new today.ObjectGuard(store, 'busy');
    await guard.claim(reader(8));
    const head = await store.get('busy');
    for (const token of [8, 7]) await guard.claim(reader(token));
    t.strictSame(await store.get('busy'), head);
  });
}
