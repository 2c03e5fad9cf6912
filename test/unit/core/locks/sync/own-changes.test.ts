/** What a shard puts into its journal for the commands that it runs. */
import t from 'tap';
import { PRINCIPAL_BUILT_IN, PRINCIPAL_CLUSTER } from '../../../../../src/core/locks/command.js';
import { DISABLED_NAMES_MAX } from '../../../../../src/core/locks/commands/admin.js';
import { addOwnChange, EXPIRY_REQUEST } from '../../../../../src/core/locks/sync/own-changes.js';
import { CHANGE_PART_BYTES } from '../../../../../src/core/locks/sync/records.js';
import { takesPart } from '../../../../../src/core/locks/sync/sync-state.js';
import { Commands } from '../../../../../src/schema/commands.js';
import type { CommandRow } from '../../../../../src/schema/define.js';
import { BareShard } from './bare-shard.js';
import { add, change, ISSUER } from './changes.js';

const BOB = { subject: 'bob' };

function contentOf(row: CommandRow, fields: object): string {
  const shard = new BareShard().store({ 'principal/ann': true, 'role/app': true });
  shard.run(row, fields);
  return shard.journal[0]!.content;
}

t.test('the digest of a request covers its fields, except the actor and the reason', async (t) => {
  const ofSet = (fields: object) => contentOf(Commands.PrincipalSet, { ...BOB, ...fields });
  t.equal(ofSet({ actor: 'another', reason: 'another' }), ofSet({}));
  t.not(ofSet({ roles: '' }), ofSet({}));
  t.not(ofSet({ tenant: 'a' }), ofSet({ tenant: 'b' }));
  const ofToken = (byte: number) =>
    contentOf(Commands.TokenAdd, { subject: 'ann', tokenHash: new Uint8Array(32).fill(byte) });
  t.not(ofToken(1), ofToken(2));
});

t.test('at level 10, an ordinary change is stored without optional fields', async (t) => {
  const shard = new BareShard({ level: 10 });
  shard.run(Commands.PrincipalSet, BOB);
  const fields = 'origin seen shard request content principal isSentOnce authority writes';
  t.equal(Object.keys(shard.journal[0]!).join(' '), fields);
});

t.test('the writes of a change are sorted by kind, and then by name', async (t) => {
  const shard = new BareShard().store({ 'principal/bob': true, 'member/bob/web': true });
  shard.run(Commands.PrincipalSet, { ...BOB, roles: 'admin', tenant: 'shop' });
  const keys = shard.journal[0]?.writes.map(([key]) => key);
  t.strictSame(keys, ['tenant/bob', 'member/bob/admin', 'member/bob/web']);
});

t.test('a change is cut only where a part is full, and no part is empty', async (t) => {
  const shard = new BareShard();
  const large = add('issuer/ci', { ...ISSUER, jwks: 'x'.repeat(CHANGE_PART_BYTES) });
  const heading = { request: '', content: '', authority: {}, principal: '', isSentOnce: true };
  addOwnChange(shard.state, heading, [large, add('role/a'), add('role/b')]);
  t.strictSame(
    shard.journal.map(({ writes }) => writes.length),
    [1, 2],
  );
});

t.test('the changes of a node and of a gateway are marked as sent once', async (t) => {
  const shard = new BareShard();
  shard.run(Commands.Disable, { name: 'by a client' });
  shard.run(Commands.Disable, { name: 'by a node' }, PRINCIPAL_CLUSTER);
  shard.run(Commands.Sender, { sentOnce: true }, PRINCIPAL_CLUSTER);
  shard.run(Commands.Disable, { name: 'by a gateway' });
  const marks = shard.journal.map(({ principal, isSentOnce }) => `${principal} ${isSentOnce}`);
  t.strictSame(marks, ['anonymous false', 'cluster true', 'anonymous true']);
});

t.test('only a node can mark a change as an expiry, by its request id', async (t) => {
  const shard = new BareShard();
  shard.run(Commands.Disable, { name: 'a' }, PRINCIPAL_CLUSTER, `${EXPIRY_REQUEST}1`);
  shard.run(Commands.Disable, { name: 'b' }, PRINCIPAL_BUILT_IN, `${EXPIRY_REQUEST}2`);
  shard.run(Commands.Disable, { name: 'c' }, PRINCIPAL_CLUSTER);
  t.strictSame(
    shard.journal.map(({ isExpiry }) => isExpiry),
    [true, undefined, undefined],
  );
});

t.test('a removal that finds nothing is passed on only if it begins a recovery', async (t) => {
  const shard = new BareShard();
  shard.run(Commands.Enable, { name: 'a' });
  shard.run(Commands.PrincipalRemove, BOB);
  shard.run(Commands.RoleRemove, { subject: 'app' }, PRINCIPAL_CLUSTER);
  t.strictSame(shard.journal, []);
  shard.run(Commands.PrincipalRemove, BOB, PRINCIPAL_CLUSTER);
  t.strictSame(shard.journal[0]?.writes, []);
});

t.test('a disable that was refused is not passed on', async (t) => {
  const full = Array.from({ length: DISABLED_NAMES_MAX }, (_, at) => [`disabled/name/${at}`, true]);
  const shard = new BareShard().store(Object.fromEntries(full));
  t.equal(shard.run(Commands.Disable, { name: 'a' }), 'LIMIT');
  t.strictSame(shard.journal, []);
});

t.test('a repeated removal succeeds only if another shard made it, and it holds', async (t) => {
  const removal = [Commands.RoleRemove, { subject: 'app' }] as const;
  const shard = new BareShard().receive(change('b1'));
  t.equal(shard.run(...removal), 'BAD_REQUEST');
  shard.receive(change('b2', [], { content: contentOf(...removal) }));
  t.equal(shard.run(...removal), 'OK');
  shard.store({ 'role/app': true, 'principal/ann': true, 'member/ann/app': true });
  t.equal(shard.run(...removal), 'BAD_REQUEST', 'the role exists again, and is in use');
});

t.test('a shard journals nothing below level 10, before its rejoin or once removed', async (t) => {
  const [old, detached, removed] = [new BareShard({ level: 9 }), new BareShard(), new BareShard()];
  detached.state.shards.isAttached = false;
  const { shards } = removed.state;
  shards.shards = shards.shards.with(0, { ...shards.shards[0]!, state: 'removed' });
  for (const shard of [old, detached, removed]) {
    t.equal(shard.run(Commands.PrincipalSet, BOB), 'OK');
    t.strictSame([takesPart(shard.state), shard.journal], [false, []]);
  }
});
