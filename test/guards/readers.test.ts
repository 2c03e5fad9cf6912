/**
 * Readers on Redis, SQLite and an object store: whether a shared fence may write, and what holds
 * beside the released guards. PostgreSQL has a file of its own.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { DatabaseSync } from '@photostructure/sqlite';
import t from 'tap';
import * as today from '../../src/guards/index.js';
import { matchExactly } from '../repo/match-exactly.js';
import { MemoryStore } from '../unit/guards/memory-store.js';
import { NEEDS_EXCLUSIVE, reader, staleBelow, writer } from './fences.js';
import { mixVersions, type Version } from './mixed-versions.js';
import { objectReaderCases } from './object-readers.js';
import { releasedGuards } from './released-guards.js';
import { runPatiently } from './run-guard.js';
import { connectRedis, RedisServer } from './servers/redis-server.js';

const released = await releasedGuards();
const scratch = mkdtempSync(path.join(tmpdir(), 'holdfast-readers-'));
t.teardown(() => rmSync(scratch, { recursive: true, force: true }));

function directoryOf(name: string): string {
  mkdirSync(path.join(scratch, name));
  return path.join(scratch, name);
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

t.test('an object store in memory', (t) => objectReaderCases(t, new MemoryStore()));
