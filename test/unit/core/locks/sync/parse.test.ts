/** A shard refuses a change from another shard that no command could have made. */
import t from 'tap';
import { RECORD_BYTES_MAX } from '../../../../../src/core/locks/access/records.js';
import { isSharedChange } from '../../../../../src/core/locks/sync/parse.js';
import { NAME_BYTES_MAX } from '../../../../../src/limits.js';
import { BINDING, change, ISSUER, origin, TOKEN, TOKEN_ID, vector } from './changes.js';

const accepts = (fields: object) => isSharedChange({ ...change('a1'), ...fields });
const acceptsFact = (key: string, value: unknown) => accepts({ writes: [[key, value, value]] });

t.test('each field of a change must have its type and range', async (t) => {
  const longest = 'x'.repeat(2 * NAME_BYTES_MAX);
  const malformed = {
    request: [1, undefined],
    seen: [null, vector('b1'), { ...vector('a1'), main: 1 }, { [origin('a')]: '1' }],
    authority: [null, 'text', [], { 'open/': 1 }],
    keptMs: [-1, 0.5],
    level: ['11'],
    writes: [{}, [null], [['open/', true]], [[1, true, null]]],
    attribution: ['text', [[], ''], ['', `${longest}x`]],
  };
  t.ok(accepts({ attribution: ['', longest], keptMs: 0 }));
  for (const [field, values] of Object.entries<unknown[]>(malformed)) {
    t.strictSame(
      values.filter((value) => accepts({ [field]: value })),
      [],
      field,
    );
  }
});

t.test('the value of a fact must fit its kind', async (t) => {
  const faults = [{ hash: TOKEN_ID }, { expiresAt: -1 }, { principal: 'a b' }];
  const facts: [key: string, valid: unknown, ...malformed: unknown[]][] = [
    ['role/app', true, false],
    ['rule/app/lock/', true, false],
    ['principal/ann', true, false],
    ['tenant/ann', 'shop', 'a b', 1],
    ['login/ann/token', true, false],
    ['member/ann/app', true, false],
    [`token/${TOKEN_ID}`, TOKEN, ...faults.map((fault) => ({ ...TOKEN, ...fault }))],
    ['issuer/ci', ISSUER, {}, { ...ISSUER, jwks: 'x'.repeat(RECORD_BYTES_MAX) }],
    ['binding/job', BINDING, { ...BINDING, claim: 1 }],
    ['open/', true, false],
    ['setting/encryption', 'required', 'always', null],
    ['setting/sessionResultsMax', 1_000, '1000'],
    ['quota/lock:a', { rate: 1 }, { rate: '1' }],
    ['policy/a', { ttlMsMax: 5_000 }, { ttlMsMax: [] }],
    ['disabled/name/a', true, false],
  ];
  for (const [key, ...values] of facts) {
    t.strictSame(
      values.filter((value) => acceptsFact(key, value)),
      [values[0]],
      key,
    );
  }
});

t.test('the key of a fact must name something that can exist', async (t) => {
  const names = ['role/a b', 'principal/a b', 'member/ann/a b'];
  const words = ['rule/app/fly/', 'login/ann/password', 'setting/colour'];
  for (const key of [...names, ...words]) t.notOk(acceptsFact(key, true), key);
  t.notOk(acceptsFact(`token/${'2'.repeat(16)}`, TOKEN), 'the id of another token');
  t.notOk(acceptsFact(`rule/app/lock/${'x'.repeat(RECORD_BYTES_MAX)}`, true));
  t.ok(acceptsFact(`disabled/name/${'x'.repeat(NAME_BYTES_MAX)}`, true));
  t.notOk(acceptsFact(`disabled/name/${'x'.repeat(NAME_BYTES_MAX + 1)}`, true));
});
