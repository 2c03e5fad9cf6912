/** How a shard puts a merged journal into effect, and what it reports. */
import t from 'tap';
import { byteText } from '../../../../../src/collections/byte-text.js';
import { PRINCIPAL_BUILT_IN } from '../../../../../src/core/locks/command.js';
import { applyJournal } from '../../../../../src/core/locks/sync/apply-journal.js';
import { TLS } from '../../../../../src/core/locks/sync/facts.js';
import { STORED_AT_ONCE_MAX } from '../../../../../src/core/locks/sync/records.js';
import { putSync, syncOf } from '../../../../../src/core/locks/sync/sync-state.js';
import { OutcomeCode } from '../../../../../src/schema/errors.js';
import { ANONYMOUS } from '../../../../../src/schema/verbs.js';
import { BareShard } from './bare-shard.js';
import { add, change, remove, WHILE_OPEN } from './changes.js';

/** b1 is discarded, and b2 is overridden. */
const COLLIDING = [
  change('b1', [add('role/app')], WHILE_OPEN),
  change('b2', [add('principal/ann')]),
  change('c1', [remove('open/'), remove('principal/ann')]),
];

/** Merges many new roles and a removal, up to the first step that changes the configuration. */
function afterFirstStep(level: number): { roles: number; principals: number } {
  const roles = Array.from({ length: STORED_AT_ONCE_MAX }, (_, at) => add(`role/r${at}`));
  const shard = new BareShard({ level }).store({ 'principal/ann': true });
  const { state, access } = shard.receive(change('b1', [...roles, remove('principal/ann')]));
  const { version } = access;
  for (const _ of applyJournal(state)) if (access.version > version) break;
  return { roles: access.all('role').size, principals: access.all('principal').size };
}

t.test('a long merge takes access away in its first step', async (t) => {
  t.strictSame(afterFirstStep(11), { roles: STORED_AT_ONCE_MAX - 1, principals: 0 });
});

t.test('at level 10, a merge stores all facts in one step', async (t) => {
  t.strictSame(afterFirstStep(10), { roles: STORED_AT_ONCE_MAX, principals: 0 });
});

t.test('a merge says whether it has changed the configuration', async (t) => {
  const shard = new BareShard();
  t.equal(shard.merge(change('b1', [add('role/app')])), true);
  t.equal(shard.merge(change('c1', [add('role/app')])), false);
});

t.test('an unsafe fact is deferred only while the journal gives it another value', async (t) => {
  const shard = new BareShard();
  putSync(shard.access, { unsafe: [TLS, 'open/'] });
  shard.merge(change('b1', [[TLS, 'required', 'optional']]));
  t.strictSame(syncOf(shard.access).held, [TLS]);
  shard.merge(change('b2', [[TLS, 'optional', 'required']]));
  t.strictSame(syncOf(shard.access).held, []);
});

t.test('a disabled name keeps the caller, actor and reason of its disabling', async (t) => {
  const shard = new BareShard();
  const attribution = ['ops', ''] as const;
  shard.merge(
    change('b1', [add('disabled/name/x')], { attribution, principal: ANONYMOUS }),
    change('c1', [remove('disabled/name/x')]),
    change('c2', [], { attribution }),
  );
  const { disabled, store } = shard.state;
  const { principal, actor, reason } = disabled.at(0);
  t.equal(principal, PRINCIPAL_BUILT_IN);
  t.equal(byteText(store.pageOf(actor), store.offsetOf(actor), store.lengthOf(actor)), 'ops');
  t.equal(reason, 0, 'an empty reason is stored as none');
});

t.test('a conflict has one event with its cause, however many merges follow', async (t) => {
  const shard = new BareShard();
  shard.merge(...COLLIDING);
  shard.merge();
  const { events } = shard.state;
  const causes = Array.from({ length: events.count }, (_, at) => events.at(at).cause);
  t.strictSame(causes, [OutcomeCode.Forbidden, OutcomeCode.Conflict]);
});

t.test('at level 10, a conflict is stored without the id of its change', async (t) => {
  const shard = new BareShard({ level: 10 });
  shard.merge(...COLLIDING);
  t.strictSame(
    syncOf(shard.access).conflicts.map(({ id }) => id),
    [undefined, undefined],
  );
});
