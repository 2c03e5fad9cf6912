/** A session is handed over whole, whichever shards its locks are in. */
import t from 'tap';
import type { SessionCredentials, TakenOver } from '../../../../src/client/index.js';
import { CommandKind } from '../../../../src/schema/commands.js';
import { loneShards, sharded, WHO } from './lone-shards.js';

const NAMES = ['a/1', 'b/1', 'x'];

function namesOf(...taken: TakenOver[]): string[] {
  return taken.flatMap(({ leases }) => leases.map(({ name }) => name)).sort();
}

/** A session holds a lock in each shard, and a rival waits for each. */
async function contended() {
  const world = await sharded();
  const { main, b, client, run, connect, clock } = world;
  const session = await run(client.openSession());
  const saved: SessionCredentials = { id: session.id, secret: session.secret };
  main.move('b/', b);
  const leases = await run(Promise.all(NAMES.map((name) => client.acquire(name, { session }))));
  const [rival, successor] = [await connect(), await connect()];
  const stolen: string[] = [];
  for (const name of NAMES) {
    rival.acquire(name, { waitMs: 60_000 }).then(
      () => stolen.push(name),
      () => undefined,
    );
  }
  await clock.advance(200);
  return { ...world, session, saved, leases, successor, stolen };
}

t.test('what detach() returns delivers every lease, also through JSON', async (t) => {
  const { client, session, successor, stolen, run, clock } = await contended();
  const credentials = JSON.parse(JSON.stringify(session.detach()));
  await run(client.close());
  const taken = await run(successor.takeOverSession(credentials));
  t.strictSame(namesOf(taken), NAMES);
  t.equal(taken.session.leaseCount, 3);
  const tokens = taken.leases.map(({ token }) => token);
  t.strictSame(
    tokens,
    tokens.toSorted((left, right) => left - right),
  );
  await clock.advance(500);
  t.strictSame(stolen, []);
  await run(taken.session.close());
  await clock.advance(500);
  t.strictSame(stolen.sort(), NAMES, 'the new session has all the parts');
});

t.test('an id and a secret from before the move take over everything, and again', async (t) => {
  const { saved, successor, stolen, run, connect, clock } = await contended();
  const { session, leases } = await run(successor.takeOverSession(saved));
  t.strictSame(namesOf({ session, leases }), NAMES);
  const third = (await connect()).takeOverSession({ id: session.id, secret: session.secret });
  t.strictSame(namesOf(await run(third)), NAMES);
  await clock.advance(1_000);
  t.strictSame(stolen, []);
});

t.test('they do so for a successor that has not heard of the shards', async (t) => {
  const { main, a, run, connect, join } = loneShards();
  const [old, successor] = [await connect(), await connect()];
  const session = await run(old.openSession());
  const saved = { id: session.id, secret: session.secret };
  join();
  main.move('a/', a);
  await run(old.acquire('a/1', { session }));
  t.strictSame(namesOf(await run(successor.takeOverSession(saved))), ['a/1']);
});

t.test('a shard in which the session has no part may be down', async (t) => {
  const { b, client, run, connect } = await sharded();
  const session = await run(client.openSession());
  await run(client.acquire('a/1', { session }));
  b.stop();
  const taking = (await connect()).takeOverSession({ id: session.id, secret: session.secret });
  t.strictSame(namesOf(await run(taking)), ['a/1']);
});

t.test('a part holds no lock until the first part knows of it', async (t) => {
  const { main, a, client, network, run, fails, connect } = await sharded();
  const session = await run(client.openSession());
  main.stop();
  const error = await fails(client.acquire('a/1', { session }), 'DEADLINE_PASSED');
  t.strictSame([error.outcome, a.count(CommandKind.Acquire)], ['none', 0]);
  network.down.clear();
  await run(client.acquire('a/1', { session }));
  t.equal(a.count(CommandKind.SessionOpen), 1);
  const taking = (await connect()).takeOverSession({ id: session.id, secret: session.secret });
  t.strictSame(namesOf(await run(taking)), ['a/1']);
});

