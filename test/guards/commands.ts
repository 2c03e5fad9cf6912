/** Tests of `holdfast guard …`, run in this process against the real servers. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import type { Test } from 'tap';
import { connect } from '../../src/client/index.js';
import { openDatabase } from '../../src/guards/open-guard.js';
import { FlightLog } from '../../src/guards/proxy/flight-log.js';
import { matchExactly } from '../repo/match-exactly.js';
import { refusalOf } from './conformance.js';
import type { Kind, Place, Resource } from './resource.js';
import { openAccess } from './resources/open.js';
import { marksFileOf } from './resources/proxy-resource.js';
import { runGuard as run } from './run-guard.js';
import { S3_ACCESS, S3_SECRET } from './servers/s3-server.js';

/** The option that names a resource. */
function storeWords({ kind, port, directory }: Place, cell: string): string[] {
  const words: Readonly<Record<Kind, string[]>> = {
    postgres: ['--postgres', `postgres://postgres@127.0.0.1:${port}/postgres`],
    redis: ['--redis', `redis://127.0.0.1:${port}`],
    s3: ['--s3', `http://127.0.0.1:${port}/guarded/cells/${cell}`],
    sqlite: ['--sqlite', path.join(directory, 'guarded.sqlite')],
    proxy: ['--sqlite', marksFileOf(directory)],
  };
  return [...words[kind], '--timeout', '60s'];
}

/** Looks at a mark, raises it, looks again; a stale writer is shut out. */
export async function commandCases(t: Test, { place }: Resource): Promise<void> {
  await t.test('guard show and guard raise', async (t) => {
    process.env['AWS_ACCESS_KEY_ID'] = S3_ACCESS;
    process.env['AWS_SECRET_ACCESS_KEY'] = S3_SECRET;
    process.env['HOLDFAST_S3_UNQUOTED_ETAGS'] = '1';
    const store = storeWords(place, 'cli');
    const lock = 'cli/mark';
    t.equal((await run(['migrate', ...store])).status, 0);
    matchExactly(t, await run(['show', lock, ...store]), {
      status: 0,
      out: /no token was seen yet/,
    });
    const raise = ['raise', lock, '--token', '42', ...store];
    const noMark = /no mark was found in (table|key|object) .*--allow-new-mark/;
    matchExactly(t, await run(raise), { status: 69, err: noMark });
    const raised = await run([...raise, '--json', '--allow-new-mark']);
    t.equal(raised.status, 0, raised.err);
    matchExactly(t, JSON.parse(raised.out), { lock, fencing_token: 42, had_mark: false });
    const access = await openAccess(place, 'cli');
    t.ok(await refusalOf(access.write({ lock, token: 41 }, 'late')));
    await access.close();
    matchExactly(t, await run(['show', lock, ...store]), {
      status: 0,
      out: /below 42 are refused/,
    });
    const lower = await run(['raise', lock, '--token', '41', ...store]);
    matchExactly(t, lower, { status: 0, err: /nothing was raised: 41 is below 42/ });
    const bad = await run(['raise', lock, '--token', '0', ...store]);
    t.equal(bad.status, 64, bad.err);
  });
}

/** What needs no store: usage, unreachable stores, the quarantine, the printed migration. */
export async function plainCommandCases(t: Test, directory: string): Promise<void> {
  matchExactly(t, await run(['show', 'x']), { status: 64, err: /name one of/ });
  const two = ['--redis', 'redis://127.0.0.1:1', '--sqlite', 'x'];
  matchExactly(t, await run(['show', 'x', ...two]), { status: 64, err: /name one of/ });
  const typo = path.join(directory, 'no-such.sqlite');
  for (const words of [
    ['--sqlite', typo],
    ['--redis', 'redis://127.0.0.1:1'],
    ['--postgres', 'postgres://127.0.0.1:1/x'],
    ['--s3', 'http://127.0.0.1:1/bucket/key'],
  ]) {
    matchExactly(
      t,
      await run(['show', 'x', ...words]),
      { status: 69, err: /GUARD_FAILED/ },
      String(words),
    );
  }
  t.notOk(existsSync(typo), 'who looks makes no file');
  matchExactly(t, await run(['migrate', '--print']), { status: 0, out: /holdfast\.guard/ });
  const marks = path.join(directory, 'lifted.sqlite');
  const database = await openDatabase(marks);
  const flights = new FlightLog(database);
  flights.start({ lock: 'jobs/7', token: 41 }, 'PUT /value');
  flights.recover();
  const lift = ['lift', 'jobs/7', '--marks', marks];
  matchExactly(t, await run([...lift, '--barrier', '42']), { status: 0, out: /token 41 is over/ });
  matchExactly(t, await run(lift), { status: 0, out: /in no quarantine/ });
  t.equal((await flights.mark('jobs/7')).token, 42);
  database.close();
  t.equal((await run(['lift', 'x'])).status, 64);
  const proxy = ['proxy', '--marks', marks, '--upstream', 'ftp://x'];
  matchExactly(t, await run(proxy), { status: 64, err: /--upstream/ });
}

/** Without --token the cluster is asked. */
export async function barrierCases(
  t: Test,
  { place }: Resource,
  endpoints: readonly string[],
): Promise<void> {
  const lock = `cli/barrier/${place.kind}`;
  const words = ['--endpoints', endpoints.join(','), '--json', ...storeWords(place, 'barrier')];
  t.equal((await run(['raise', lock, ...words])).status, 64, 'nobody has held it');
  const client = await connect({ endpoints });
  const lease = await client.acquire(lock);
  const held = await run(['raise', lock, '--allow-new-mark', ...words]);
  t.equal(JSON.parse(held.out).fencing_token, lease.token, 'the holder passes');
  const { revision } = await lease.release();
  const free = await run(['raise', lock, ...words]);
  t.equal(JSON.parse(free.out).fencing_token, revision, 'the last holder does not');
  const next = await client.acquire(lock);
  t.ok(next.token > revision, 'the next one does');
  await next.release();
  await client.close();
}
