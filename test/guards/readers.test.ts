/**
 * Readers on Redis, S3, SQLite and the proxy: whether a shared fence may write, and what holds
 * beside the released guards. PostgreSQL has a file of its own.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { DatabaseSync } from '@photostructure/sqlite';
import t, { type Test } from 'tap';
import type { Fence } from '../../src/guards/fence.js';
import type { Guard } from '../../src/guards/guard.js';
import * as today from '../../src/guards/index.js';
import { matchExactly } from '../repo/match-exactly.js';
import { LOCK, NEEDS_EXCLUSIVE, reader, staleBelow, writer } from './fences.js';
import { releasedGuards } from './released-guards.js';
import { startS3, storeAt } from './resources/s3-resource.js';
import { runPatiently } from './run-guard.js';
import { connectRedis, RedisServer } from './servers/redis-server.js';

const released = await releasedGuards();
const scratch = mkdtempSync(path.join(tmpdir(), 'holdfast-readers-'));
t.teardown(() => rmSync(scratch, { recursive: true, force: true }));

function directoryOf(name: string): string {
  mkdirSync(path.join(scratch, name));
  return path.join(scratch, name);
}

/** One version's guard on a store. `check` presents a fence and changes no data. */
interface Version {
  readonly guard: Guard;
  check(fence: Fence): Promise<unknown>;
}

