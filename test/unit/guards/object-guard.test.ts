/**
 * The object guard over a store in memory whose answers the test decides: what real servers do
 * only now and then.
 */
import t from 'tap';
import { decodeHead, encodeHead, type Head } from '../../../src/guards/object-store/head.js';
import { ObjectGuard } from '../../../src/guards/object-store/object-guard.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { KEY, MemoryStore } from './memory-store.js';

function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

async function textOf(guard: ObjectGuard): Promise<string> {
  const found = await guard.peek();
  return found === null ? '' : new TextDecoder().decode(found.body);
}

t.test('two writes of the same bytes have different heads', async (t) => {
  const store = new MemoryStore();
  const guard = new ObjectGuard(store, KEY);
  await guard.write({ lock: 'l', token: 40 }, bytes('same'));
  const known = (await store.get(KEY))?.etag ?? '';
  await guard.write({ lock: 'l', token: 42 }, bytes('same'));
  // What a writer with token 41 sends that had looked before: its condition is on the old tag.
  const head = { lock: 'l', token: 41, nonce: 'late', data: 'elsewhere', contentType: '' };
  const isDone = await store.put(KEY, encodeHead(head), { condition: known });
  t.equal(isDone, false, 'the tag of the content is another one');
  t.equal(await textOf(guard), 'same');
});

t.test('a lost reply is resolved by reading the object', async (t) => {
  const store = new MemoryStore();
  const guard = new ObjectGuard(store, KEY);
  store.onHead = () => 'mute';
  await guard.write({ lock: 'l', token: 1 }, bytes('one'));
  t.equal(await textOf(guard), 'one');
  t.equal(guard.tally.accepted, 1, 'counted once');
  const fates: ('lose' | 'answer')[] = ['lose', 'lose', 'answer'];
  store.onHead = () => fates.shift() ?? 'answer';
  await guard.write({ lock: 'l', token: 2 }, bytes('two'));
  t.equal(await textOf(guard), 'two');
  t.equal(store.objects.size, 2, 'head and data; what was replaced is gone');
});

t.test('a store that never answers is an unknown outcome', async (t) => {
  const store = new MemoryStore();
  const guard = new ObjectGuard(store, KEY);
  await guard.write({ lock: 'l', token: 1 }, bytes('one'));
  store.onHead = () => {
    store.onLook = () => {
      throw new Error('the store is down');
    };
    return 'lose';
  };
  const wanted = { code: 'UNKNOWN_OUTCOME', outcome: 'unknown' };
  await t.rejects(guard.write({ lock: 'l', token: 2 }, bytes('two')), wanted);
  t.equal(guard.tally.unknown, 1);
});

t.test('a write that is overtaken after a lost reply is not reported as undone', async (t) => {
  const store = new MemoryStore();
  const guard = new ObjectGuard(store, KEY);
  const newer = new ObjectGuard(store, KEY);
  store.onHead = () => 'mute';
  let looks = 0;
  store.onLook = () => {
    looks += 1;
    if (looks !== 2) return;
    const head = { lock: 'l', token: 9, nonce: 'newer', data: null, contentType: '' };
    store.objects.set(KEY, encodeHead(head));
  };
  const wanted = { code: 'STALE_TOKEN', seen: 9, offered: 1, outcome: 'unknown' };
  await t.rejects(guard.write({ lock: 'l', token: 1 }, bytes('one')), wanted);
  t.equal((await newer.mark('l')).token, 9);
});

/** At the second look a head has come over the write whose answer was lost. */
function overtake(store: MemoryStore, change: (head: Head) => Head): void {
  store.onHead = () => {
    store.onHead = () => 'answer';
    return 'mute';
  };
  let looks = 0;
  store.onLook = () => {
    looks += 1;
    if (looks !== 2) return;
    const head = decodeHead(store.objects.get(KEY) as Uint8Array) as Head;
    store.objects.set(KEY, encodeHead(change(head)));
  };
}

