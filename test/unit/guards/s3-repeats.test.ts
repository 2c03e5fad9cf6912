/** A gateway sends the PUT of a head twice, so that the guard is told of a failed condition. */
import t from 'tap';
import { ObjectGuard } from '../../../src/guards/object-store/object-guard.js';
import { writer } from '../../guards/fences.js';
import { releasedGuards } from '../../guards/released-guards.js';
import { KEY, MemoryStore } from './memory-store.js';
import { type MockRequest, MockS3 } from './mock-s3.js';

/** Runs `call` under token 5. Between its two PUTs, another guard writes with these tokens. */
async function repeat(call: 'write' | 'remove', tokens: readonly number[]) {
  const store = new MemoryStore();
  const [guard, other] = [new ObjectGuard(store, KEY), new ObjectGuard(store, KEY)];
  await guard.write(writer(5), Buffer.from('first'));
  const put = store.put.bind(store);
  store.put = async (key, body, options) => {
    if (key !== KEY) return put(key, body, options);
    store.put = put;
    await put(key, body, options);
    for (const token of tokens) await other.write(writer(token), Buffer.from('between'));
    return put(key, body, options);
  };
  const outcome = await guard[call](writer(5), Buffer.from('repeated')).then(
    () => 'applied',
    (error) => error.outcome,
  );
  return [outcome, String((await guard.peek())?.body)];
}

for (const call of ['write', 'remove'] as const) {
  t.test(`a repeated ${call} leaves a later write alone, and is never denied`, async (t) => {
    for (const token of [5, 6]) {
      t.strictSame(await repeat(call, [token]), ['applied', 'between']);
      t.strictSame(await repeat(call, Array(40).fill(token)), ['unknown', 'between']);
    }
  });
}

t.test(
  'an empty object that the last release has written and emptied is not mistaken',
  async (t) => {
    const store = new MemoryStore();
    const old = new (await releasedGuards()).ObjectGuard(store, KEY);
    await old.remove(writer(5));
    const put = store.put.bind(store);
    store.put = async (key, body, options) => {
      if (key !== KEY) return put(key, body, options);
      store.put = put;
      await put(key, body, options);
      await old.remove(writer(5));
      return put(key, body, options);
    };
    const guard = new ObjectGuard(store, KEY);
    await t.rejects(guard.write(writer(5), Buffer.from('repeated')), { code: 'UNKNOWN_OUTCOME' });
    t.equal(await guard.peek(), null);
  },
);

t.test('a repeat that the store forbids does not cost the first its data', async (t) => {
  const mock = await MockS3.start(t);
  const guard = new ObjectGuard(mock.store(), KEY);
  const isHead = ({ method, path }: MockRequest) => method === 'PUT' && path.endsWith(KEY);
  mock.failOnce(isHead, { status: 403, code: 'AccessDenied', isApplied: true });
  await guard.write(writer(5), Buffer.from('repeated'));
  t.equal(Buffer.from((await guard.peek())?.body ?? []).toString(), 'repeated');
});
