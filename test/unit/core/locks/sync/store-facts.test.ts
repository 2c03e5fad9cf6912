/** What a fact from another shard does to the records of this one. */
import t from 'tap';
import { RECORD_BYTES_MAX } from '../../../../../src/core/locks/access/records.js';
import { ENCRYPTION } from '../../../../../src/core/locks/sync/facts.js';
import { NAME_BYTES_MAX } from '../../../../../src/limits.js';
import { EventKind, LeaseEnd } from '../../../../../src/schema/events.js';
import { BareShard } from './bare-shard.js';
import { TOKEN, TOKEN_ID } from './changes.js';

t.test('a merge fills a record only up to its greatest size', async (t) => {
  const shard = new BareShard().store({ 'principal/ann': true, 'role/app': true });
  for (const [record, prefix, nameBytes] of [
    ['principal/ann', 'member/ann/', 64],
    ['role/app', 'rule/app/lock/', NAME_BYTES_MAX],
  ] as const) {
    const names = Array.from({ length: RECORD_BYTES_MAX / nameBytes }, (_, at) => `${at}`);
    shard.store(
      Object.fromEntries(names.map((name) => [prefix + name.padEnd(nameBytes, 'x'), true])),
    );
    const freeBytes = RECORD_BYTES_MAX - shard.access.texts[record]!.length;
    t.ok(freeBytes >= 0 && freeBytes < 2 * nameBytes, `${record} has ${freeBytes} bytes left`);
  }
});

t.test('storing a fact that is in effect changes nothing', async (t) => {
  const facts = {
    'role/app': true,
    'role/absent': null,
    [`token/${TOKEN_ID}`]: TOKEN,
    'policy/a': { ttlMsMax: 5_000 },
    'disabled/name/x': true,
    'disabled/name/absent': null,
  };
  const ann = { 'principal/ann': true, 'member/ann/app': true, 'member/ann/absent': true };
  const shard = new BareShard().store({ ...ann, ...facts });
  const before = [{ ...shard.access.texts }, shard.state.revision];
  shard.store(facts);
  t.strictSame([shard.access.texts, shard.state.revision], before);
});

t.test('a policy with other limits replaces the stored one', async (t) => {
  const shard = new BareShard().store({ 'policy/a': { ttlMsMax: 5_000 } });
  shard.store({ 'policy/a': { ttlMsMax: 9_000 } });
  t.strictSame(shard.fact('policy/a'), { ttlMsMax: 9_000 });
});

t.test('another shard can require encryption, and make it optional again', async (t) => {
  const shard = new BareShard();
  for (const value of ['required', 'optional']) {
    t.equal(shard.store({ [ENCRYPTION]: value }).fact(ENCRYPTION), value);
  }
});

t.test('a lower bound on ended leases takes effect at once', async (t) => {
  const shard = new BareShard();
  for (const id of [1, 2, 3]) shard.state.ended.add(id, 0, 0, 0, 1, LeaseEnd.Released, id);
  shard.store({ 'setting/endedLeasesMax': [2] });
  t.equal(shard.state.ended.count, 2);
});

t.test('enabling a name has its own event, and frees the memory of the name', async (t) => {
  const shard = new BareShard();
  const { events, store } = shard.state;
  shard.store({ 'disabled/name/x': true }).store({ 'disabled/name/x': null });
  t.strictSame([events.at(0).kind, events.at(1).kind], [EventKind.Disabled, EventKind.Enabled]);
  shard.nextEntry();
  t.equal(store.bytesUsed, 0);
});
