/** Visits every state of a scene, breadth first, so a violation comes with a shortest trace. */
import { createHash } from 'node:crypto';
import { liveClusters, repair } from './commands.js';
import { askFree, type Redirect } from './rules.js';
import type { Setup } from './scenes.js';
import {
  clusterAt,
  demand,
  firstState,
  fork,
  isUntouched,
  owns,
  rowOf,
  type State,
  Violation,
} from './state.js';
import { stepsFrom } from './steps.js';

/** Any shard, the owner, the previous owner, and the owner again. */
const HOPS_MAX = 4;

export interface Exploration {
  readonly states: number;
  readonly violation: string | null;
  readonly trace: readonly string[];
}

type Path = { readonly label: string; readonly before: Path } | null;

function demandSafe({ error }: Setup, { clusters, tokens }: State): void {
  for (const [name, token] of tokens.entries()) {
    const [owner, second] = clusters.filter((each) => owns(each, name));
    demand(second === undefined, 'I12');
    for (const each of clusters) {
      demand(each === owner || each.status === 'alone' || each.leases[name] === 0, 'I13');
    }
    if (owner === undefined) continue;
    const hasEpoch = error !== 'leaves the epoch out of the last revision';
    const last = Math.max(owner.lastRevisions[name] ?? 0, hasEpoch ? rowOf(owner, name).epoch : 0);
    demand(last >= token, 'last revision');
  }
}

/** A rejoin and a sync give every name an owner, and the request gets its result. */
function demandRepairable(setup: Setup, state: State): void {
  repair(setup, state);
  demandSafe(setup, state);
  const live = liveClusters(state);
  const areOwned = state.tokens.every((_, name) => live.some((each) => owns(each, name)));
  demand(areOwned, 'no owner');
  let next: Redirect | null = setup.request === 'free-form' ? { to: 0, checked: 0 } : null;
  for (let hops = 0; next !== null; hops += 1) {
    const cluster = clusterAt(state, next.to);
    demand(hops < HOPS_MAX && live.includes(cluster), 'no answer');
    next = askFree(setup, state, cluster, next.checked);
  }
}

function labelsOf(path: Path): string[] {
  return path === null ? [] : [...labelsOf(path.before), path.label];
}

/** With `sought`, any other violation only ends its own path. */
export function explore(setup: Setup, sought?: string): Exploration {
  const seen = new Set<string>();
  let found: Exploration | undefined;
  let level: [State, Path][] = [[firstState(setup), null]];
  const attempt = (path: Path, work: () => void): void => {
    try {
      work();
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      if (sought !== undefined && error.message !== sought) return;
      found ??= { states: seen.size, violation: error.message, trace: labelsOf(path) };
    }
  };
  while (level.length > 0) {
    const reached: [State, Path][] = [];
    for (const [state, before] of level) {
      attempt({ label: 'rejoin and sync', before }, () => demandRepairable(setup, fork(state)));
      for (const [label, take] of stepsFrom(setup, state)) {
        const [next, path] = [fork(state), { label, before }];
        attempt(path, () => {
          take(next);
          if (isUntouched(next, state)) return;
          demandSafe(setup, next);
          const key = createHash('sha1').update(JSON.stringify(next)).digest('base64');
          if (!seen.has(key)) reached.push([next, path]);
          seen.add(key);
        });
      }
      if (found !== undefined) return found;
    }
    level = reached;
  }
  return { states: seen.size, violation: null, trace: [] };
}
