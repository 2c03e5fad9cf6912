/** A second copy of the package, as a bundler makes, knows the first one's objects. */
import { cpSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import * as client from '../../../src/client/index.js';
import * as guards from '../../../src/guards/index.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { compiledFile } from '../../repo/paths.js';
import { advanced, connected } from './fixture.js';

const directory = t.testdir({ 'package.json': '{ "type": "module" }' });
cpSync(compiledFile('src'), directory, { recursive: true, filter: (f) => !f.endsWith('.map') });
const load = (file: string) => import(pathToFileURL(path.join(directory, file)).href);
const first = { ...client, ...guards };
const second: typeof first = {
  ...(await load('client/index.js')),
  ...(await load('guards/index.js')),
};

t.test('an object is an instance of the same exported classes in both copies', async (t) => {
  const classesOf = (copy: object) =>
    Object.entries(copy).filter(([, value]) => /^class\b/.test(String(value)));
  const classes = classesOf(first);
  t.ok(classes.length >= 18, `${classes.length} classes`);
  t.not(second.HoldfastError, first.HoldfastError, 'the copy has classes of its own');
  for (const [name, { prototype }] of classes) {
    const value = Object.create(prototype);
    const { isPrototypeOf: isBaseOf } = Object.prototype;
    const wanted = classes.filter(([, each]) => isBaseOf.call(each.prototype, value));
    const found = classesOf(second).filter(([, each]) => value instanceof each);
    t.strictSame(
      found.map(([each]) => each),
      wanted.map(([each]) => each),
      name,
    );
  }
});

t.test('the predicates know the errors of another copy, and no look-alike', async (t) => {
  const timeout = new first.HoldfastError(ErrorCode.WaitTimeout);
  const stale = new first.StaleTokenError('postgres', { lock: 'a', token: 1 }, 2);
  t.equal(second.isHoldfastError(timeout, 'WAIT_TIMEOUT'), true);
  t.equal(second.isHoldfastError(timeout, 'LOCK_BUSY'), false);
  t.equal(second.isHoldfastError(stale, 'STALE_TOKEN'), true);
  t.equal(second.isStaleToken(stale), true);
  t.equal(second.isStaleToken(timeout), false);
  for (const other of [{ ...timeout }, new Error('x'), Object.create(null), null, 'x', 1]) {
    t.equal(second.isHoldfastError(other), false);
  }
});

t.test('a program’s subclass has only its own instances', async (t) => {
  class Busy extends second.HoldfastError {}
  t.equal(new Busy(ErrorCode.LockBusy) instanceof Busy, true);
  t.equal(new Busy(ErrorCode.LockBusy) instanceof first.HoldfastError, true);
  t.equal(new second.HoldfastError(ErrorCode.LockBusy) instanceof Busy, false);
});

t.test(
  'another copy takes a lease’s fence, and refuses a session as another client’s',
  async (t) => {
    const { clock, cluster, client } = await connected();
    const lease = await advanced(clock, client.acquire('a'));
    t.strictSame(second.fenceOf(lease), { lock: 'a', token: lease.token, kind: 'exclusive' });
    const { connectWith } = await load('client/connect.js');
    const options = { endpoints: cluster.endpoints };
    const connecting = connectWith(options, { clock, dial: cluster.network.dial });
    const other = await advanced<client.Client>(clock, connecting);
    const session = await advanced(clock, client.openSession());
    await t.rejects(other.acquire('b', { session }), {
      code: 'BAD_REQUEST',
      message: 'session was opened by another client',
    });
    await advanced(clock, Promise.all([client.close(), other.close()]));
  },
);
