/** What the operator does in each theme, once the shards are added. */
import { summaryOf } from '../../../src/schema/shards/table.js';
import { pick } from '../client/plan.js';
import { AccessScripts } from './access/scripts.js';
import type { Backup, ShardOperator } from './operator.js';
import {
  DEADLINE_MS,
  LOCKS,
  NAMES,
  PREFIXES,
  QUIET,
  SHARD_THEMES,
  type ShardTheme,
  TTL_MS_MAX,
} from './plan.js';
import type { ShardsScene } from './scene.js';
import { IN_TIME, User } from './user.js';

type Script = (scene: ShardsScene, operator: ShardOperator, users: User[]) => Promise<void>;

const RESTORES = ['target', 'source', 'all', 'twice', 'two'] as const;
const FAST_CLOCKS_EVERY = 5;
const OUTAGE_MS = DEADLINE_MS + 1_000;

function ownerOf(scene: ShardsScene, name: string): string {
  return scene.ownership.ownerOf(name)?.name ?? 'main';
}

function outwaitDetours(scene: ShardsScene): Promise<boolean> {
  return scene.until(10_000, () =>
    [...scene.shards.values()].every(({ machine }) => machine.now >= machine.shards.detourUntil),
  );
}

async function join(scene: ShardsScene, users: User[]): Promise<User> {
  const user = await User.start(scene);
  users.push(user);
  return user;
}

const moves: Script = async (scene, operator) => {
  const { world, plan } = scene;
  for (let left = world.between(3, 5); left > 0; left -= 1) {
    const isDouble = !plan.isCalm && world.chance(0.3);
    await Promise.all([operator.moveAtRandom(), isDouble && operator.moveAtRandom()]);
    if (world.chance(0.3)) await operator.sync();
    await scene.sleep(0, 300);
  }
};

/** The only fault is one shard's outage. A new client and one with an old map work during it. */
const cutOff: Script = async (scene, operator, users) => {
  const { world } = scene;
  const stale = await User.start(scene);
  await operator.move('', operator.shardNames);
  await operator.move('eu/', [operator.drawShard()], { pauseMs: 200 });
  await outwaitDetours(scene);
  // A request stays with the shard that it was sent to, so those under an old map must be over.
  for (const { client } of users) await client.shards(IN_TIME);
  await scene.sleep(100);
  const site = scene.shard(operator.drawShard());
  const names = NAMES.filter((name) => ownerOf(scene, name) === site.name);
  const isStopped = world.chance(0.5);
  scene.history.outage = { names, fromUs: world.nowUs };
  scene.fault(isStopped ? 'shard stop' : 'cut-off', site.name);
  if (isStopped) scene.crash(site, site.cluster.nodes, OUTAGE_MS);
  else scene.cutOff(site, OUTAGE_MS);
  const over = scene.sleep(OUTAGE_MS);
  await scene.sleep(20);
  for (const user of [await join(scene, users), ...(isStopped ? [stale] : [])]) {
    for (const name of LOCKS) if (!names.includes(name)) await user.visit(name, {});
  }
  users.push(stale);
  await over;
};

/** A free-form id is retried while its name moves on, first at a shard that has never seen it. */
const retries: Script = async (scene, operator, users) => {
  const second = operator.drawShard('main');
  const third = second === 's1' ? 's2' : 's1';
  const stale = await join(scene, users);
  await operator.move(QUIET.prefix, [second]);
  await operator.moveAtRandom();
  await outwaitDetours(scene);
  const user = await join(scene, users);
  const options = { session: null, requestId: user.newTag() };
  await user.visit(QUIET.name, options);
  for (const to of [third, operator.drawShard(third), operator.drawShard()]) {
    await operator.move(QUIET.prefix, [to], { timeoutMs: 30 });
    await stale.visit(QUIET.name, options);
  }
};

/** Prefixes that only some shards know, and a removal that races with a move to that shard. */
const layouts: Script = async (scene, operator) => {
  const { world } = scene;
  const aim = { step: 'at shard_layout', fate: 'unsent', skips: world.between(1, 2) } as const;
  await operator.move('eu/', [operator.drawShard('main')], {}, aim);
  await Promise.all([operator.move('', [operator.drawShard('main')]), operator.moveAtRandom()]);
  const name = operator.drawShard('main');
  let rival: Promise<unknown> | undefined;
  await operator.insist(async () => {
    for (const prefix of PREFIXES) {
      const { tables, self } = scene.shard(name).machine.shards;
      const table = tables.filter((each) => each.prefix === prefix);
      if (!summaryOf(table).slots.has(self)) continue;
      await operator.move(prefix, ['main'], { pauseMs: 1_000, timeoutMs: 1_000 });
    }
    rival ??= operator.move(pick(world, PREFIXES), [name], { timeoutMs: 1 });
    await scene.sleep(0, pick(world, [1, 30]));
    const result = await operator.remove(name);
    if (result !== 'done') await operator.sync();
    return result;
  });
  await rival;
  if (world.chance(0.5)) await operator.add(operator.startCluster(pick(world, [name, 's3'])));
  await operator.moveAtRandom();
};

