/** Which acquires send the owner that they inherit. */
import { once } from 'node:events';
import t, { type Test } from 'tap';
import { type OwnerEntry, type OwnerScope, Owners } from '../../../../src/client/lease/owners.js';
import { CommandKind, Commands } from '../../../../src/schema/commands.js';
import { fc } from '../../../repo/fast-check.js';
import { advanced, connected, rejected, type TestFixture } from '../fixture.js';

const OWNER_AT = 5 + Commands.Acquire.fields.findIndex(({ name }) => name === 'owner');

/** The lock name and the owner of each acquire that `work` sends. */
async function sentBy(work: (fixture: TestFixture) => Promise<unknown>): Promise<unknown[]> {
  const fixture = await connected();
  const { clock, cluster, client } = fixture;
  await advanced(clock, work(fixture));
  await advanced(clock, client.close());
  const sent = cluster.seen(CommandKind.Acquire);
  return sent.map(({ elements }) => ({ name: elements[5], owner: elements[OWNER_AT] || null }));
}

t.test('sequential and nested acquires inherit the owner', async (t) => {
  const sent = await sentBy(async ({ client }) => {
    await client.withLock('a', { owner: 'o' }, async () => {
      await client.acquire('b');
      await client.withLock('c', () => client.withLock('d', () => undefined));
      await client.withLock('e', { owner: null }, () => client.acquire('f'));
      await client.withOwner('p', () => client.acquire('g'));
      await client.acquire('h');
    });
    await client.acquire('i');
  });
  t.strictSame(sent, [
    { name: 'a', owner: 'o' },
    { name: 'b', owner: 'o' },
    { name: 'c', owner: 'o' },
    { name: 'd', owner: 'o' },
    { name: 'e', owner: null },
    { name: 'f', owner: null },
    { name: 'g', owner: 'p' },
    { name: 'h', owner: 'o' },
    { name: 'i', owner: null },
  ]);
});

t.test('a branch sends no owner beside the wait or the lock of another', async (t) => {
  const sent = await sentBy(({ client }) =>
    client.withOwner('o', async () => {
      await Promise.all([client.withLock('a', () => 1), client.withLock('b', () => 1)]);
      let leave = (): void => undefined;
      let branch: Promise<void> | undefined;
      await new Promise<void>((entered) => {
        branch = client.withLock('c', () => {
          entered();
          return new Promise<void>((resolve) => {
            leave = resolve;
          });
        });
      });
      await client.withLock('d', () => 1);
      leave();
      await branch;
      await client.acquire('e');
      await client.tryAcquire('e');
    }),
  );
  t.strictSame(sent, [
    { name: 'a', owner: 'o' },
    { name: 'b', owner: null },
    { name: 'c', owner: 'o' },
    { name: 'd', owner: null },
    { name: 'e', owner: 'o' },
    { name: 'e', owner: null },
  ]);
});

t.test('an owner has a lock until the cluster has answered its release', async (t) => {
  const sent = await sentBy(({ client, cluster, clock }) =>
    client.withOwner('o', async () => {
      const lease = await client.acquire('a');
      cluster.interfere = ({ command }) =>
        command === CommandKind.Release ? { delayMs: 1_000 } : undefined;
      await rejected(lease.release(100), 'UNKNOWN_OUTCOME');
      await client.acquire('b');
      await new Promise<void>((resolve) => clock.later(2_000, resolve));
      await client.acquire('c');
    }),
  );
  t.strictSame(sent, [
    { name: 'a', owner: 'o' },
    { name: 'b', owner: null },
    { name: 'c', owner: 'o' },
  ]);
});

t.test('an owner keeps a lost lock for as long as the cluster might', async (t) => {
  const sent = await sentBy(({ client, cluster, clock }) =>
    client.withOwner('o', async () => {
      const grant = cluster.grant.bind(cluster);
      cluster.grant = (...given) => {
        const reply = grant(...given);
        return given[0] === 'a' ? { ...reply, fields: [...reply.fields, 1_000, 0] } : reply;
      };
      const lease = await client.acquire('a', { ttlMs: 2_000, holdMsMax: 1_000 });
      await once(lease.signal, 'abort');
      await client.tryAcquire('a');
      await new Promise<void>((resolve) => clock.later(3_000, resolve));
      await client.acquire('b');
    }),
  );
  t.strictSame(sent, [
    { name: 'a', owner: 'o' },
    { name: 'a', owner: null },
    { name: 'b', owner: 'o' },
  ]);
});

