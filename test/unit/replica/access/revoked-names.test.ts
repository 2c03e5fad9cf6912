/** A lost prefix reaches sessions and waits, and a policy bounds delays. */
import t from 'tap';
import { Commands } from '../../../../src/schema/commands.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { LoneLeader, outcomeOf, times } from './lone-leader.js';

function start() {
  // With three steps a turn, every search pauses.
  const node = new LoneLeader({}, 3).enable();
  node.change(Commands.RoleGrant, { subject: 'own', verbs: 'lock', rulePrefix: 'own/' });
  node.change(Commands.RoleGrant, { subject: 'lent', verbs: 'lock', rulePrefix: 'lent/' });
  const old = node.connect(node.principal('old', 'own,lent'));
  const { session, secret } = old.openSession();
  const head = () => ({ session, request: node.id() });
  return {
    node,
    old,
    acquire: (name: string, more = {}) => operationOf(Commands.Acquire, { name, ...more }, head()),
    renew: () => old.call(operationOf(Commands.SessionRenew, {}, { session })),
    takeOver: () => old.call(operationOf(Commands.SessionTakeOver, { secret }, head())),
  };
}

const REVOCATIONS: Record<string, (node: LoneLeader) => void> = {
  'a rule': (node) => node.change(Commands.RoleRevoke, { subject: 'lent', rulePrefix: 'lent/' }),
  'a role': (node) => node.change(Commands.PrincipalSet, { subject: 'old', roles: 'own' }),
};

for (const [what, revoke] of Object.entries(REVOCATIONS)) {
  t.test(`after losing ${what}, a session is not renewed until that lease has ended`, async (t) => {
    const { node, old, acquire, renew, takeOver } = start();
    old.call(acquire('own/set', { moreNames: ['lent/a'], ttlMs: 2_000 }));
    old.burst(times(20, (at) => acquire(`own/${at}`)));
    t.equal(outcomeOf(renew()), 'OK');
    revoke(node);
    t.strictSame([renew(), takeOver()].map(outcomeOf), ['FORBIDDEN', 'FORBIDDEN']);
    t.match(renew().message, 'has lost the verb lock');
    node.pass(1_500);
    t.equal(outcomeOf(node.root.call(node.acquire('lent/a'))), 'LOCK_BUSY', 'its deadline holds');
    node.pass(600);
    t.strictSame([node.root.call(node.acquire('lent/a')), renew()].map(outcomeOf), ['OK', 'OK']);
  });

  t.test(`losing ${what} ends the waits for its names, and no others`, async (t) => {
    const { node, old, acquire } = start();
    node.root.burst([node.acquire('lent/a'), node.acquire('own/a')]);
    const waitMs = 20_000;
    const queued = old.burst([
      node.acquire('lent/a', { waitMs }),
      acquire('own/b', { waitMs, moreNames: ['lent/a'] }),
      acquire('own/b', { waitMs }),
      acquire('own/a', { waitMs }),
    ]);
    revoke(node);
    node.pass(100);
    const ends = queued.map(({ correlation }) => outcomeOf(old.replies.get(correlation)!));
    t.strictSame(ends, ['FORBIDDEN', 'FORBIDDEN', 'OK', 'QUEUED']);
  });
}

/** A session and its lease `early` from before `auth enable`, with a later lease of `worker`. */
function startEarly() {
  const node = new LoneLeader({}, 3);
  const anonymous = node.connect();
  const { session, secret } = anonymous.openSession();
  const head = () => ({ session, request: node.id() });
  const acquire = (name: string, more = {}) =>
    operationOf(Commands.Acquire, { name, ...more }, head());
  anonymous.call(acquire('early'));
  node.enable();
  node.change(Commands.RoleGrant, { subject: 'lent', verbs: 'lock', rulePrefix: 'lent/' });
  const attach = (token: string | null) => {
    const caller = node.connect(token);
    caller.call(operationOf(Commands.SessionAttach, { session, secret }));
    return caller;
  };
  const workerToken = node.principal('worker', 'lent');
  const worker = attach(workerToken);
  worker.call(acquire('lent/a', { ttlMs: 2_000 }));
  const renew = operationOf(Commands.SessionRenew, {}, { session });
  const takeOver = () => operationOf(Commands.SessionTakeOver, { secret }, head());
  return { node, worker, workerToken, attach, renew, takeOver };
}

