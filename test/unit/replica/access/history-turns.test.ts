/** What a node does between two parts of a history query. */
import t from 'tap';
import { Commands } from '../../../../src/schema/commands.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { emptyPart, type HistoryPart } from '../../../../src/wire/client/history.js';
import { take } from '../../workers/past.js';
import { LoneLeader, outcomeOf } from './lone-leader.js';
import { ReplayedHistory } from './replayed-history.js';

const question = (fields: object) => [
  operationOf(Commands.History, { sinceMs: 0, ...fields } as never),
];

t.test('a position is refused once the caller may see other locks', async (t) => {
  const history = new ReplayedHistory();
  const node = new LoneLeader({}, Infinity, history).enable();
  node.change(Commands.RoleGrant, { subject: 'ra', verbs: 'audit', rulePrefix: 'a/' });
  node.change(Commands.RoleGrant, { subject: 'rb', verbs: 'audit', rulePrefix: 'b/' });
  const caller = node.connect(node.principal('u', 'ra,rb', 'u'));
  for (const name of ['a/1', 'a/2', 'b/1', 'b/2']) take(node, name);
  const page = (fields: object) => {
    const id = caller.send(question({ prefix: '', limit: 2, ...fields }));
    node.settle(() => {
      history.answerQuery(node);
      return caller.replies.has(id);
    });
    return caller.replies.get(id)!;
  };
  const { is_open: isOpen, revision, skip, scope } = (page({}).fields[0] as HistoryPart).next;
  t.equal(outcomeOf(page({ isOpen, revision, skip, scope })), 'OK');
  node.change(Commands.PrincipalSet, { subject: 'u', roles: 'rb', tenant: 'u' });
  t.equal(outcomeOf(page({ isOpen, revision, skip, scope })), 'BAD_REQUEST cursor');
});

t.test('a half-done query keeps the thread, even from others of its connection', async (t) => {
  const history = new ReplayedHistory();
  const node = new LoneLeader({}, Infinity, history);
  const id = node.root.send(question({ name: 'p' }), 4_000);
  node.settle();
  const { position } = history.queries.shift()!.query;
  node.pass(2_100);
  node.root.send(question({ name: 'q' }), 4_000);
  node.settle();
  node.replica.onSpans({ part: emptyPart('busy', { ...position, job: 7 }), shards: [], work: 0 });
  node.pass(100);
  t.equal((node.root.replies.get(id)!.fields[0] as HistoryPart).next.job, 7);
  t.equal(history.queries.length, 0);
  node.root.send(question({ name: 'p', job: 7 }), 4_000);
  node.settle();
  t.equal(String.fromCharCode(...history.queries.shift()!.query.names[0]!), 'p');
});
