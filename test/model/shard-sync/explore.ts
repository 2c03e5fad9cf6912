/** Visits every state of a scene. From each, the shards must come to agree on the right facts. */
import { createHash } from 'node:crypto';
import type { Scene } from './scenes.js';
import {
  backUp,
  firstWorld,
  orphanIn,
  type PlantedError,
  pull,
  restore,
  run,
  type World,
} from './world.js';

type Step = readonly [label: string, take: (world: World) => unknown];

function pairsOf({ shards }: Scene): [to: number, from: number][] {
  const all = Array.from({ length: shards }, (_, at) => at);
  return all.flatMap((to) => all.flatMap((from) => (to === from ? [] : [[to, from]]))) as never;
}

function stepsFrom(scene: Scene, world: World, error?: PlantedError): Step[] {
  const isAnswered = (name: string): boolean =>
    world.runs[name]?.length ===
    (scene.requests.find((each) => each.name === name)?.to?.length ?? 1);
  const steps = scene.requests.flatMap((request) => {
    const { name, after, afterFirst, to = [...world.shards.keys()] } = request;
    if (isAnswered(name) || (after !== undefined && !isAnswered(after))) return [];
    if (afterFirst !== undefined && !(afterFirst in world.runs)) return [];
    const left = to.filter((at) => !world.runs[name]?.some((each) => each.at === at));
    return left.map((at): Step => [`${name} at ${at}`, (next) => run(next, at, request, error)]);
  });
  for (const [to, from] of pairsOf(scene)) {
    steps.push([`${to} asks ${from}`, (next) => pull(next, to, from, 1, error)]);
  }
  if (!scene.hasRestore || world.isRestored) return steps;
  if (world.backup === null) return [...steps, ['backup', (next) => backUp(next, 1)]];
  return [...steps, ['restore', (next) => restore(next, 1, error)]];
}

/** Steps replace what they change, except in the shards and these two lists. */
function fork(world: World): World {
  const { shards, runs, knowledge } = world;
  const copies = shards.map((each) => ({ ...each }));
  return { ...world, shards: copies, runs: { ...runs }, knowledge: [...knowledge] };
}

const STEADY_ROUNDS = 24;
/** Each shard hears of the other's changes this many requests late. */
const STEADY_LAG = 2;

/** A client goes on sending requests to every shard. Returns true if the journals stay short. */
function keepsUp(scene: Scene, world: World, error?: PlantedError): boolean {
  const { shards } = world;
  for (let round = 0; round < STEADY_ROUNDS; round += 1) {
    const request = { name: `steady ${round}`, sets: scene.steady?.(round) ?? {} };
    for (const at of shards.keys()) run(world, at, request, error);
    for (const [to, from] of pairsOf(scene)) {
      const { origin, seen } = shards[from]!;
      const lacking = (seen[origin] ?? 0) - (shards[to]!.seen[origin] ?? 0);
      pull(world, to, from, Math.max(0, lacking - STEADY_LAG), error);
    }
  }
  return shards.every(({ journal }) => journal.length < (shards.length * STEADY_ROUNDS) / 2);
}

/** A real shard cannot store such a fact. It would appear when the parent's name is used again. */
function orphanViolation({ shards }: World): string | false {
  const orphan = shards.map(({ config }) => orphanIn(config)).find(Boolean);
  return orphan !== undefined && `${orphan} has a value while its parent has none`;
}

function violationIn(scene: Scene, world: World, error?: PlantedError): string | false {
  const early = orphanViolation(world);
  if (early) return early;
  if (scene.steady && !keepsUp(scene, world, error)) return 'steady changes are never forgotten';
  const isSettled = (): boolean => world.shards.every((each) => each.isOn && !each.journal.length);
  for (let round = 0; round < 2 || (round < 6 && !isSettled()); round += 1) {
    for (const [to, from] of pairsOf(scene)) pull(world, to, from, Infinity, error);
  }
  const [first, ...others] = world.shards.map(({ config }) => JSON.stringify(config));
  if (others.some((each) => each !== first)) return 'the shards differ';
  if (!isSettled()) return 'a change is never forgotten';
  return orphanViolation(world) || scene.judge(world.shards[0]?.config ?? {}, world);
}

/** The steps that led to a state, the last one first. States share their earlier steps. */
type Path = { readonly label: string; readonly before: Path } | null;

function labelsOf(path: Path): string[] {
  return path === null ? [] : [...labelsOf(path.before), path.label];
}

/** Searches breadth first, and keeps only the worlds of the current depth and the next. */
export function explore(
  scene: Scene,
  error?: PlantedError,
): { states: number; violation: string | null; trace: string[] } {
  const seen = new Set<string>();
  let level: [World, Path][] = [[firstWorld(scene.shards, scene.config), null]];
  while (level.length > 0) {
    const deeper: [World, Path][] = [];
    for (const [world, path] of level) {
      const violation = violationIn(scene, fork(world), error);
      if (violation) return { states: seen.size, violation, trace: labelsOf(path) };
      for (const [label, take] of stepsFrom(scene, world, error)) {
        const next = fork(world);
        take(next);
        const key = createHash('sha1').update(JSON.stringify(next)).digest('base64');
        if (!seen.has(key)) deeper.push([next, { label, before: path }]);
        seen.add(key);
      }
    }
    level = deeper;
  }
  return { states: seen.size, violation: null, trace: [] };
}
