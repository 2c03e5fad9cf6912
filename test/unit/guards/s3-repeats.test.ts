/** A gateway sends the PUT of a head twice, so that the guard is told of a failed condition. */
import t from 'tap';
import { ObjectGuard } from '../../../src/guards/object-store/object-guard.js';
import { writer } from '../../guards/fences.js';
import { KEY, MemoryStore } from './memory-store.js';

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
