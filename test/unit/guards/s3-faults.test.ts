/** The S3 guard against a mock that ignores conditions, throttles, refuses and hangs. */
import { createHash } from 'node:crypto';
import t, { type Test } from 'tap';
import { encodeHead } from '../../../src/guards/object-store/head.js';
import { ObjectGuard } from '../../../src/guards/object-store/object-guard.js';
import { S3Store } from '../../../src/guards/object-store/s3-store.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { useVirtualTime } from '../virtual-time.js';
import { type Fault, type MockRequest, MockS3 } from './mock-s3.js';

const KEY = 'reports/today';
const HEAD = `/guarded/${KEY}`;
const FENCE = { lock: 'l', token: 41 };
const BODY = Buffer.from('by A');
const DENIED = { status: 403, code: 'AccessDenied' };

const STEPS = {
  'head GET': ({ method, path }: MockRequest) => method === 'GET' && path === HEAD,
  'probe PUT': ({ method, path }: MockRequest) => method === 'PUT' && path.includes('.probe-'),
  'data PUT': ({ method, path }: MockRequest) => method === 'PUT' && path.includes('.000'),
  'head PUT': ({ method, path }: MockRequest) => method === 'PUT' && path === HEAD,
};

async function start(t: Test) {
  const mock = await MockS3.start(t);
  return { mock, guard: new ObjectGuard(mock.store(), KEY) };
}

async function textOf(guard: ObjectGuard): Promise<string> {
  return new TextDecoder().decode((await guard.peek())?.body);
}

t.test('nothing is written to a store that ignores a condition', async (t) => {
  for (const header of ['If-Match', 'If-None-Match']) {
    const { mock, guard } = await start(t);
    mock.ignored = [header.toLowerCase()];
    const message = new RegExp(`ignores ${header} `);
    const refusal = { code: 'BAD_REQUEST', outcome: 'none', message };
    await t.rejects(guard.write(FENCE, BODY), refusal);
    await t.rejects(guard.read(FENCE), refusal);
    await t.rejects(guard.remove(FENCE), refusal);
    await t.rejects(guard.raise('l', 42), refusal);
    t.equal(mock.objects.size, 0);
    matchExactly(t, await guard.weaknesses(), [message]);
  }
});

t.test('a store that answers 412 and writes anyway fails the probe', async (t) => {
  const { mock, guard } = await start(t);
  mock.faultOf = ({ path, headers, body }) => {
    const match = headers['if-match'];
    if (match === undefined || match === mock.tagOf(path)) return undefined;
    mock.objects.set(path, body);
    return { status: 412, code: 'PreconditionFailed' };
  };
  await t.rejects(guard.write(FENCE, BODY), { message: /does not return the last write/ });
});

t.test('a store is probed once for all its guards, unless the probe is turned off', async (t) => {
  const mock = await MockS3.start(t);
  await new ObjectGuard(mock.store(), KEY, { probe: false }).write(FENCE, BODY);
  t.equal(mock.requests.length, 3);
  const store = mock.store();
  await Promise.all(['a', 'b'].map((key) => new ObjectGuard(store, key).write(FENCE, BODY)));
  t.equal(mock.requests.filter(({ path }) => path.includes('.probe-')).length, 7);
  t.equal(mock.objects.size, 6, 'three heads and their data');
});

t.test('one transient failure at any step does not fail the write', async (t) => {
  const faults: Fault[] = [
    { status: 503, code: 'SlowDown' },
    { status: 500, code: 'InternalError', isApplied: true },
    { status: 400, code: 'RequestTimeout' },
    'reset',
  ];
  for (const [step, matches] of Object.entries(STEPS)) {
    for (const fault of faults) {
      const { mock, guard } = await start(t);
      mock.failOnce(matches, fault);
      await guard.write(FENCE, BODY);
      const found = [await textOf(guard), mock.objects.size];
      t.strictSame(found, ['by A', 2], `${step}: ${JSON.stringify(fault)}`);
    }
  }
  const { mock, guard } = await start(t);
  mock.failOnce(STEPS['data PUT'], { status: 409, code: 'ConditionalRequestConflict' });
  await guard.write(FENCE, BODY);
  mock.failOnce(STEPS['head PUT'], { status: 500, code: 'InternalError', isApplied: true });
  t.equal((await guard.raise('l', 42)).token, 42, 'nor a barrier');
});

