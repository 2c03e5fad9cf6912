/** A rate is charged for work, and a tenant's unapplied work is bounded. */
import t from 'tap';
import { UNAPPLIED_COST_LEAST } from '../../../../src/replica/limits.js';
import { Commands } from '../../../../src/schema/commands.js';
import { Mode } from '../../../../src/schema/primitives.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { type Caller, LoneLeader, outcomeOf, tally, times } from './lone-leader.js';

const TTL = { ttlMs: 600_000 };

/** The tenants `a` and `b`, each with its own prefix. A turn applies little, so entries pause. */
function tenants() {
  const node = new LoneLeader({}, 64).enable();
  const [tokenA, tokenB] = ['a', 'b'].map((subject) => {
    const verbs = 'lock,list,watch,audit';
    node.change(Commands.RoleGrant, { subject, verbs, rulePrefix: `${subject}/` });
    return node.principal(subject, subject, subject);
  });
  const limit = (rateMax: number) =>
    node.change(Commands.QuotaSet, { scope: 'tenant', subject: '*', rateMax });
  const set = (name: string, fields = {}, session: Uint8Array | null = null) => {
    const all = { name, moreNames: times(63, (at) => `${name}/${at}`), ...TTL, ...fields };
    return operationOf(Commands.Acquire, all, { request: node.id(), session });
  };
  return { node, a: node.connect(tokenA), b: node.connect(tokenB), tokenA, limit, set };
}

/** Uses up the caller's balance, and returns what it was. */
function balanceOf(caller: Caller): number {
  const check = operationOf(Commands.Check, { name: 'a/x', token: 1 });
  return 200 - (tally(caller.burst(times(200, () => check)))['LIMIT rate'] ?? 0);
}

t.test('a plain request costs 1, and a set its work, beyond a credit', async (t) => {
  const { node, a, b, limit, set } = tenants();
  limit(100);
  a.burst(times(10, (at) => node.acquire(`a/${at}`, { owner: 'o', waitMs: 100 })));
  t.equal(balanceOf(a), 90);
  limit(10);
  const sets = (stem: string) => tally(times(10, (at) => b.call(set(`b/${stem}${at}`))));
  t.strictSame(sets('x'), { OK: 10 });
  node.pass(1_000);
  t.strictSame(sets('y'), { OK: 5, 'LIMIT rate': 5 });
});

t.test('a caller that leaves before its operations are applied still pays', async (t) => {
  const { node, a, tokenA, limit, set } = tenants();
  const { session } = a.openSession();
  a.burst(times(10, (at) => set(`a/${at}`, {}, session)));
  limit(100);
  a.send([operationOf(Commands.SessionClose, {}, { session })]);
  a.close();
  node.pass(30);
  t.ok(balanceOf(node.connect(tokenA)) <= 100 - 640 / 16);
});

t.test('deadlock searches are charged, and few are admitted at once', async (t) => {
  const { node, a, limit } = tenants();
  a.burst(times(4_096, () => node.acquire('a/read', { mode: Mode.Shared })));
  a.call(node.acquire('a/own', { owner: 'o' }));
  limit(100);
  const poll = (owner: string) => node.acquire('a/read', { owner, waitMs: 100 });
  a.call(poll('o'));
  node.settle();
  t.ok(balanceOf(a) <= 100 - 4_096 / 128);
  node.pass(1_000);
  t.equal(tally(a.burst(times(100, () => poll('o'))))['LIMIT rate'], 98);
  node.pass(2_000);
  const fresh = a.burst(times(100, (at) => poll(`new-${at}`)));
  t.strictSame(tally(fresh), { QUEUED: 100 }, 'an owner that has nothing needs no search');
});

t.test('unapplied work is bounded, but holds no plain request back', async (t) => {
  const { node, a, limit, set } = tenants();
  limit(1_000);
  const replies = a.burst([...times(100, (at) => set(`a/${at}`)), node.acquire('a/plain')]);
  t.equal(tally(replies.slice(0, -1))['OK'], Math.ceil(UNAPPLIED_COST_LEAST / 8));
  t.strictSame(replies.slice(-2).map(outcomeOf), ['LIMIT rate', 'OK']);
  t.equal(outcomeOf(a.call(set('a/later'))), 'OK');
});

