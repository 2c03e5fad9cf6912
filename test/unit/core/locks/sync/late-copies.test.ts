/** Whether a shard runs a request whose change it already has from another shard. */
import t from 'tap';
import type { Command } from '../../../../../src/core/locks/command.js';
import type { Write } from '../../../../../src/core/locks/sync/facts.js';
import type { SharedChange } from '../../../../../src/core/locks/sync/journal.js';
import { isSkippedCopy } from '../../../../../src/core/locks/sync/late-copies.js';
import { Commands } from '../../../../../src/schema/commands.js';
import { BareShard, commandOf } from './bare-shard.js';
import { add, change, remove } from './changes.js';

/** A request, and what its first copy has written as the change b1. */
type Copy = readonly [Command, Write];

const GRANT: Copy = [
  commandOf(Commands.PrincipalSet, { subject: 'bob', roles: 'app' }),
  add('member/bob/app'),
];
const REVOCATION: Copy = [
  commandOf(Commands.RoleRevoke, { subject: 'app' }),
  remove('rule/app/lock/'),
];

function runs([command, write]: Copy, others: SharedChange[], options = {}): boolean {
  const first = change('b1', [write]);
  return !isSkippedCopy(new BareShard(options).receive(first, ...others).state, command, first);
}

t.test('a late copy runs only if the first one missed a grant to its subject', async (t) => {
  t.ok(runs(GRANT, [change('c1', [add('member/bob/admin')])]));
  t.notOk(runs(GRANT, []));
  t.notOk(runs(GRANT, [change('c1', [add('member/ann/admin')])]), 'another principal');
  t.notOk(runs(GRANT, [change('c1', [add('role/bob')])]), 'a role of the same name');
});

t.test('a late copy does not undo a grant that has seen the first one', async (t) => {
  t.notOk(runs(GRANT, [change('c1 b1', [add('member/bob/admin')])]));
});

t.test('a late revocation runs beside a concurrent revocation', async (t) => {
  t.ok(runs(REVOCATION, [change('c1', [add('rule/app/force/'), remove('rule/app/watch/')])]));
});

t.test('a starting shard runs a late copy unless that could grant something again', async (t) => {
  const starting = { isOn: false };
  t.ok(runs(GRANT, [], starting));
  t.notOk(runs(GRANT, [change('c1', [remove('member/bob/app')])], starting));
  t.ok(runs(REVOCATION, [change('c1', [remove('rule/app/watch/')])], starting));
});

t.test('at level 10, only a starting shard runs a late copy', async (t) => {
  const missed = [change('c1', [add('member/bob/admin')])];
  t.notOk(runs(GRANT, missed, { level: 10 }));
  t.ok(runs(GRANT, missed, { level: 10, isOn: false }));
});