/** Counts the calls of the collections' methods, and the steps of their iterators. */
function stepsOf(t: Test, work: () => void): number {
  const iterators = [new Map().keys(), new Set().keys()].map(Object.getPrototypeOf);
  const counters = [
    ...iterators.map((each) => t.capture(each, 'next', each.next)),
    t.capture(Map.prototype, 'has', Map.prototype.has),
  ];
  try {
    work();
  } finally {
    for (const counter of counters) counter.restore();
  }
  return counters.reduce((sum, counter) => sum + counter.calls.length, 0);
}

function hold(owners: Owners, name: string, workScope?: OwnerScope): OwnerEntry {
  const entry = owners.enter({ name }, undefined, workScope)!;
  entry.held = [name];
  return entry;
}

t.test('an acquire does not look at the other leases of its owner', async (t) => {
  const owners = new Owners();
  owners.run(owners.scopeFor('o'), () => {
    const [first] = Array.from({ length: 1_000 }, (_, at) => hold(owners, `row/${at}`));
    t.ok(stepsOf(t, () => hold(owners, 'next')) <= 2);
    t.equal(owners.ownerFor({ name: 'row/0' }, undefined), null);
    first!.held = undefined;
    t.equal(owners.ownerFor({ name: 'other' }, undefined), null, 'its release is unanswered');
    first!.drop();
    t.equal(owners.ownerFor({ name: 'row/0' }, undefined), 'o');
  });
});

t.test('nor at all the scopes around it, before or after an inner one', async (t) => {
  const owners = new Owners();
  const steps: number[] = [];
  const count = () => steps.push(stepsOf(t, () => owners.ownerFor({ name: 'next' }, undefined)));
  const nest = (depth: number): void => {
    const scope = owners.scopeFor(undefined);
    const entry = hold(owners, `row/${depth}`, scope);
    owners.run(scope, () => {
      if (depth === 199) count();
      if (depth < 200) nest(depth + 1);
      if (depth === 199) count();
    });
    entry.held = undefined;
    entry.drop();
  };
  owners.run(owners.scopeFor('o'), () => nest(0));
  t.ok(Math.max(...steps) <= 2, `${steps}`);
});

t.test('the counts agree with a look at every entry, whatever came before', async (t) => {
  const isWithin = (scope: OwnerScope | undefined, other: OwnerScope): boolean =>
    scope !== undefined && (scope === other || isWithin(scope.parent, other));
  const step = fc.tuple(fc.nat(4), fc.nat(), fc.constantFrom('a', 'b', 'c', 'd'));
  const agrees = fc.property(fc.array(step, { maxLength: 40, size: 'max' }), (steps) => {
    const owners = new Owners();
    const scopes = [owners.scopeFor('o')!];
    const held = new Map<OwnerEntry, string>();
    for (const [kind, pick, name] of steps) {
      const scope = scopes.at(-1 - (pick % Math.min(3, scopes.length)))!;
      const isKept = [...held].every(
        ([entry, other]) => isWithin(scope, entry.scope!) && (entry.isLockedWork || other !== name),
      );
      if (owners.run(scope, () => owners.ownerFor({ name }, undefined) === 'o') !== isKept) {
        return false;
      }
      const inner = kind < 2 ? owners.run(scope, () => owners.scopeFor(undefined)) : undefined;
      if (inner !== undefined) scopes.push(inner);
      if (kind === 1 || kind === 2) {
        const entry = owners.run(scope, () => owners.enter({ name }, 'o', inner))!;
        entry.held = [name];
        held.set(entry, name);
      } else if (kind > 2 && held.size > 0) {
        const entry = [...held.keys()][pick % held.size]!;
        entry.held = undefined;
        entry.drop();
        held.delete(entry);
      }
    }
    owners.close();
    return true;
  });
  t.doesNotThrow(() => fc.assert(agrees, { numRuns: 1_000 }));
});
