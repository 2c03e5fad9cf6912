/** The bounds of the access state. They are replicated behaviour, so their values stand here. */
import t from 'tap';
import { CommandKind } from '../../../../src/schema/commands.js';
import { OutcomeCode } from '../../../../src/schema/errors.js';
import { defaultSettings } from '../../../../src/schema/settings.js';
import { change } from '../../../model/full-machine.js';
import type { AccessFields } from '../../../model/model-types.js';
import { ProductionMachine } from '../../../model/production-machine.js';

const { PrincipalSet, PrincipalRemove, TokenAdd, TokenRevoke } = CommandKind;
const { RoleGrant, RoleRevoke, RoleRemove, QuotaSet } = CommandKind;

class Driver {
  readonly production = new ProductionMachine(defaultSettings());
  private requests = 0;

  get access() {
    return this.production.machine.access;
  }

  /** 'ok', or the field of a LIMIT. Anything else throws. */
  run(kind: number, fields: AccessFields): string {
    this.requests += 1;
    const command = change(kind, `r${this.requests}`, fields);
    const { code, blob } = this.production.apply(1, [command], 4).outcomes[0]!;
    if (code !== OutcomeCode.Ok && code !== OutcomeCode.Limit) throw new Error(`${code} ${blob}`);
    return blob || 'ok';
  }

  /** Repeats a command until it is refused. Returns how many were accepted, and the field. */
  fill(kind: number, fieldsAt: (at: number) => AccessFields): [number, string] {
    for (let at = 0; ; at += 1) {
      const said = this.run(kind, fieldsAt(at));
      if (said !== 'ok') return [at, said];
    }
  }

  /** True if the command is refused and leaves the table as it was. */
  isUndone(kind: number, fields: AccessFields): boolean {
    const text = () => JSON.stringify([this.access.texts, this.access.cluster, this.access.bytes]);
    const before = text();
    return this.run(kind, fields) !== 'ok' && text() === before;
  }
}

function hashAt(at: number): string {
  return at.toString(16).padStart(16, '0').repeat(4);
}

t.test('a principal has at most 16 tokens and 16 roles', async (t) => {
  const driver = new Driver();
  driver.run(PrincipalSet, { subject: 'p' });
  const tokenAt = (at: number) => ({ subject: 'p', tokenHash: hashAt(at) });
  t.strictSame(driver.fill(TokenAdd, tokenAt), [16, 'tokens']);
  t.equal(driver.run(TokenAdd, tokenAt(0)), 'ok', 'a token that it has is no further one');
  driver.run(TokenRevoke, { subject: hashAt(0).slice(0, 16) });
  t.equal(driver.access.ownerOfToken(hashAt(0).slice(0, 16)), undefined);
  t.equal(driver.run(TokenAdd, tokenAt(16)), 'ok');

  const roles = Array.from({ length: 17 }, (_, at) => `${at}`.padEnd(56, 'r'));
  for (const subject of roles) driver.run(RoleGrant, { subject, verbs: 'lock' });
  const rolesAt = (at: number) => ({ subject: 'p', roles: roles.slice(0, at + 1).join() });
  t.strictSame(driver.fill(PrincipalSet, rolesAt), [16, 'roles']);
});

t.test('a role has at most 12,288 bytes, and a snapshot takes the largest', async (t) => {
  const driver = new Driver();
  // A quote takes two bytes in the record.
  const ruleAt = (at: number) => ({
    subject: 'r',
    verbs: 'lock',
    rulePrefix: `${at}`.padEnd(99, '"'),
  });
  const [rules, field] = driver.fill(RoleGrant, ruleAt);
  t.equal(field, 'rules');
  t.equal(driver.access.get('role', 'r')?.rules.length, rules);
  driver.run(RoleRevoke, ruleAt(0));
  const room = 12_288 - driver.access.texts['role/r']!.length;
  const fitting = room - ',{"prefix":"","verbs":["lock"]}'.length;
  t.ok(driver.isUndone(RoleGrant, { ...ruleAt(0), rulePrefix: 'x'.repeat(fitting + 1) }));
  t.equal(driver.run(RoleGrant, { ...ruleAt(0), rulePrefix: 'x'.repeat(fitting) }), 'ok');
  t.equal(driver.access.texts['role/r']?.length, 12_288);
  t.doesNotThrow(() => driver.production.restart(1_000, 10));
});

t.test('the table has at most 16,384 records, and a full one can still be emptied', async (t) => {
  const driver = new Driver();
  driver.run(PrincipalSet, { subject: 'p' });
  driver.run(TokenAdd, { subject: 'p', tokenHash: hashAt(0) });
  const roleAt = (at: number) => ({ subject: `r${at}`, verbs: 'lock' });
  t.strictSame(driver.fill(RoleGrant, roleAt), [16_384 - 2, 'records']);
  t.ok(driver.isUndone(PrincipalSet, { subject: 'q' }), 'no number is used up either');
  t.equal(driver.run(TokenRevoke, { subject: hashAt(0).slice(0, 16) }), 'ok');
  t.equal(driver.run(PrincipalRemove, { subject: 'p' }), 'ok');
  t.equal(driver.run(RoleRemove, { subject: 'r0' }), 'ok');
  t.equal(driver.run(PrincipalSet, { subject: 'q' }), 'ok');
  t.doesNotThrow(() => driver.production.restart(1 << 16, 1_000));
});

t.test('the table has at most 4 MiB', async (t) => {
  const driver = new Driver();
  const quotaAt = (at: number) => ({
    scope: 'lock',
    subject: `${at}`.padEnd(485, 'x'),
    rateMax: 1_000_000,
  });
  // Key and text have 512 bytes.
  t.strictSame(driver.fill(QuotaSet, quotaAt), [8_192, 'records']);
  t.equal(driver.access.bytes, 4 << 20);
  t.ok(driver.isUndone(QuotaSet, { ...quotaAt(0), rateMax: 10_000_000 }), 'not one byte more');
  t.equal(driver.run(QuotaSet, { ...quotaAt(0), rateMax: 1 }), 'ok');
});

t.test(
  'the names of 1,024 removed principals are kept: those that were created last',
  async (t) => {
    const driver = new Driver();
    for (let at = 0; at < 1_026; at += 1) {
      driver.run(PrincipalSet, { subject: `p${at}` });
      driver.run(PrincipalRemove, { subject: `p${at}` });
    }
    const names = [2, 3, 4, 1_027].map((number) => driver.access.nameOf(number));
    t.strictSame(names, [undefined, undefined, 'p2', 'p1025']);
    t.equal(driver.access.all('former').size, 1_024);
  },
);