t.test('a session from before authentication does not outlast a revocation', async (t) => {
  const { node, worker, renew, takeOver } = startEarly();
  t.equal(outcomeOf(worker.call(renew)), 'OK', 'the lease of principal 1 needs no verb');
  node.change(Commands.RoleRevoke, { subject: 'lent', rulePrefix: 'lent/' });
  t.strictSame(worker.burst([renew, takeOver()]).map(outcomeOf), ['FORBIDDEN', 'FORBIDDEN']);
  node.pass(2_100);
  t.equal(outcomeOf(node.root.call(node.acquire('lent/a'))), 'OK');
  t.equal(outcomeOf(worker.call(renew)), 'OK');
  t.equal(outcomeOf(node.root.call(node.acquire('early'))), 'LOCK_BUSY');
});

t.test('only its principal prolongs a lease in a session from before authentication', async (t) => {
  const { node, workerToken, attach, renew, takeOver } = startEarly();
  for (const token of [node.rootToken, null, node.principal('other', 'lent')]) {
    t.equal(outcomeOf(attach(workerToken).call(renew)), 'OK');
    const other = attach(token);
    t.match(other.call(renew).message, 'holds a lock of another principal');
    t.equal(outcomeOf(other.call(takeOver())), token ? 'FORBIDDEN' : 'UNAUTHENTICATED');
  }
  node.change(Commands.PrincipalRemove, { subject: 'worker' });
  const anonymous = attach(null);
  t.equal(outcomeOf(anonymous.call(renew)), 'FORBIDDEN');
  node.pass(2_100);
  t.equal(outcomeOf(anonymous.call(renew)), 'OK', 'that lease has ended');
});

t.test('acquires that race with a revocation neither queue nor stay alive', async (t) => {
  const { node, old, acquire, renew } = start();
  node.root.call(node.acquire('lent/a'));
  const fields = { subject: 'lent', rulePrefix: 'lent/', actor: 'a', reason: 'r' };
  node.root.send([operationOf(Commands.RoleRevoke, fields, { request: node.id() })]);
  const replies = old.burst([acquire('lent/a', { waitMs: 1_000 }), acquire('lent/b')]);
  t.strictSame([...replies, renew()].map(outcomeOf), ['FORBIDDEN', 'OK', 'FORBIDDEN']);
  node.change(Commands.RoleGrant, { ...fields, verbs: 'lock' });
  t.equal(outcomeOf(renew()), 'OK', 'granting the prefix again saves the session');
});

t.test('a policy refuses a longer lock delay or minimum hold, on any name of a set', async (t) => {
  const node = new LoneLeader();
  node.change(Commands.PolicySet, { subject: 'p/', lockDelayMsMax: 1_000, holdMsMinMax: 0 });
  node.change(Commands.PolicySet, { subject: 'q/', ttlMsMax: 1_000 });
  const replies = node.root.burst([
    node.acquire('p/a', { lockDelayMs: 1_001 }),
    node.acquire('b', { moreNames: ['p/b'], holdMsMin: 1 }),
    node.acquire('p/a', { lockDelayMs: 1_000 }),
    node.acquire('q/a', { lockDelayMs: 86_400_000 }),
  ]);
  t.strictSame(replies.map(outcomeOf), [
    'BAD_REQUEST lock_delay_ms',
    'BAD_REQUEST hold_ms_min',
    'OK',
    'OK',
  ]);
  t.match(replies[0]?.message, 'by policy it must be at most 1000');
});