/** @param keepsSharedMark whether the shared mark outlasts an access by a released guard. */
async function mixVersions(t: Test, old: Version, now: Version, keepsSharedMark = true) {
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

t.test('SQLite', async (t) => {
  const file = path.join(scratch, 'marks.sqlite');
  const versionOf = ({ SqliteGuard }: typeof today): Version => {
    const database = new DatabaseSync(file);
    t.teardown(() => database.close());
    const guard = new SqliteGuard(database);
    return { guard, check: async (fence) => guard.transaction(fence, () => undefined) };
  };
  const [old, now] = [versionOf(released), versionOf(today)];
  await t.test('beside the released guard', (t) => mixVersions(t, old, now));
  await t.test('guard show and guard raise include the shared mark', async (t) => {
    await now.check(reader(8, 'read'));
    const show = ['show', 'read', '--sqlite', file];
    t.match((await runPatiently(show)).out, /exclusive tokens below 8 are refused/);
    const shown = JSON.parse((await runPatiently([...show, '--json'])).out);
    t.has(shown, { fencing_token: 0, shared_token: 8, highest_token: 8, had_mark: true });
    const raised = await runPatiently(['raise', 'read', '--token', '6', '--sqlite', file]);
    matchExactly(t, raised, {
      out: /tokens below 6 are refused.*\n.*highest token.* 8/s,
      err: /^$/,
    });
  });
});

t.test('Redis', async (t) => {
  const server = await RedisServer.start(directoryOf('redis'));
  const client = await connectRedis(server.port);
  t.teardown(async () => {
    client.destroy();
    await server.close();
  });
  const call = (args: string[]) => client.sendCommand(args);
  const guard = new today.RedisGuard(call);
  const batch = (...commands: string[]) => ({
    keys: ['k', 'list'],
    commands: commands.map((each) => each.split(' ')),
  });
  await t.test('beside the released guard', async (t) => {
    const versionOf = (guard: today.RedisGuard): Version => ({
      guard,
      check: (fence) => guard.write(fence, batch('GET k')),
    });
    await mixVersions(t, versionOf(new released.RedisGuard(call)), versionOf(guard));
  });
  await t.test('a shared fence runs no writing command', async (t) => {
    await guard.write(writer(5, 'w'), batch('SET k old', 'RPUSH list 2 1'));
    const writes = ['SET k new', 'getdel k', 'SORT list STORE k', 'BITFIELD k SET u8 0 1'];
    for (const command of [...writes, 'XGROUP CREATE k g $ MKSTREAM']) {
      const refused = guard.write(reader(8, 'w'), batch('GET k', command));
      await t.rejects(refused, NEEDS_EXCLUSIVE, command);
    }
    t.equal(await client.get('k'), 'old');
    t.equal((await guard.mark('w')).sharedToken, undefined);
    const reads = ['get k', 'SORT list', 'BITFIELD k GET u8 0', 'OBJECT ENCODING k', 'ECHO a'];
    const replies = await guard.write(reader(8, 'w'), batch(...reads));
    t.strictSame(replies, ['old', ['1', '2'], [111], 'embstr', 'a']);
  });
  await t.test('read checks the fence and takes no writing command', async (t) => {
    t.strictSame(await guard.read(reader(8, 'r'), batch('GET k')), ['old']);
    await t.rejects(guard.read(writer(5, 'r'), batch('GET k')), staleBelow(8));
    const refusal = { code: 'BAD_REQUEST', message: /DEL/ };
    await t.rejects(guard.read(writer(9, 'r'), batch('DEL k')), refusal);
  });
  await t.test('common reads need no permission for COMMAND', async (t) => {
    await call('ACL SETUSER app on nopass ~* +@all -command'.split(' '));
    const limited = await connectRedis(server.port);
    t.teardown(() => limited.destroy());
    await limited.sendCommand(['AUTH', 'app', 'any']);
    const guard = new today.RedisGuard((args) => limited.sendCommand(args));
    t.strictSame(await guard.write(reader(8, 'acl'), batch('GET k')), ['old']);
    const refusal = { code: 'BAD_REQUEST', message: /COMMAND INFO/ };
    await t.rejects(guard.write(reader(8, 'acl'), batch('SET k new')), refusal);
  });
  await t.test('a reader is recorded at maxmemory', async (t) => {
    await call(['CONFIG', 'SET', 'maxmemory', '1']);
    t.strictSame(await guard.write(reader(8, 'full'), batch('GET k')), ['old']);
    t.equal((await guard.mark('full')).sharedToken, 8);
  });
});

t.test('S3', async (t) => {
  const resource = await startS3(directoryOf('s3'));
  t.teardown(() => resource.close());
  const store = storeAt(resource.place);
  const textOf = (found: today.GuardedObject | null) => Buffer.from(found?.body ?? []).toString();
  await t.test('beside the released guard', async (t) => {
    const versionOf = ({ ObjectGuard }: typeof today): Version => {
      const guard = new ObjectGuard(store, 'mixed');
      return { guard, check: (fence) => guard.claim(fence) };
    };
    await mixVersions(t, versionOf(released), versionOf(today), false);
  });
  await t.test('each version reads the objects of the other', async (t) => {
    const [old, now] = [new released.ObjectGuard(store, 'o'), new today.ObjectGuard(store, 'o')];
    await old.write(writer(5), Buffer.from('old'), 'text/csv');
    const stored = await old.read();
    t.strictSame(await now.claim(reader(8)), stored);
    t.strictSame(await old.read(), stored);
    await now.write(writer(9), Buffer.from('new'));
    t.equal(textOf(await old.read()), 'new');
  });
  await t.test('a shared fence neither writes nor removes', async (t) => {
    const guard = new today.ObjectGuard(store, 'kept');
    await guard.write(writer(5), Buffer.from('first'));
    for (const fence of [reader(8), reader(5)]) {
      await t.rejects(guard.write(fence, Buffer.from('by a reader')), NEEDS_EXCLUSIVE);
      await t.rejects(guard.remove(fence), NEEDS_EXCLUSIVE);
    }
    t.equal(textOf(await guard.read()), 'first');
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
      t.equal(textOf(await guard.read()), seen);
    }
  });
  await t.test('a reader at or below the shared mark replaces no head', async (t) => {
    const guard = new today.ObjectGuard(store, 'busy');
    await guard.claim(reader(8));
    const head = await store.get('busy');
    for (const token of [8, 7]) await guard.claim(reader(token));
    t.strictSame(await store.get('busy'), head);
  });
});