t.test('data kept by a claim or a barrier survive their writer’s recheck', async (t) => {
  for (const token of [41, 42]) {
    const store = new MemoryStore();
    const guard = new ObjectGuard(store, KEY);
    await guard.write({ lock: 'l', token: 1 }, bytes('seed'));
    overtake(store, (head) => ({ ...head, token, nonce: 'kept' }));
    await guard.write({ lock: 'l', token: 41 }, bytes('by A'));
    t.equal(await textOf(guard), 'by A', `a head with token ${token} names them`);
    t.equal((await guard.mark('l')).token, token);
    t.equal(store.objects.size, 2, 'head and data; the seed is gone');
  }
});

t.test('data deleted by a write of the same token are not referenced again', async (t) => {
  const store = new MemoryStore();
  const guard = new ObjectGuard(store, KEY);
  overtake(store, (head) => {
    store.objects.delete(head.data ?? '');
    store.objects.set('other', bytes('by the other'));
    return { ...head, nonce: 'other', data: 'other' };
  });
  const writing = guard.write({ lock: 'l', token: 41 }, bytes('by A'));
  await t.rejects(writing, { code: 'UNKNOWN_OUTCOME', outcome: 'unknown' });
  t.equal(await textOf(guard), 'by the other');
  t.equal(guard.tally.unknown, 1);
});

t.test('a refused write leaves nothing behind', async (t) => {
  const store = new MemoryStore();
  const guard = new ObjectGuard(store, KEY);
  await guard.write({ lock: 'l', token: 5 }, bytes('five'));
  const before = [...store.objects.keys()];
  await t.rejects(guard.write({ lock: 'l', token: 4 }, bytes('four')), { code: 'STALE_TOKEN' });
  t.same([...store.objects.keys()], before);
});

t.test('a removed object keeps its mark', async (t) => {
  const store = new MemoryStore();
  const guard = new ObjectGuard(store, KEY);
  await guard.write({ lock: 'l', token: 5 }, bytes('five'));
  await guard.remove({ lock: 'l', token: 6 });
  t.equal(await guard.peek(), null);
  await t.rejects(guard.write({ lock: 'l', token: 5 }, bytes('back')), { code: 'STALE_TOKEN' });
  t.same([...store.objects.keys()], [KEY], 'the data are gone, the head is not');
});

t.test('a claim keeps the object and shuts older tokens out', async (t) => {
  const store = new MemoryStore();
  const guard = new ObjectGuard(store, KEY);
  t.equal(await guard.claim({ lock: 'l', token: 1 }), null, 'nothing is there yet');
  await guard.write({ lock: 'l', token: 2 }, bytes('kept'), 'text/plain');
  const found = await guard.claim({ lock: 'l', token: 7 });
  matchExactly(t, found, { contentType: 'text/plain', token: 7 });
  t.equal(await textOf(guard), 'kept');
  await t.rejects(guard.write({ lock: 'l', token: 6 }, bytes('no')), { code: 'STALE_TOKEN' });
});

t.test('an object that is not a head is left alone', async (t) => {
  const store = new MemoryStore();
  const guard = new ObjectGuard(store, KEY);
  for (const text of [
    'plain',
    '{}',
    '[]',
    'null',
    '{"holdfast":2,"lock":"l","token":1}',
    '\u0000',
  ]) {
    store.objects.set(KEY, bytes(text));
    const writing = guard.write({ lock: 'l', token: 1 }, bytes('x'));
    await t.rejects(writing, { code: 'CONFLICT', outcome: 'none' }, text);
    t.same(store.objects.get(KEY), bytes(text));
  }
  const head = { lock: 'é', token: 3, nonce: 'n', data: null, contentType: 'a/b' };
  t.same(decodeHead(encodeHead(head)), head);
});

t.test('no head refers to data that the store refused', async (t) => {
  const store = new MemoryStore();
  const guard = new ObjectGuard(store, KEY);
  await guard.write({ lock: 'l', token: 1 }, bytes('one'));
  const put = store.put.bind(store);
  store.put = async (key, body, options) => key === KEY && put(key, body, options);
  const wanted = { code: 'UNKNOWN_OUTCOME', outcome: 'none' };
  await t.rejects(guard.write({ lock: 'l', token: 2 }, bytes('two')), wanted);
  t.equal(await textOf(guard), 'one');
});