t.test('a refusal is not repeated, changes nothing, and names the permission', async (t) => {
  for (const [step, matches] of Object.entries(STEPS)) {
    const { mock, guard } = await start(t);
    mock.faultOf = (request) => (matches(request) ? DENIED : undefined);
    const message = step === 'head GET' ? /s3:ListBucket/ : /s3:PutObject/;
    const refusal = { code: 'FORBIDDEN', outcome: 'none', retryable: false, message };
    await t.rejects(guard.write(FENCE, BODY), refusal, step);
    t.equal(mock.requests.filter(matches).length, 1, step);
    t.strictSame([mock.objects.size, guard.tally.unknown], [0, 0], step);
    mock.faultOf = () => undefined;
    await t.resolves(guard.write(FENCE, BODY), `${step}: the refusal is not remembered`);
  }
});

t.test('a refusal after a lost attempt is unknown, and keeps the data', async (t) => {
  const { mock, guard } = await start(t);
  const faults: Fault[] = ['reset', DENIED];
  mock.faultOf = (request) => (STEPS['head PUT'](request) ? faults.shift() : undefined);
  await t.rejects(guard.write(FENCE, BODY), { code: 'UNKNOWN_OUTCOME', outcome: 'unknown' });
  t.equal(mock.objects.size, 1, 'the lost head may still arrive');
});

t.test('a store that keeps throttling gives an error with a code and an outcome', async (t) => {
  const { mock, guard } = await start(t);
  mock.faultOf = () => ({ status: 503, code: 'SlowDown' });
  const error = { status: 503, code: 'OVERLOADED', storeCode: 'SlowDown', outcome: 'none' };
  await t.rejects(guard.write(FENCE, BODY), { ...error, retryable: true });
  t.equal(mock.requests.length, 6);
});

t.test('a write whose probe or data is throttled for good is OVERLOADED', async (t) => {
  const steps = ['probe PUT', 'data PUT'] as const;
  const checks = steps.map(async (step) => {
    const { mock, guard } = await start(t);
    const slowDown = { status: 503, code: 'SlowDown' };
    mock.faultOf = (request) => (STEPS[step](request) ? slowDown : undefined);
    const error = { code: 'OVERLOADED', outcome: 'none', retryable: true };
    await t.rejects(guard.write(FENCE, BODY), error, step);
    t.equal(mock.objects.size, 0);
  });
  await Promise.all(checks);
});

t.test('a redirect is not followed, and names the region', async (t) => {
  const { mock, guard } = await start(t);
  const headers = { location: `${mock.endpoint}/other`, 'x-amz-bucket-region': 'eu-west-1' };
  mock.faultOf = () => ({ status: 301, code: 'PermanentRedirect', headers });
  await t.rejects(guard.peek(), { status: 301, retryable: false, message: /eu-west-1/ });
  t.equal(mock.requests.length, 1);
});

t.test('the timeout ends a request, and the wait for credentials', async (t) => {
  const mock = await MockS3.start(t);
  const time = useVirtualTime(t);
  mock.faultOf = () => 'hang';
  const place = { endpoint: mock.endpoint, bucket: 'guarded', requestMsMax: 700 };
  const waiting = new S3Store({ ...place, credentials: () => new Promise(() => undefined) });
  const store = mock.store(place);
  const timedOut = (outcome: string) => ({ outcome, message: /timed out after 700 ms/ });
  const ends = [
    t.rejects(store.get(KEY), timedOut('none')),
    t.rejects(store.put(KEY, BODY, { condition: null }), timedOut('unknown')),
    t.rejects(waiting.put(KEY, BODY, { condition: null }), timedOut('none')),
  ];
  await waitFor('both requests to arrive', () => mock.requests.length === 2);
  time.advance(700);
  await Promise.all(ends);
});