for (const way of ['in turn', 'at once']) {
  t.test(`the id and the secret of each part give each lease once: ${way}`, async (t) => {
    const { session, successor, run } = await contended();
    const takings: Promise<TakenOver>[] = [];
    for (const { id, secret } of session.parts) {
      takings.push(successor.takeOverSession({ id, secret }));
      if (way === 'in turn') await run(Promise.all(takings));
    }
    t.strictSame(namesOf(...(await run(Promise.all(takings)))), NAMES);
  });
}

t.test('a listener that cleans up during detach() frees no lock', async (t) => {
  const { session, leases, successor, run, clock } = await contended();
  for (const { signal } of leases) {
    signal.addEventListener('abort', () => leases.map((lease) => lease.release()));
  }
  const credentials = session.detach();
  await clock.advance(200);
  t.strictSame(namesOf(await run(successor.takeOverSession(credentials))), NAMES);
});

for (const order of ['first to last', 'last to first']) {
  t.test(`a process that loses one part frees no other: ${order}`, async (t) => {
    const { client, session, leases, successor, stolen, run, clock } = await contended();
    const cleanUp = (): unknown => [...leases.map((lease) => lease.release()), session.close()];
    for (const { signal } of [session, ...leases]) signal.addEventListener('abort', cleanUp);
    const taken: TakenOver[] = [];
    for (const part of order === 'first to last' ? session.parts : session.parts.reverse()) {
      taken.push(await run(successor.takeOverSession(part)));
      t.strictSame(
        taken.at(-1)?.leases.map(({ shard }) => shard),
        [part.shard],
      );
      await clock.advance(1_000);
      t.equal(session.state, 'lost');
    }
    await run(client.close());
    t.strictSame([namesOf(...taken), stolen], [NAMES, []]);
  });
}

t.test('a program that goes on with the further parts gets each lease once', async (t) => {
  const { session, successor, run, fails } = await contended();
  const whole = await run(successor.takeOverSession(session.detach()));
  for (const part of session.parts.slice(1)) {
    const again = await run(successor.takeOverSession(part));
    t.strictSame([again.session.id, again.leases], [whole.session.id, []]);
    await fails(successor.takeOverSession(part), 'SESSION_EXPIRED');
  }
});

t.test('an operator who ends one part frees the locks of all', async (t) => {
  const { session, successor, stolen, run, clock } = await contended();
  await run(successor.admin.expireSession(session.id, WHO));
  await clock.advance(12_000);
  t.strictSame(stolen.sort(), NAMES);
});

t.test('a take-over changes nothing while the shard of a part is down', async (t) => {
  const { a, network, session, successor, run, fails } = await contended();
  const credentials = session.detach();
  a.stop();
  const error = await fails(
    successor.takeOverSession(credentials, { deadlineMs: 1_000 }),
    'NO_QUORUM',
  );
  t.equal(error.outcome, 'none');
  network.down.clear();
  t.strictSame(namesOf(await run(successor.takeOverSession(credentials))), NAMES);
});

t.test('a part that has ended takes only its own leases with it', async (t) => {
  const { session, successor, run } = await contended();
  const credentials = session.detach();
  await run(
    successor.admin.expireSession(session.parts.find((each) => each.shard === 'a')!.id, WHO),
  );
  t.strictSame(namesOf(await run(successor.takeOverSession(credentials))), ['b/1', 'x']);
});

t.test('malformed or wrong credentials change nothing', async (t) => {
  const { session, saved, successor, run, fails } = await contended();
  const credentials = session.detach();
  for (const parts of ['x', [null], [{ id: saved.id, secret: 'short' }]]) {
    await fails(successor.takeOverSession({ ...saved, parts } as never), 'BAD_REQUEST');
  }
  await fails(successor.takeOverSession({ ...credentials, secret: '1'.repeat(32) }), 'FORBIDDEN');
  t.strictSame(namesOf(await run(successor.takeOverSession(credentials))), NAMES);
});
