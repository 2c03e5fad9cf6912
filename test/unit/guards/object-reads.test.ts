/** Guarded reads of an object, and what the guard does once its head or its data is gone. */
import t from 'tap';
import { ObjectGuard } from '../../../src/guards/object-store/object-guard.js';
import { reader, staleBelow, writer } from '../../guards/fences.js';
import { KEY, MemoryStore } from './memory-store.js';

const BODY = Buffer.from('body');
const LOST_MARK = { code: 'CONFLICT', outcome: 'none', message: /has lost the mark/ };

function start() {
  const store = new MemoryStore();
  return { store, guard: new ObjectGuard(store, KEY), other: new ObjectGuard(store, KEY) };
}

t.test('a read with a fence shuts out older writers, and a peek does not', async (t) => {
  for (const fence of [writer(2), reader(2)]) {
    const { guard, other } = start();
    await other.write(writer(1), BODY);
    t.strictSame((await guard.peek())?.body, BODY);
    await other.write(writer(1), BODY);
    t.strictSame((await guard.read(fence))?.body, BODY);
    await t.rejects(other.write(writer(1), BODY), staleBelow(2));
    await other.write(writer(3), BODY);
    await t.rejects(guard.read(fence), staleBelow(3));
  }
});

t.test('a read without a fence names both calls', async (t) => {
  const reading = start().guard.read(undefined as never);
  await t.rejects(reading, { code: 'BAD_REQUEST', message: /read\(fenceOf\(lease\)\).*peek\(\)/ });
});

t.test('a holder is refused once its head is deleted or restored', async (t) => {
  for (const loss of ['deleted', 'restored']) {
    const { store, guard, other } = start();
    await other.write(writer(1), BODY);
    const earlier = store.objects.get(KEY)!;
    await guard.read(writer(2));
    if (loss === 'deleted') store.objects.delete(KEY);
    else store.objects.set(KEY, earlier);
    await new ObjectGuard(store, KEY).write(writer(1), Buffer.from('by the former holder'));
    const before = new Map(store.objects);
    await t.rejects(guard.write(writer(2), BODY), LOST_MARK, loss);
    await t.rejects(guard.read(writer(2)), LOST_MARK, loss);
    await t.rejects(guard.remove(writer(2)), LOST_MARK, loss);
    t.strictSame(store.objects, before, 'nothing was stored');
    t.equal(`${(await guard.read(writer(3)))?.body}`, 'by the former holder', 'a new lease passes');
  }
});

t.test('a reader that upgrades is refused once its shared mark is lost', async (t) => {
  const { store, guard } = start();
  await guard.read(reader(2));
  store.objects.delete(KEY);
  await t.rejects(guard.read(reader(2)), LOST_MARK);
  await t.rejects(guard.write(writer(3), BODY), LOST_MARK);
});

t.test('a head that is lost during a call is noticed', async (t) => {
  const { store, guard } = start();
  await guard.write(writer(1), BODY);
  let looks = 0;
  store.onLook = () => void (++looks === 2 && store.objects.delete(KEY));
  await t.rejects(guard.read(writer(2)), LOST_MARK, 'a read does not report an empty object');
  await guard.write(writer(3), BODY);
  looks = 0;
  store.onHead = () => 'mute';
  await t.rejects(guard.write(writer(3), BODY), { ...LOST_MARK, outcome: 'unknown' });
});

t.test('a call that read the head before a concurrent one finds no lost mark', async (t) => {
  const { store, guard } = start();
  const get = store.get.bind(store);
  store.get = async (key) => {
    store.get = get;
    const stored = await get(key);
    await guard.write(writer(1), BODY);
    return stored;
  };
  t.strictSame((await guard.read(writer(1)))?.body, BODY);
});

t.test('deleted data is reported at once, and a holder can replace or remove it', async (t) => {
  const gone = { code: 'CONFLICT', outcome: 'none', message: /is gone.*write\(\).*remove\(\)/ };
  for (const body of [BODY, undefined]) {
    const { store, guard } = start();
    await guard.write(writer(1), BODY);
    for (const key of store.objects.keys()) if (key !== KEY) store.objects.delete(key);
    await t.rejects(guard.read(writer(2)), gone);
    let looks = 0;
    store.onLook = () => void looks++;
    await t.rejects(guard.peek(), gone);
    t.equal(looks, 2);
    await (body === undefined ? guard.remove(writer(2)) : guard.write(writer(2), body));
    t.strictSame((await guard.read(writer(2)))?.body, body);
  }
});

t.test('data that a writer replaces during a read is not reported as deleted', async (t) => {
  const { store, guard, other } = start();
  await other.write(writer(1), BODY);
  const get = store.get.bind(store);
  let races = 0;
  store.get = async (key) => {
    if (key !== KEY && races < 3) await other.write(writer(1), Buffer.from(`${++races}`));
    return get(key);
  };
  t.equal(`${(await guard.peek())?.body}`, '3');
});
