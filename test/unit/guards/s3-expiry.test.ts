/** The S3 guard against a mock whose lifecycle rules expire some of its keys. */
import t, { type Test } from 'tap';
import { ObjectGuard } from '../../../src/guards/object-store/object-guard.js';
import { LOCK, reader, writer } from '../../guards/fences.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { MockS3 } from './mock-s3.js';

const KEY = 'reports/today';
const BODY = Buffer.from('body');
const EXPIRES = {
  'x-amz-expiration': 'expiry-date="Fri, 01 Jan 2100 00:00:00 GMT", rule-id="old"',
};
const SAID = /rule "old" expires .* reports\/today.*only NoncurrentVersionExpiration/;
const REFUSED = { code: 'BAD_REQUEST', outcome: 'none', message: SAID };
const COVERED = { 'all keys': /./, 'the head': /today$/, 'the data': /today\.\d/ };

async function start(t: Test, probe = true) {
  const mock = await MockS3.start(t);
  const expire = (keys: RegExp): void => {
    mock.headersOf = ({ path }) => (keys.test(path) ? EXPIRES : {});
  };
  return { mock, expire, guard: new ObjectGuard(mock.store(), KEY, { probe }) };
}

for (const probe of [true, false]) {
  for (const [name, keys] of Object.entries(COVERED)) {
    t.test(`a new rule for ${name} stops fenced calls, with probe: ${probe}`, async (t) => {
      const { mock, expire, guard } = await start(t, probe);
      await guard.write(writer(1), BODY);
      t.strictSame(await guard.weaknesses(), []);
      expire(keys);
      const before = new Map(mock.objects);
      await t.rejects(guard.write(writer(2), Buffer.from('new')), REFUSED);
      matchExactly(t, await guard.weaknesses(), [SAID]);
      t.strictSame(mock.objects, before, 'nothing was stored');
      await t.rejects(guard.read(writer(2)), REFUSED);
      await t.rejects(guard.read(reader(3)), REFUSED);
      t.strictSame(Buffer.from((await guard.peek())!.body), BODY, 'the data can be rescued');
      t.equal((await guard.raise(LOCK, 9)).token, 9);
      t.equal((await guard.mark(LOCK)).token, 9);
      expire(/^$/);
      await t.resolves(guard.write(writer(9), BODY), 'the refusal ends with the rule');
    });
  }

  t.test(`a rule is found before the object exists, with probe: ${probe}`, async (t) => {
    const { mock, expire, guard } = await start(t, probe);
    expire(COVERED['all keys']);
    matchExactly(t, await guard.weaknesses(), [SAID]);
    await t.rejects(guard.write(writer(1), BODY), REFUSED);
    t.equal(mock.objects.size, 0);
    await t.rejects(guard.read(writer(1)), REFUSED);
    await t.rejects(guard.remove(writer(1)), REFUSED);
  });
}

t.test(
  'a first write under a rule for the head alone fails, and says it was applied',
  async (t) => {
    const { expire, guard } = await start(t);
    expire(COVERED['the head']);
    await t.rejects(guard.write(writer(1), BODY), { ...REFUSED, outcome: 'applied' });
    t.strictSame(Buffer.from((await guard.peek())!.body), BODY);
  },
);

t.test('a rule for probes or for another object, and a directory bucket, pass', async (t) => {
  const { mock, expire, guard } = await start(t);
  const store = mock.store();
  expire(/\.probe-|other/);
  await t.rejects(new ObjectGuard(store, 'other').write(writer(1), BODY), { code: 'BAD_REQUEST' });
  await t.resolves(new ObjectGuard(store, KEY).write(writer(1), BODY));
  t.strictSame(await guard.weaknesses(), []);
  mock.headersOf = () => ({ 'x-amz-expiration': 'NotImplemented' });
  await t.resolves(guard.write(writer(2), BODY));
});

t.test('data is kept if a rule appears while its head may still arrive', async (t) => {
  const { mock, expire, guard } = await start(t);
  await guard.write(writer(1), BODY);
  mock.faultOf = ({ method, path }) => {
    if (method !== 'PUT' || !path.endsWith('today')) return undefined;
    expire(COVERED['all keys']);
    return 'reset';
  };
  await t.rejects(guard.write(writer(2), BODY), { ...REFUSED, outcome: 'unknown' });
  t.equal(mock.objects.size, 3);
});
