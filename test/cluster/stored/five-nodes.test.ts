/**
 * Five unequal directories of each release come up as one cluster. Three nodes start first, so the
 * test decides whether the entry that only the old leader has is committed or replaced.
 */
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { type Client, connect } from '../../../src/client/index.js';
import { FEATURE_LEVEL_FLOOR, FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { LAST_RELEASE_COMMIT } from '../../model/older-build.js';
import { CLUSTER_START_MS_MAX, Cluster } from '../harness/cluster.js';
import { programWithoutExpiry } from '../harness/patched-clocks.js';
import { waitFor } from '../harness/wait-for.js';
import type { FiveContents } from './archives.js';
import { RELEASES, type Release } from './releases.js';
import { PATIENT, releaseById, Unpacked } from './unpacked.js';

/** Nobody keeps the stored sessions and waits alive, so a slow machine would lose them. */
const WITHOUT_EXPIRY = programWithoutExpiry(t);

/** The token of each lock that is held. */
async function heldTokens(client: Client, names: readonly string[]) {
  const locks = await Promise.all(names.map((name) => client.get(name, PATIENT)));
  return Object.fromEntries(
    locks.flatMap(({ holder }, at) => (holder ? [[names[at], holder.token]] : [])),
  );
}

async function checkTicket(t: Test, client: Client, ticket: string): Promise<void> {
  await t.rejects(client.acquire('sent', { waitMs: 0, ...PATIENT }), { code: 'LOCK_BUSY' });
  const resumed = await client.resume(ticket, PATIENT);
  t.equal((await client.get('sent', PATIENT)).holder?.token, resumed.token, 'the ticket works');
  await resumed.release(PATIENT);
}

async function open(t: Test, release: Release, keepsEntry: boolean): Promise<void> {
  const stored = new Unpacked<FiveContents>(t, `five-${release.name}`);
  const { revision, tokens, leaseId, ticket, nodeIds } = stored.contents;
  const { complete, ahead } = nodeIds;
  const winner = keepsEntry ? ahead : complete[0];
  const late = new Set([...complete, ahead].filter((nodeId) => nodeId !== winner));
  const cluster = await Cluster.start({
    test: t,
    waitsForLeader: false,
    nodeProgram: () => WITHOUT_EXPIRY,
    nodePrefix: (nodeId) => (late.has(nodeId) ? ['true'] : []), // `true` ignores its arguments
    prepareDirectory: (id, to) => fs.renameSync(stored.at(`node-${id}`), path.join(to, 'data')),
  });
  const leader = await cluster.leader(CLUSTER_START_MS_MAX);
  t.equal(leader, winner, 'the only node with every acknowledged entry leads');
  t.equal(
    (await cluster.status(leader)).featureLevel,
    Math.max(release.level, FEATURE_LEVEL_FLOOR),
  );

  await using client = await connect({ endpoints: cluster.endpoints, ...PATIENT });
  const names = [...Object.keys(tokens), 'released', 'uncommitted'];
  const held = { ...tokens, ...(keepsEntry && { uncommitted: revision + 1 }) };
  t.strictSame(await heldTokens(client, names), held, 'three nodes have every lease');
  t.equal(await releaseById(cluster.httpUrl(leader), leaseId), 200, 'an old lease id works');
  const granted = (await client.get('wanted', PATIENT)).holder!.token;
  t.ok(granted > Math.max(revision, ...Object.values(held)), 'the waiter gets a greater token');
  if (ticket !== undefined) await checkTicket(t, client, ticket);
  t.equal((await cluster.settled(PATIENT.deadlineMs)).length, 3, 'three nodes have one digest');
  // The other two would only catch up, as the first two have.
  if (keepsEntry) return;

  const others = [...late];
  late.clear();
  await Promise.all(others.map((nodeId) => cluster.restart(nodeId)));
  const isRaised = async () => (await cluster.status(leader)).featureLevel === FEATURE_LEVEL_MAX;
  await waitFor('the newest level', isRaised, PATIENT.deadlineMs);
  const { token } = await client.acquire('released', { ttlMs: 600_000, ...PATIENT });
  t.ok(token > granted, 'tokens go on rising');
  t.strictSame(await heldTokens(client, names), { ...held, wanted: granted, released: token });
  t.equal((await cluster.settled(PATIENT.deadlineMs)).length, 5, 'five nodes have one digest');
}

t.test('the last release is recorded', async (t) => {
  t.ok(RELEASES.some(({ commit }) => commit === LAST_RELEASE_COMMIT));
});

for (const release of RELEASES) {
  t.test(`${release.name}: the uncommitted entry is replaced`, (t) => open(t, release, false));
  t.test(`${release.name}: the uncommitted entry is committed`, (t) => open(t, release, true));
}
