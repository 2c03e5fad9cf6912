/** Exchanges between shards. Each scene returns the shards whose logs are recorded. */
import { Prng } from '../../../../src/collections/prng.js';
import { RESTORED_REVISION_MAX } from '../../../../src/limits.js';
import { hashToken, tokenIdOf } from '../../../../src/net/bearer-token.js';
import { Commands } from '../../../../src/schema/commands.js';
import type { CommandRow } from '../../../../src/schema/define.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import type { LinkedShards, Shard } from '../../../unit/replica/sync/linked-shards.js';
import { RECORDED_ROOT, type StoredSnapshot } from '../records.js';
import { snapshotOf } from '../trace.js';
import { harness, type Release } from './builds.js';

/** The log of a restored shard does not give its state, so its record begins with a snapshot. */
export const starts = new Map<Shard, StoredSnapshot>();

/** Requests are then remembered for longer than their changes stay in the journal. */
const LONG_RETENTION = 'resultRetentionMs=600000';

function request(shard: Shard, id: string, command: CommandRow, fields: object, token: string) {
  const caller = shard.as(token);
  const all = { actor: 'test', reason: 'a test', ...fields };
  caller.call(operationOf(command, all as never, { request: id }));
  caller.close();
}

function addToken(shard: Shard, subject: string, token: string): void {
  shard.change(Commands.TokenAdd, { subject, tokenHash: hashToken(token) });
}

/** Administrators change each other's access at random, while shards are cut off and come back. */
export function randomRun(release: Release, seed: number): Shard[] {
  const random = new Prng(seed);
  const pick = <Item>(...items: Item[]): Item => items[random.below(items.length)] as Item;
  const options = { applyStepsMax: pick(64, 999) };
  const shards = new release.LinkedShards(2 + (seed % 2), release.secure, options);
  const tokens = ['token'];
  if (seed % 4 > 0) shards.pass(1_000);
  for (let step = 0; step < 60; step += 1) {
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
      request(
        shard,
        `step ${step}`,
        command,
        fields,
        shard.accepts(recent) ? recent : RECORDED_ROOT,
      );
    }
    if (random.below(10) === 0) pick(...shards.all).isCut = pick(true, false, false);
    shards.pass(pick(0, 0, 100, 1_500));
  }
  for (const shard of shards.all) shard.isCut = false;
  shards.pass();
  return shards.all;
}

/** Copies of requests, a caller with a role of its own, and a new secret. */
export function copies(release: Release): Shard[] {
  const { shards, main, s1 } = release.linked();
  main.change(Commands.RoleGrant, { subject: 'jobs', verbs: 'auth' });
  main.change(Commands.PrincipalSet, { subject: 'ann', roles: 'jobs' });
  main.change(Commands.PrincipalSet, { subject: 'bob', roles: 'app' });
  for (const token of ['first', 'second']) addToken(main, 'ann', token);
  shards.pass();
  // Only the copy at main loses its credential.
  s1.isCut = true;
  const grant = { subject: 'more', verbs: 'lock' };
  request(main, 'grant', Commands.RoleGrant, grant, 'first');
  request(s1, 'grant', Commands.RoleGrant, grant, 'second');
  s1.change(Commands.TokenRevoke, { subject: tokenIdOf('first') });
  // The first copy misses a role, and the second comes late.
  main.change(Commands.PrincipalSet, { subject: 'bob', roles: 'app,admin' });
  const demotion = { subject: 'bob', roles: '' };
  request(s1, 'demote', Commands.PrincipalSet, demotion, RECORDED_ROOT);
  s1.isCut = false;
  shards.pass();
  request(main, 'demote', Commands.PrincipalSet, demotion, RECORDED_ROOT);
  main.change(Commands.ShardRotate);
  shards.pass();
  return shards.all;
}

/** Changes become old enough to leave the journal, while later ones relate to them. */
export function agingJournal(release: Release): Shard[] {
  const { shards, main, s1 } = release.linked();
  main.change(Commands.SettingsSet, { changes: LONG_RETENTION });
  main.change(Commands.PrincipalSet, { subject: 'ann', roles: 'admin' });
  addToken(main, 'ann', 'first');
  const quota = { scope: 'lock', subject: 'a' };
  main.change(Commands.QuotaSet, { ...quota, rateMax: 1 });
  shards.pass(20_000);
  // A later write of the same quota is discarded.
  s1.isCut = true;
  s1.change(Commands.TokenRevoke, { subject: tokenIdOf('first') });
  request(main, 'quota', Commands.QuotaSet, { ...quota, rateMax: 2 }, 'first');
  s1.isCut = false;
  shards.pass(10_000);
  // Two concurrent changes differ in age.
  s1.isCut = true;
  main.change(Commands.Disable, { name: 'early' });
  shards.pass(20_000);
  s1.change(Commands.Disable, { name: 'late' });
  s1.isCut = false;
  shards.pass(45_000);
  main.change(Commands.Disable, { name: 'last' });
  shards.pass();
  return shards.all;
}

