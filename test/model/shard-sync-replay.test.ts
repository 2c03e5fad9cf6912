/**
 * A shard's log gives the same state and events without the pauses of its leader. At a released
 * feature level, it also does in the release of that level (I11).
 */
import assert from 'node:assert/strict';
import { pathToFileURL } from 'node:url';
import t, { type Test } from 'tap';
import { wordsOf } from '../../src/collections/bytes.js';
import { Prng } from '../../src/collections/prng.js';
import { LockMachine } from '../../src/core/locks/lock-machine.js';
import { hashToken, tokenIdOf } from '../../src/net/bearer-token.js';
import { Replayer } from '../../src/replica/snapshot/replay.js';
import { Commands } from '../../src/schema/commands.js';
import type { CommandRow } from '../../src/schema/define.js';
import { defaultSettings } from '../../src/schema/settings.js';
import { sized } from '../repo/size.js';
import { LinkedShards, ROOT, type Shard, secure } from '../unit/replica/sync/linked-shards.js';
import { REMOVALS, reviveGrants } from '../unit/replica/sync/revived-grants.js';
import {
  buildOldCommit,
  LAST_RELEASE_COMMIT,
  LAST_RELEASE_LEVEL,
  LEVEL_10_COMMIT,
  testWithOldBuild,
  VERSION_0_4_COMMIT,
} from './older-build.js';

const SEEDS = sized(4, 24);
const STEPS = sized(60, 250);
const CURRENT = { LockMachine, Replayer };

/** Administrators change each other's access at random, while shards are cut off and come back. */
function randomRun(seed: number, level: number): Shard[] {
  const random = new Prng(seed);
  const pick = <Item>(...items: Item[]): Item => items[random.below(items.length)] as Item;
  const shards = new LinkedShards(2 + (seed % 2), secure, { level, applyStepsMax: pick(64, 999) });
  const tokens = ['token'];
  if (seed % 4 > 0) shards.pass(1_000);
  for (let step = 0; step < STEPS; step += 1) {
    const [subject, recent] = [pick('ann', 'bob'), pick(...tokens.slice(-3))];
    const [command, fields] = pick<[CommandRow, object]>(
      [Commands.PrincipalSet, { subject, roles: pick('admin', 'admin', 'jobs') }],
      [Commands.PrincipalSet, { subject, roles: 'admin', tenant: pick('a', 'b') }],
      [Commands.PrincipalRemove, { subject }],
      [Commands.TokenAdd, { subject, tokenHash: hashToken(`token ${step}`) }],
      [Commands.TokenRevoke, { subject: tokenIdOf(recent) }],
      [
        pick<CommandRow>(Commands.RoleGrant, Commands.RoleRevoke),
        { subject: 'jobs', verbs: 'auth' },
      ],
      [pick<CommandRow>(Commands.Disable, Commands.Enable), { name: pick('x', 'y') }],
      [Commands.QuotaSet, { scope: 'lock', subject: 'a', rateMax: 1 + random.below(3) }],
    );
    if (command === Commands.TokenAdd) tokens.push(`token ${step}`);
    for (const shard of pick(shards.all, [pick(...shards.all)])) {
      shard.settle(() => shard.state.appliedIndex === shard.log.length);
      const caller = shard.as(shard.accepts(recent) ? recent : ROOT);
      shard.request(`step ${step}`, command, fields, caller);
      caller.close();
    }
    if (random.below(10) === 0) pick(...shards.all).isCut = pick(true, false, false);
    shards.pass(pick(0, 0, 100, 1_500));
  }
  for (const shard of shards.all) shard.isCut = false;
  shards.pass();
  return shards.all;
}

/** The digest and the events after each entry. */
function replay(build: typeof CURRENT, { log, idByte }: Shard) {
  const key = wordsOf(new Uint8Array(16).fill(idByte));
  const machine = new build.LockMachine(defaultSettings(), key);
  const replayer = new build.Replayer(machine);
  return log.map(({ index, data }) => {
    replayer.apply(index, data);
    const events = Array.from({ length: machine.events.count }, (_, at) => {
      const { kind, revision, cause, principal, place } = machine.events.at(at);
      return [kind, revision, cause, principal, place];
    });
    return { index, events, digest: machine.digest() };
  });
}

async function compareWithRelease(t: Test, commit: string, level: number): Promise<void> {
  const root = pathToFileURL(buildOldCommit('whole', commit));
  const older = {
    ...(await import(`${root}/src/core/locks/lock-machine.js`)),
    ...(await import(`${root}/src/replica/snapshot/replay.js`)),
  };
  let conflicts = 0;
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    for (const shard of randomRun(seed, level)) {
      const expected = replay(older, shard);
      assert.deepEqual(replay(CURRENT, shard), expected, `seed ${seed}`);
      t.equal(shard.machine.digest(), expected[shard.state.appliedIndex - 1]?.digest);
      conflicts += shard.replica.syncStatus().conflicts.length;
    }
  }
  t.ok(conflicts > SEEDS, `${conflicts} writes have collided`);
  if (level !== 11) return;
  // Level 12 changes the outcome of these. A shard at level 11 keeps it, also beside one at 12.
  for (const [name, removal] of Object.entries(REMOVALS)) {
    for (const levels of [
      [11, 12],
      [12, 11],
    ]) {
      const shard = reviveGrants(removal, levels).shards.all[levels.indexOf(11)]!;
      t.strictSame(replay(CURRENT, shard), replay(older, shard), `a ${name} at levels ${levels}`);
    }
  }
}

for (const [commit, level] of [
  [LEVEL_10_COMMIT, 10],
  [VERSION_0_4_COMMIT, 11],
  [LAST_RELEASE_COMMIT, LAST_RELEASE_LEVEL],
] as const) {
  const name = `at level ${level}, a node of ${commit.slice(0, 7)} applies the exchange alike`;
  testWithOldBuild(t, name, (t) => compareWithRelease(t, commit, level));
}

for (const level of [11, 12]) {
  t.test(`at level ${level}, pauses change nothing, and the shards agree`, async (t) => {
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const all = randomRun(seed, level);
      for (const shard of all) {
        t.equal(
          shard.machine.digest(),
          replay(CURRENT, shard)[shard.state.appliedIndex - 1]?.digest,
        );
        // The other seeds make changes before the exchange has begun, and those do not spread.
        if (seed % 4 > 0) t.strictSame(shard.config, all[0]?.config, `seed ${seed}`);
      }
    }
  });
}
