/** No tenant can take the table of disabled names from another tenant or from an operator. */
import t from 'tap';
import { Commands } from '../../../../src/schema/commands.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { LoneLeader, outcomeOf, tally, times } from './lone-leader.js';

const WHY = { actor: 'test', reason: 'a test' };

t.test('each tenant has a share, and operators have a reserve', async (t) => {
  const node = new LoneLeader().enable();
  node.change(Commands.RoleGrant, { subject: 'app', verbs: 'disable' });
  const disable = (name: string) =>
    operationOf(Commands.Disable, { name, ...WHY }, { request: node.id() });
  const flood = (principal: string, tenant: string) => {
    const caller = node.connect(node.principal(principal, 'app', tenant));
    const replies = caller.burst(times(300, (at) => disable(`${principal}/${at}`)));
    t.match(replies.at(-1)?.message, `the tenant ${tenant} has reached its share`);
    return { caller, granted: tally(replies)['OK'] ?? 0 };
  };
  const first = flood('batch', 'a');
  t.strictSame([first.granted, flood('batch-2', 'a').granted], [168, 0]);
  t.equal(outcomeOf(first.caller.call(disable('batch/0'))), 'OK', 'a repeat adds nothing');
  const others = times(6, (at) => flood(`other-${at}`, `t${at}`).granted);
  t.strictSame(others, [42, 11, 3, 0, 0, 0]);
  t.same(tally(node.root.burst(times(32, (at) => disable(`shop/${at}`)))), { OK: 32 });
});
