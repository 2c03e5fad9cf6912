/** withLock refuses work that would run only after the release. */
import { Readable, Writable } from 'node:stream';
import t from 'tap';
import { advanced, connected, rejected } from '../fixture.js';

let ran = 0;
function* numbers() {
  yield ++ran;
}
async function* rows() {
  yield ++ran;
}

const LAZY: Record<string, () => unknown> = {
  'a generator function': numbers,
  'an async generator function': rows,
  'a bound generator function': rows.bind(null),
  'a function that returns a generator': () => numbers(),
  'an async function that returns one': async () => rows(),
  'a cursor': () => ({ [Symbol.asyncIterator]: rows }),
  'a stream': () => Readable.from(rows()),
  'an observable': () => Object.create({ '@@observable': rows, subscribe: rows }),
  ...('Iterator' in globalThis && {
    'an iterator helper': () => (numbers() as never as []).map(String),
  }),
};

t.test('lazy work is refused, and its lock is released', async (t) => {
  const { clock, client } = await connected();
  for (const [kind, work] of Object.entries(LAZY)) {
    for (const call of [() => client.withLock('x', work), () => client.withLocks(['x'], work)]) {
      const { details, message } = await advanced(clock, rejected(call(), 'BAD_REQUEST'));
      t.equal(details.field, 'work', kind);
      t.match(message, /would run after the release/);
    }
  }
  t.equal(ran, 0);
  t.ok(await advanced(clock, client.tryAcquire('x')));
});

t.test('finished results pass, and so does a wrapped stream', async (t) => {
  const { clock, client } = await connected();
  const anything = new Proxy({}, { get: (_, key) => (key === 'then' ? undefined : rows) });
  const map = new Map([[1, 2]]);
  for (const value of [null, 'text', [1], map, map.keys(), new Writable(), anything, [rows()]]) {
    t.ok(
      (await advanced(
        clock,
        client.withLock('x', () => value),
      )) === value,
    );
  }
});
