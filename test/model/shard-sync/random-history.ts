/** Long random runs of the model, with few names, so that many changes collide. */
import { Prng } from '../../../src/collections/prng.js';
import {
  idOf,
  includes,
  inOrder,
  type SharedChange,
} from '../../../src/core/locks/sync/journal.js';
import { type Config, firstWorld, pull, type Request, run, type Shard } from './world.js';

export const START: Config = {
  'principal/ann': true,
  'member/ann/admin': true,
  'issuer/ci': { keys: 0 },
  'open/': true,
  'role/jobs': true,
};

/** Each run uses only the first `kinds` kinds of requests, so that the small ones collide most. */
function drawRequest(random: Prng, name: string, config: Config, kinds: number): Request {
  const pick = <Item>(...items: Item[]): Item => items[random.below(items.length)] as Item;
  const toggled = (key: string): Config => ({ [key]: key in config ? null : true });
  const [principal, member] = ['principal/ann', 'member/ann/admin'];
  const by = ['open/', 'issuer/ci', member].filter((key) => key in config && pick(true, false));
  const changes: Pick<Request, 'sets' | 'needs'>[] = [
    { sets: { [`quota/${name}`]: { rate: 1 } } },
    { sets: toggled('open/') },
    { sets: pick<Config>({ 'issuer/ci': { keys: random.below(2) } }, { 'ci"*': null }) },
    { sets: toggled(member), needs: [principal] },
    { sets: principal in config ? { 'ann*': null } : { [principal]: true, [member]: true } },
    { sets: toggled('disabled/name/x') },
    { sets: { 'tenant/ann': pick('a', 'b') }, needs: [principal] },
    { sets: { [`quota/${random.below(3)}`]: { rate: random.below(3) } } },
    { sets: 'role/jobs' in config ? { 'jobs*': null } : { 'role/jobs': true } },
    { sets: toggled(pick('rule/jobs/lock/', 'member/ann/jobs')), needs: [principal, 'role/jobs'] },
    { sets: { 'anonymous/': pick('jobs', 'admin') }, needs: ['role/jobs'] },
    { sets: { 'binding/x': { principal: 'ann', issuer: 'ci' } }, needs: [principal, 'issuer/ci'] },
  ];
  return { name, by, ...pick(...changes.slice(0, pick(1, kinds, kinds))) };
}

/**
 * Yields a shard each time that it has asked another, with every change that it has ever had. In
 * the end, the shards exchange all that is left.
 */
export function* randomHistory(seed: number, steps: number): Generator<[Shard, SharedChange[]]> {
  const random = new Prng(seed);
  const count = 2 + Number(seed % 3 === 0);
  const world = firstWorld(count, START);
  const [all, copies] = [new Map<string, SharedChange>(), [] as [number, Request][]];
  const [pullShare, copyShare] = [25 + random.below(45), random.below(101)];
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
      const request = drawRequest(random, `r${step}`, world.shards[at]!.config, 2 + (seed % 11));
      send(at, request);
      if (random.below(100) >= copyShare) continue;
      for (const other of world.shards.keys()) if (other !== at) copies.push([other, request]);
    }
  }
  for (let turn = 0; turn < 2 * count; turn += 1) {
    for (let offset = 1; offset < count; offset += 1) yield ask(turn % count, offset, Infinity);
  }
}