t.test('keys that would not reach S3 as they are are refused before any request', async (t) => {
  const mock = await MockS3.start(t);
  const store = mock.store();
  const refusal = { code: 'BAD_REQUEST' };
  for (const key of ['a/../../other/k', '..', '.', './a', 'a/.', '', '\ud800', 'é'.repeat(513)]) {
    t.throws(() => new ObjectGuard(store, key), refusal, key.slice(0, 20));
    await t.rejects(store.get(key), refusal);
    await t.rejects(store.put(key, BODY, { condition: null }), refusal);
    await t.rejects(store.delete(key), refusal);
  }
  t.throws(() => new ObjectGuard(store, 'k'.repeat(983)), {
    message: /983 bytes, wanted 1 to 982/,
  });
  t.throws(() => mock.store({ bucket: '..' }), refusal);
  t.equal(mock.requests.length, 0);
  for (const key of ['k'.repeat(982), 'a/..b/...', '%2e%2e/a\\..\\b', '/a//b']) {
    await new ObjectGuard(store, key).write(FENCE, BODY);
    t.equal(decodeURIComponent(mock.requests.at(-1)?.path ?? ''), `/guarded/${key}`);
  }
});

t.test('an object that was stored through a dot segment opens under its real key', async (t) => {
  const { mock, guard } = await start(t);
  const suffix = `.0000000000000040-${'a'.repeat(24)}`;
  const head = { lock: 'l', token: 40, nonce: 'n', data: `./${KEY}${suffix}`, contentType: '' };
  mock.objects.set(HEAD, Buffer.from(encodeHead(head))).set(HEAD + suffix, Buffer.from('old'));
  t.equal(await textOf(guard), 'old');
  await guard.write(FENCE, BODY);
  t.equal(mock.objects.size, 2, 'the old data are deleted');
});

t.test('every PUT has a checksum and a signed payload', async (t) => {
  const { mock, guard } = await start(t);
  await guard.write(FENCE, BODY);
  for (const { headers, body } of mock.requests.filter(({ method }) => method === 'PUT')) {
    t.equal(headers['content-md5'], createHash('md5').update(body).digest('base64'));
    t.equal(headers['x-amz-content-sha256'], createHash('sha256').update(body).digest('hex'));
  }
});

t.test('the region is that of the endpoint, unless one is given', async (t) => {
  const regions: unknown[] = [];
  // Nothing is sent: fetch is replaced.
  const value = async ({ headers }: Request): Promise<Response> => {
    regions.push(headers.get('authorization')?.split('/')[2]);
    return new Response(null, { status: 404 });
  };
  t.intercept(globalThis, 'fetch', { value });
  const options = { bucket: 'b', accessKeyId: 'id', secretAccessKey: 'secret' };
  const endpoint = 'https://s3.eu-central-1.amazonaws.com';
  await new S3Store({ ...options, endpoint }).get(KEY);
  await new S3Store({ ...options, endpoint, region: 'eu-west-1' }).get(KEY);
  await new S3Store({ ...options, endpoint: 'http://127.0.0.1:1' }).get(KEY);
  t.strictSame(regions, ['eu-central-1', 'eu-west-1', 'us-east-1']);
});

t.test('a credentials function is asked for every request, and again after expiry', async (t) => {
  const mock = await MockS3.start(t);
  let asked = 0;
  const credentials = async () => {
    asked += 1;
    if (asked > 3) throw new Error('the role is gone');
    return { accessKeyId: 'id', secretAccessKey: 'secret', sessionToken: `token ${asked}` };
  };
  const place = { endpoint: mock.endpoint, bucket: 'guarded', requestMsMax: 300_000 };
  const store = new S3Store({ ...place, credentials });
  await store.get(KEY);
  mock.failOnce(STEPS['head PUT'], { status: 400, code: 'ExpiredToken' });
  t.equal(await store.put(KEY, BODY, { condition: null }), true);
  const tokens = mock.requests.map(({ headers }) => headers['x-amz-security-token']);
  t.strictSame(tokens, ['token 1', 'token 2', 'token 3']);
  const failure = { code: 'UNAUTHENTICATED', outcome: 'none', message: /the role is gone/ };
  await t.rejects(store.put(KEY, BODY, { condition: null }), failure);
});

t.test('data are kept when the head cannot be read after a failed condition', async (t) => {
  const { mock, guard } = await start(t);
  mock.faultOf = (request) => {
    if (!STEPS['head PUT'](request)) return undefined;
    mock.failOnce(STEPS['head GET'], DENIED);
    return { status: 412, code: 'PreconditionFailed', isApplied: true };
  };
  await t.rejects(guard.write(FENCE, BODY), { code: 'UNKNOWN_OUTCOME', outcome: 'unknown' });
  t.equal(await textOf(guard), 'by A');
});