/** A restored shard narrows access while it starts, and main grants more meanwhile. */
export function restored(release: Release, disabledCount: number): Shard[] {
  const prepare = (shard: Shard): void => {
    release.secure(shard);
    shard.change(Commands.RoleGrant, { subject: 'jobs', verbs: 'lock' });
    shard.change(Commands.PrincipalSet, { subject: 'bob' });
  };
  const { shards, main, s1: lost } = release.linked(2, prepare);
  lost.isCut = true;
  lost.change(Commands.Disable, { name: 'again' });
  const s1 = shards.restore({ 1: lost.backUp() }, prepare)[1]!;
  s1.settle(() => s1.state.appliedIndex === s1.log.length);
  starts.set(s1, snapshotOf(s1.machine, 0));
  s1.change(Commands.Disable, { name: 'again' });
  const disable = (at: number) =>
    operationOf(
      Commands.Disable,
      { name: `n${at}`, actor: 'a', reason: 'r' },
      { request: `d${at}` },
    );
  if (disabledCount > 0)
    s1.root.burst(Array.from({ length: disabledCount }, (_, at) => disable(at)));
  s1.change(Commands.PrincipalRemove, { subject: 'bob' });
  s1.change(Commands.RoleRemove, { subject: 'jobs' });
  if (disabledCount > 0) {
    // The journal creates both again, so that the removals have more to take away.
    main.change(Commands.PrincipalRemove, { subject: 'bob' });
    main.change(Commands.RoleRemove, { subject: 'jobs' });
    main.change(Commands.PrincipalSet, { subject: 'bob' });
  }
  addToken(main, 'bob', 'the token of bob');
  main.change(Commands.PrincipalSet, { subject: 'bob', roles: 'app' });
  main.change(Commands.RoleGrant, { subject: 'jobs', verbs: 'watch' });
  main.change(Commands.PrincipalSet, { subject: 'eve', roles: 'jobs' });
  main.change(Commands.AuthEnable, { roles: 'jobs' });
  shards.pass();
  return disabledCount > 0 ? [s1] : [main, s1];
}

function restart(shard: Shard): void {
  shard.start(false);
  shard.lead();
  shard.connectRoot();
}

/** Both shards store a wrong address for s1, with a version that may be the highest. */
export function wrongAddress(release: Release, version: number): Shard[] {
  const { shards, s1 } = release.linked();
  const wrong = { ...s1.record, version, addresses: ['elsewhere:1'] };
  for (const shard of shards.all) shard.learn(wrong);
  return shards.all;
}

/** A member moves, and an operator changes an address, when the version is the highest. */
export function highestVersion(release: Release): Shard[] {
  const { shards, main } = release.linked();
  main.learn({ ...main.record, version: RESTORED_REVISION_MAX, addresses: ['host:1', 'c:1'] });
  harness.client = 'c:2';
  restart(main);
  harness.client = 'c:1';
  shards.pass();
  main.learn({ ...main.record, version: 0 });
  return [main];
}

/** Adds a shard that is held at `level`. */
export function addShard(release: Release, shards: LinkedShards, level: number): Shard[] {
  const added = new release.Shard(2, 3, { level });
  release.secure(added);
  shards.all.push(added);
  Reflect.get(shards, 'join').call(shards);
  shards.pass();
  return [added];
}

/** The changes of level 10 leave the journal at level 11. */
export function upgrade(release: Release): Shard[] {
  const { shards, main, s1 } = release.linked(2, release.secure, { level: 10 });
  main.change(Commands.SettingsSet, { changes: LONG_RETENTION });
  main.change(Commands.PrincipalSet, { subject: 'ann', roles: 'app' });
  shards.pass();
  for (const shard of [main, s1]) {
    shard.restart(11);
    shard.change(Commands.PrincipalSet, { subject: `of-${shard.number}` });
    shards.pass();
  }
  shards.pass(65_000);
  return shards.all;
}