/** Shards are restored from before their moves: one, one twice, two, or all. */
const restores: Script = async (scene, operator, users) => {
  const { world, plan } = scene;
  const backups = new Map<string, Backup>();
  for (const name of operator.shardNames) backups.set(name, await operator.backUp(name));
  // Tokens that are ahead of the clock need --revision-floor once every record of them is lost.
  const restore = (name: string): void => {
    const from = plan.isAheadOfClock || world.chance(0.7) ? name : operator.drawShard();
    operator.restore(name, backups.get(from) as Backup);
  };
  const target = operator.drawShard('main');
  await operator.move('', [target]);
  if (world.chance(0.3)) void operator.moveAtRandom();
  const holder = await join(scene, users);
  const kind = RESTORES[Math.floor(world.seed / SHARD_THEMES.length) % RESTORES.length];
  const last = kind === 'source' ? 'main' : target;
  if (kind === 'twice') {
    // The target takes all the load, so that its counter outruns the others between the restores.
    await operator.move('', [target], { pauseMs: 1_000, timeoutMs: 1_000 });
    restore(target);
    await operator.rejoin();
  } else if (kind === 'all') {
    for (const name of operator.shardNames) if (name !== target) restore(name);
  } else if (kind === 'two') {
    restore(operator.drawShard(target));
    void operator.rejoin();
  }
  await (kind === 'twice' || kind === 'all' ? scene.sleep(TTL_MS_MAX + 500) : scene.sleep(0, 600));
  if (kind !== 'twice' && world.seed % FAST_CLOCKS_EVERY === 0) {
    await operator.electWithFastClocks(last);
  }
  // This lease outlives its cluster, and another client asks for the name as early as it can.
  const lease = await holder.acquire([QUIET.name], { session: null });
  if (lease !== undefined) void holder.hold(lease, TTL_MS_MAX).then(() => holder.release(lease));
  restore(last);
  if (world.chance(0.2)) void operator.rejoin();
  await operator.insist(() => operator.rejoin());
  await operator.move('', [operator.drawShard(last)], { timeoutMs: 1 });
  await (await join(scene, users)).visit(QUIET.name, { session: null });
};

/** A row and an acquire in a session arrive after their name has moved away and back. */
const lateRows: Script = async (scene, operator, users) => {
  const user = await User.start(scene);
  const to = operator.drawShard('main');
  await user.visit(QUIET.name, {});
  await operator.move(QUIET.prefix, [to], {}, { step: 'at shard_copy', fate: 'late' });
  await operator.sync();
  for (const socket of user.sockets) socket.strand();
  await user.visit(QUIET.name, {});
  await operator.move(QUIET.prefix, ['main']);
  await Promise.all([operator.moveAtRandom(), scene.sleep(2_200)]);
  users.push(user);
};

/** A source is lost with the only record of a give. A late copy or a later backup still has it. */
const lostGives: Script = async (scene, operator) => {
  const { world } = scene;
  if (world.chance(0.5)) await operator.moveAtRandom();
  const source = ownerOf(scene, 'a');
  const before = await operator.backUp(source);
  await operator.move(
    '',
    [operator.drawShard(source)],
    {},
    { step: 'at shard_copy', fate: 'late' },
  );
  const after = await operator.backUp(source);
  operator.restore(source, before);
  await operator.insist(() => operator.rejoin());
  await scene.sleep(TTL_MS_MAX + 400);
  if (world.chance(0.5)) operator.restore(source, after);
};

export const SCRIPTS: Record<ShardTheme, Script> = {
  access: (scene, operator) => new AccessScripts(scene, operator).play(false),
  'restored access': (scene, operator) => new AccessScripts(scene, operator).play(true),
  moves,
  'cut-off': cutOff,
  retries,
  layouts,
  restores,
  'late rows': lateRows,
  'lost gives': lostGives,
};