t.test('a debt survives a pause, and a debtor can still renew and release', async (t) => {
  const { node, a, b, limit, set } = tenants();
  const [large, { session, secret }] = [a.openSession().session, a.openSession()];
  a.burst(times(25, (at) => set(`a/${at}`, {}, large)));
  const lease = a.call(set('a/kept')).fields[0] as Uint8Array;
  limit(10);
  a.call(operationOf(Commands.SessionClose, {}, { session: large }));
  node.pass(5_000);
  t.strictSame([balanceOf(a), balanceOf(b)], [0, 10]);
  const kept = [
    operationOf(Commands.Renew, { lease }),
    operationOf(Commands.Release, { lease }),
    operationOf(Commands.SessionRenew, {}, { session }),
    operationOf(Commands.SessionLeases, { session, secret }),
    operationOf(Commands.SessionTakeOver, { secret }, { session, request: node.id() }),
  ];
  t.strictSame(tally(kept.map((operation) => a.call(operation))), { OK: 5 });
  node.pass(7_000);
  t.equal(balanceOf(a), 10);
});

t.test('a take-over waits until the one before it is paid for', async (t) => {
  const { node, a, limit, set } = tenants();
  const opened = a.openSession();
  a.burst(times(50, (at) => set(`a/${at}`, {}, opened.session)));
  limit(100);
  const takeOver = ([session, secret]: Uint8Array[]) =>
    operationOf(
      Commands.SessionTakeOver,
      { secret: secret! },
      { session: session!, request: node.id() },
    );
  const first = takeOver([opened.session, opened.secret]);
  const second = takeOver(a.call(first).fields as Uint8Array[]);
  node.pass(500);
  t.equal(outcomeOf(a.call(second)), 'LIMIT rate');
  t.equal(outcomeOf(a.call(first)), 'OK', 'a retry gets its answer');
  node.pass(1_100);
  t.equal(outcomeOf(a.call(second)), 'OK');
});

t.test('a burst of scans ends when the rate is used up', async (t) => {
  const { node, a, limit, set } = tenants();
  const held = a.burst(times(100, (at) => set(`a/${at}`)));
  a.burst(held.map(({ fields }) => operationOf(Commands.Release, { lease: fields[0] as never })));
  limit(100);
  for (const row of [Commands.List, Commands.Search]) {
    const { OK: answered = 0 } = tally(a.burst(times(50, () => operationOf(row, {}))));
    t.ok(answered > 0 && answered < 15, `${row.name}: ${answered} of 50`);
    node.pass(2_000);
  }
});

t.test('an administrator in debt can read and remove the quota', async (t) => {
  const { node, set } = tenants();
  node.change(Commands.QuotaSet, { scope: 'principal', subject: '*', rateMax: 1 });
  const lease = node.root.call(set('set')).fields[0] as Uint8Array;
  node.root.call(operationOf(Commands.Release, { lease }));
  node.pass(1_000);
  t.equal(balanceOf(node.root), 0);
  t.equal(outcomeOf(node.root.call(operationOf(Commands.Quotas, {}))), 'OK');
  node.change(Commands.QuotaSet, { scope: 'principal', subject: '*' });
  t.equal(balanceOf(node.root), 200);
});

t.test('a search scans all its own locks, and none of another tenant', async (t) => {
  const { node, a, b, limit, set } = tenants();
  b.burst(times(300, (at) => set(`b/${at}`)));
  a.call(node.acquire('a/only'));
  limit(100);
  const totalOf = (caller: Caller) => caller.call(operationOf(Commands.Search, {})).fields[2];
  t.strictSame([totalOf(a), balanceOf(a)], [1, 99]);
  t.equal(totalOf(b), 300 * 64);
});
