/** What a node adds to the lock primitives: quotas, connections and reads. */
import t from 'tap';
import { Commands } from '../../../src/schema/commands.js';
import { Mode } from '../../../src/schema/primitives.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { LoneLeader, outcomeOf, tally, times } from './access/lone-leader.js';

const SHARED = { mode: Mode.Shared };

function withQuota(scope: string, subject: string, limits: object) {
  const node = new LoneLeader().enable();
  node.change(Commands.QuotaSet, { scope, subject, ...limits });
  return { node, caller: node.connect(node.principal('a')) };
}

t.test('each name of a set counts against a quota of leases', async (t) => {
  const { node, caller } = withQuota('principal', '*', { leasesMax: 3 });
  const set = (...moreNames: string[]) => outcomeOf(caller.call(node.acquire('a', { moreNames })));
  t.equal(set('b', 'c', 'd'), 'LIMIT leases');
  t.equal(set('b', 'c'), 'OK');
  t.equal(outcomeOf(caller.call(node.acquire('d'))), 'LIMIT leases');
});

t.test('the quota of a lock holds for a later name of a set', async (t) => {
  const { node, caller } = withQuota('lock', 'hot', { rateMax: 1 });
  const sets = times(3, (at) => node.acquire(`own/${at}`, { ...SHARED, moreNames: ['hot'] }));
  t.strictSame(tally(caller.burst(sets)), { OK: 1, 'LIMIT rate': 2 });
});

t.test('readers and permits that fit do not count as waits', async (t) => {
  const { node, caller } = withQuota('principal', '*', { waitsMax: 1 });
  const burst = (name: string, fields: object) =>
    tally(caller.burst(times(6, () => node.acquire(name, { waitMs: 9_000, ...fields }))));
  t.strictSame(burst('read', SHARED), { OK: 6 });
  const permits = { mode: Mode.Semaphore, permits: 2, capacity: 7 };
  t.strictSame(burst('pool', permits), { OK: 3, QUEUED: 1, 'LIMIT waits': 2 });
});

t.test('every reader passes a check, and an owner must be printable', async (t) => {
  const node = new LoneLeader();
  const tokens = times(3, () => node.root.call(node.acquire('a', SHARED)).fields[1] as number);
  const other = node.root.call(node.acquire('b', SHARED)).fields[1] as number;
  const check = (token: number) =>
    node.root.call(operationOf(Commands.Check, { name: 'a', token })).fields;
  for (const token of tokens) t.strictSame(check(token), ['current', token]);
  t.strictSame(check(other), ['stale', tokens[0]]);
  for (const owner of ['a\tb', Uint8Array.of(0xff)]) {
    t.equal(outcomeOf(node.root.call(node.acquire('c', { owner }))), 'BAD_REQUEST owner');
  }
});

t.test('a take-over closes the old connection, and lists every lease once', async (t) => {
  const node = new LoneLeader();
  const [old, next] = [node.connect(), node.connect()];
  const { session, secret } = old.openSession();
  const names = times(600, (at) => String(at).padEnd(500, '.'));
  old.burst(
    names.map((name, at) => operationOf(Commands.Acquire, { name }, { request: at + 1, session })),
  );
  const takeOver = (given: Uint8Array, request = node.id()) =>
    next.call(operationOf(Commands.SessionTakeOver, { secret: given }, { request, session }));
  t.equal(outcomeOf(takeOver(session)), 'FORBIDDEN');
  t.notOk(old.connection.closed, 'a wrong secret changes nothing');
  const { fields } = takeOver(secret, 'once');
  t.ok(old.connection.closed);
  t.strictSame(takeOver(secret, 'once').fields, fields, 'a retry has the old secret');
  t.equal(outcomeOf(takeOver(secret)), 'SESSION_EXPIRED');

  const taken = { session: fields[0] as Uint8Array, secret: fields[1] as Uint8Array };
  const page = (given: object) =>
    next.call(operationOf(Commands.SessionLeases, { ...taken, ...given }));
  t.equal(outcomeOf(page({ secret })), 'SESSION_EXPIRED', 'the list needs the new secret');
  const pages: unknown[][][] = [];
  for (let afterToken: unknown = 0; afterToken !== null; ) {
    const [rows, nextToken] = page({ afterToken }).fields;
    pages.push(rows as unknown[][]);
    afterToken = nextToken;
  }
  t.ok(pages.length > 1);
  t.strictSame(
    pages.flat().flatMap((row) => row[1]),
    names,
  );
  const renew = operationOf(Commands.SessionRenew, {}, { session: taken.session });
  t.equal(outcomeOf(next.call(renew)), 'OK', 'the new session is attached');
});
