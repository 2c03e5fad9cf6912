/** `holdfast guard` against SQLite files, a mock of S3, and servers that never answer. */
import { existsSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import path from 'node:path';
import { DatabaseSync } from '@photostructure/sqlite';
import t from 'tap';
import { Deadline } from '../../../src/guards/deadline.js';
import { ObjectGuard } from '../../../src/guards/object-store/object-guard.js';
import { openSqlite } from '../../../src/guards/open/sqlite.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { runGuard, runPatiently } from '../../guards/run-guard.js';
import { containing, matchExactly } from '../../repo/match-exactly.js';
import { useVirtualTime } from '../virtual-time.js';
import { MockS3 } from './mock-s3.js';

Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' });
const RAISE = ['raise', 'jobs/7', '--token', '42', '--allow-new-mark'];
const COMMANDS = [RAISE, ['show', 'jobs/7'], ['migrate']];

t.test('raise names the place of the mark, and creates one only if asked', async (t) => {
  const file = path.join(t.testdir(), 'marks.sqlite');
  const location = `table holdfast_marks in ${file}`;
  await runPatiently(['migrate', '--sqlite', file]);
  for (const attempt of ['first', 'second']) {
    const refused = await runPatiently(['raise', 'jobs/7', '--token', '42', '--sqlite', file]);
    const err = containing(`no mark was found in ${location}`);
    matchExactly(t, refused, { status: 69, out: /^$/, err }, attempt);
  }
  const first = await runPatiently([...RAISE, '--sqlite', file]);
  matchExactly(t, first, { status: 0, out: containing(location), err: /^$/ });
  const second = await runPatiently([...RAISE, '--sqlite', file, '--json']);
  matchExactly(t, JSON.parse(second.out), { fencing_token: 42, location, had_mark: true });
  t.equal(second.err, '');
});

t.test('lift creates no file for a mistyped name', async (t) => {
  const file = path.join(t.testdir(), 'typo.sqlite');
  const lift = await runPatiently(['lift', 'jobs/7', '--marks', file, '--barrier', '42']);
  matchExactly(t, lift, { status: 69, err: /is not there/ });
  t.notOk(existsSync(file));
});

t.test('an address that could name another mark is refused', async (t) => {
  const mock = await MockS3.start(t);
  const keys = ['a?b', 'a#b', 'a/../b', 'a/%2E%2E/b', '100%', ''];
  for (const words of [
    ...keys.map((key) => ['--s3', `${mock.endpoint}/guarded/${key}`]),
    ['--s3', 's3://guarded/a/b'],
    ['--redis', `${mock.endpoint.replace('http', 'redis')}/1?db=2`],
    ['--sqlite', ''],
    ['--sqlite', 'x', '--redis-prefix', 'p:'],
  ]) {
    t.equal((await runPatiently([...RAISE, ...words])).status, 64, words.join(' '));
  }
  t.equal(mock.requests.length, 0);
});

t.test('an S3 barrier reaches the key that the program uses', async (t) => {
  const mock = await MockS3.start(t);
  const guard = new ObjectGuard(mock.store(), 'a?b#c/100% é\\d');
  const store = ['--s3', `${mock.endpoint}/guarded/a%3Fb%23c/100%25 é\\d`];
  matchExactly(t, await runPatiently(['migrate', ...store]), { status: 0, out: /can check/ });
  matchExactly(t, await runPatiently([...RAISE, ...store]), {
    status: 0,
    out: containing('object a?b#c/100% é\\d'),
  });
  await t.rejects(guard.claim({ lock: 'jobs/7', token: 41 }), { code: 'STALE_TOKEN' });
});

t.test('an S3 store is probed before it is called safe', async (t) => {
  const mock = await MockS3.start(t);
  const store = ['--s3', `${mock.endpoint}/guarded/key`];
  const weaknesses = async () =>
    JSON.parse((await runPatiently(['show', 'jobs/7', '--json', ...store])).out).weaknesses;
  t.strictSame(await weaknesses(), []);
  for (const header of ['If-Match', 'If-None-Match']) {
    mock.ignored = [header.toLowerCase()];
    const said = new RegExp(`ignores ${header} `);
    matchExactly(t, await runPatiently(['migrate', ...store]), {
      status: 69,
      out: /^$/,
      err: said,
    });
    matchExactly(t, await runPatiently([...RAISE, ...store]), { status: 64, out: /^$/, err: said });
    matchExactly(t, await weaknesses(), [said]);
  }
  const denied = { status: 403, code: 'AccessDenied' };
  mock.faultOf = ({ method }) => (method === 'GET' ? undefined : denied);
  matchExactly(t, await weaknesses(), [/was not checked.*403/], 'with read-only credentials');
  mock.ignored = [];
  mock.faultOf = ({ method, path }) =>
    method === 'GET' && !mock.objects.has(path) ? denied : undefined;
  matchExactly(t, await runPatiently(['migrate', ...store]), { status: 69, err: /s3:ListBucket/ });
});

t.test('--timeout ends a command whose server never answers, and its connection', async (t) => {
  const open = new Set<Socket>();
  const server = createServer((socket) => {
    socket.once('data', () => open.add(socket));
    socket.on('error', () => undefined).on('close', () => open.delete(socket));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  const at = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const time = useVirtualTime(t);
  for (const store of [
    ['--postgres', `postgres://user@${at}/app`],
    ['--redis', `redis://${at}`],
    ['--redis', `rediss://${at}`],
    ['--s3', `http://${at}/bucket/key`],
    ['--s3', `https://${at}/bucket/key`],
  ]) {
    for (const command of COMMANDS) {
      const running = runGuard([...command, ...store, '--timeout', '2s']);
      await waitFor('the command to connect', () => open.size === 1);
      time.advance(2_000);
      const ended = { status: 69, err: /GUARD_FAILED.*timed out after 2000 ms/ };
      matchExactly(t, await running, ended, `${command[0]} ${store[1]}`);
      await waitFor('the connection to close', () => open.size === 0);
    }
  }
});

t.test('--timeout is the wait for a locked SQLite file', async (t) => {
  const file = path.join(t.testdir(), 'marks.sqlite');
  const holder = new DatabaseSync(file);
  t.teardown(() => holder.close());
  holder.exec('BEGIN EXCLUSIVE');
  const lift = ['lift', 'jobs/7', '--marks', file];
  for (const words of [...COMMANDS.map((each) => [...each, '--sqlite', file]), lift]) {
    matchExactly(t, await runGuard([...words, '--timeout', '30ms']), { status: 69, err: /locked/ });
  }
});

t.test('each SQLite statement may wait for the time that is left', async (t) => {
  const time = useVirtualTime(t);
  const database = new DatabaseSync(':memory:');
  const opened = openSqlite(database, ':memory:', new Deadline(2_000));
  t.teardown(() => opened.close());
  time.advance(1_500);
  await opened.guard.raise('jobs/7', 42);
  matchExactly(t, database.prepare('PRAGMA busy_timeout').get(), { timeout: 500 });
});
