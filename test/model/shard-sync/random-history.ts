/** Long random runs of the model, with few names, so that many changes collide. */
import { Prng } from '../../../src/collections/prng.js';
import { idOf, includes, inOrder, type SharedChange } from '../../../src/core/locks/sync/journal.js';
import { type Config, firstWorld, pull, type Request, run, type Shard } from './world.js';

export const START: Config = {
  'principal/ann': true,
  'member/ann/admin': true,
  'issuer/ci': { keys: 0 },
  'open/': true,
};

function drawRequest(random: Prng, name: string): Request {
  const pick = <Item>(...items: Item[]): Item => items[random.below(items.length)] as Item;
  const who = pick('ann', 'bob');
  const [principal, member] = [`principal/${who}`, `member/${who}/admin`];
  const by = pick([], [], ['open/'], ['issuer/ci'], ['principal/ann', 'member/ann/admin']);
  const change = pick<Pick<Request, 'sets' | 'needs'>>(
    { sets: { [principal]: true, [member]: true } },
    { sets: { [`${who}*`]: null } },
    { sets: { [member]: pick(true, true, null) }, needs: [principal] },
    { sets: { [`tenant/${who}`]: pick('a', 'b') }, needs: [principal] },
    { sets: { 'issuer/ci': pick({ keys: 0 }, { keys: 1 }, null) } },
    { sets: { 'open/': pick(true, true, null) } },
    { sets: { 'disabled/name/x': pick(true, null) } },
    { sets: { [`quota/${random.below(3)}`]: { rate: random.below(3) } } },
    { sets: { [`quota/${name}`]: { rate: 1 } } },
  );
  return { name, by, ...change };
}

/**
 * Yields a shard each time that it has asked another, with every change that it has ever had. In
 * the end, the shards exchange all that is left.
 */
export function* randomHistory(seed: number, steps: number): Generator<[Shard, SharedChange[]]> {
  const random = new Prng(seed);
  const count = 2 + random.below(3);
  const world = firstWorld(count, START);
  const [all, copies] = [new Map<string, SharedChange>(), [] as [number, Request][]];
  const [pullShare, copyShare] = [35 + random.below(45), random.below(101)];
  const send = (at: number, request: Request): void => {
    run(world, at, request);
    for (const change of world.shards[at]!.journal) all.set(idOf(change), change);
  };
  const ask = (to: number, offset: number, changesMax: number): [Shard, SharedChange[]] => {
    const shard = world.shards[to]!;
    pull(world, to, (to + offset) % count, changesMax);
    return [shard, inOrder([...all.values()].filter((change) => includes(shard.seen, change)))];
  };
  for (let step = 0; step < steps; step += 1) {
    const at = random.below(count);
    if (random.below(100) < pullShare) yield ask(at, 1 + random.below(count - 1), random.below(8));
    else if (copies.length > 0 && random.below(4) > 0) {
      send(...copies.splice(random.below(copies.length), 1)[0]!);
    } else {
      const request = drawRequest(random, `r${step}`);
      send(at, request);
      if (random.below(100) >= copyShare) continue;
      for (const other of world.shards.keys()) if (other !== at) copies.push([other, request]);
    }
  }
  for (let turn = 0; turn < 2 * count; turn += 1) {
    for (let offset = 1; offset < count; offset += 1) yield ask(turn % count, offset, Infinity);
  }
}
