/**
 * A shard's log gives the same state and events without the pauses of its leader. At the feature
 * level of the last release, it also does in that release (I11). old-logs/ has the lower levels.
 */
import assert from 'node:assert/strict';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { wordsOf } from '../../src/collections/bytes.js';
import { Prng } from '../../src/collections/prng.js';
import { LockMachine } from '../../src/core/locks/lock-machine.js';
import { hashToken, tokenIdOf } from '../../src/net/bearer-token.js';
import { Replayer } from '../../src/replica/snapshot/replay.js';
import { Commands, FEATURE_LEVEL_FLOOR, FEATURE_LEVEL_MAX } from '../../src/schema/commands.js';
import type { CommandRow } from '../../src/schema/define.js';
import { defaultSettings } from '../../src/schema/settings.js';
import { sized } from '../repo/size.js';
import { LinkedShards, ROOT, type Shard, secure } from '../unit/replica/sync/linked-shards.js';
import {
  buildOldCommit,
  LAST_RELEASE_COMMIT,
  LAST_RELEASE_LEVEL,
  testWithOldBuild,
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

testWithOldBuild(t, 'a node of the last release applies the exchange alike', async (t) => {
  const root = pathToFileURL(buildOldCommit('whole', LAST_RELEASE_COMMIT));
  const older = {
    ...(await import(`${root}/src/core/locks/lock-machine.js`)),
    ...(await import(`${root}/src/replica/snapshot/replay.js`)),
  };
  let conflicts = 0;
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    for (const shard of randomRun(seed, LAST_RELEASE_LEVEL)) {
      const expected = replay(older, shard);
      assert.deepEqual(replay(CURRENT, shard), expected, `seed ${seed}`);
      t.equal(shard.machine.digest(), expected[shard.state.appliedIndex - 1]?.digest);
      conflicts += shard.replica.syncStatus().conflicts.length;
    }
  }
  t.ok(conflicts > SEEDS, `${conflicts} writes have collided`);
});

for (const level of [FEATURE_LEVEL_FLOOR, FEATURE_LEVEL_MAX]) {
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
