/** What the S3 store sends, byte by byte, to a small server that decides conditions as S3 does. */
import t, { type Test } from 'tap';
import { ObjectGuard } from '../../../src/guards/object-store/object-guard.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { MockS3 } from './mock-s3.js';

const KEY = 'reports/today';

async function start(t: Test, options: { bare: boolean; quotesEtags?: boolean }) {
  const bucket = await MockS3.start(t);
  bucket.comparesBareTags = options.bare;
  const quotes = options.quotesEtags === undefined ? {} : { quotesEtags: options.quotesEtags };
  const store = bucket.store(quotes);
  const heads = () =>
    bucket.requests
      .filter(({ method, path }) => method === 'PUT' && path === `/guarded/${KEY}`)
      .map(({ path, headers, status }) => {
        return { path, match: headers['if-match'], noneMatch: headers['if-none-match'], status };
      });
  return { bucket, store, heads, guard: new ObjectGuard(store, KEY) };
}

function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

t.test('by default a condition has the quoted ETag, and the write succeeds', async (t) => {
  const { bucket, store, heads, guard } = await start(t, { bare: false });
  await guard.write({ lock: 'l', token: 41 }, bytes('by A'));
  const first = bucket.tagOf(`/guarded/${KEY}`);
  await guard.write({ lock: 'l', token: 42 }, bytes('by B'));
  t.same(heads(), [
    { path: `/guarded/${KEY}`, match: undefined, noneMatch: '*', status: 200 },
    { path: `/guarded/${KEY}`, match: first, noneMatch: undefined, status: 200 },
  ]);
  t.match(first, /^"[0-9a-f]{32}"$/);
  t.equal(new TextDecoder().decode((await guard.peek())?.body), 'by B');
  const late = guard.write({ lock: 'l', token: 41 }, bytes('by A'));
  await t.rejects(late, { code: 'STALE_TOKEN', seen: 42 });
  t.equal(await store.put(KEY, bytes('x'), { condition: first }), false, 'an older tag');
  t.equal(heads().at(-1)?.match, first);
});

t.test('with quotesEtags: false a condition has the unquoted ETag', async (t) => {
  const { bucket, heads, guard } = await start(t, { bare: true, quotesEtags: false });
  await guard.write({ lock: 'l', token: 41 }, bytes('by A'));
  const first = bucket.tagOf(`/guarded/${KEY}`) ?? '';
  await guard.write({ lock: 'l', token: 42 }, bytes('by B'));
  matchExactly(t, heads().at(-1), { match: first.replaceAll('"', ''), status: 200 });
  t.equal(new TextDecoder().decode((await guard.peek())?.body), 'by B');
});

t.test('a condition with the wrong ETag form replaces nothing', async (t) => {
  const { guard } = await start(t, { bare: true });
  await guard.write({ lock: 'l', token: 41 }, bytes('by A'));
  const writing = guard.write({ lock: 'l', token: 42 }, bytes('by B'));
  await t.rejects(writing, {
    code: 'UNKNOWN_OUTCOME',
    outcome: 'none',
    message: /other writers came first each time.*quotesEtags/,
  });
  t.equal(new TextDecoder().decode((await guard.peek())?.body), 'by A');
});
