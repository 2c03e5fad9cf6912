/**
 * Everything that can happen next in the model. Gives, copies and merges of layouts come in any
 * order, which covers moves, adds and syncs that are concurrent or interrupted.
 */
import { beginRejoin, beginRemoval, liveClusters, proceed, restore } from './commands.js';
import {
  addPrefix,
  askFree,
  askInSession,
  digestOf,
  give,
  grant,
  mayGive,
  mergeLayout,
  RETENTION,
  readRow,
  storeRow,
  tick,
} from './rules.js';
import type { Setup } from './scenes.js';
import {
  type Cluster,
  clusterAt,
  firstState,
  owns,
  Stage,
  type State,
  type Step,
} from './state.js';

type ClusterStep = readonly [label: string, take: (cluster: Cluster, next: State) => unknown];

function* callerSteps(setup: Setup, state: State, at: number): Generator<ClusterStep> {
  const cluster = clusterAt(state, at);
  for (const [name, left] of cluster.leases.entries()) {
    const serves = cluster.status === 'alone' || owns(cluster, name);
    if (serves && state.grants > 0 && left === 0 && cluster.grace === 0) {
      yield [`grants name ${name}`, (own, next) => grant(setup, next, own, name)];
    }
  }
  if (cluster.status !== 'attached') return;
  for (const epoch of setup.request === 'free-form' ? state.checked : []) {
    yield [`gets the id with epoch ${epoch}`, (own, next) => askFree(setup, next, own, epoch)];
  }
  if (state.asked.includes(at)) {
    yield ['gets its sequence', (_, next) => askInSession(setup, next, at)];
  } else if (setup.request === 'sequence' && state.awaited === null) {
    const sent = { asked: [...state.asked, at], awaited: at };
    yield ['is sent a sequence', (_, next) => Object.assign(next, sent)];
  }
}

function* moveSteps(setup: Setup, state: State, at: number): Generator<ClusterStep> {
  const cluster = clusterAt(state, at);
  const { copy } = state;
  if (cluster.status === 'alone') return;
  if (copy !== null) yield ['gets the copy', (own) => storeRow(setup, own, copy)];
  for (const [prefix, row] of cluster.rows.entries()) {
    if (row.epoch > 0) {
      const read = { copy: readRow(setup, cluster, prefix) };
      yield [`has row ${prefix} read`, (_, next) => Object.assign(next, read)];
    }
    if (state.gives === 0) continue;
    if (setup.error === 'takes a slot back alone' && row.previous === at && row.owner !== at) {
      yield ['takes the slot back', (own, next) => give(next, own, prefix, at, 0)];
    }
    for (const to of cluster.layout.keys()) {
      if (!mayGive(setup, cluster, prefix, to)) continue;
      // The results of other requests make a detour too.
      for (const kept of setup.request === 'free-form' ? [cluster.result, RETENTION] : [0]) {
        const label = `gives row ${prefix} to ${to} with a detour of ${kept}`;
        yield [label, (own, next) => give(next, own, prefix, to, kept)];
      }
    }
  }
}

function* layoutSteps(setup: Setup, state: State, at: number): Generator<ClusterStep> {
  const { status, revision, number, id, layout, rows } = clusterAt(state, at);
  if (status === 'alone' && (revision === 0 || setup.error === 'adds a used cluster')) {
    const joined = layout.with(number, { id, base: 0, stage: Stage.Active });
    yield ['joins', (own) => Object.assign(own, { status: 'attached', layout: joined })];
  }
  if (status !== 'attached') return;
  if (setup.hasPrefix && rows.length === 1)
    yield ['adds the prefix', (own) => addPrefix(setup, own)];
  for (const [from, other] of state.clusters.entries()) {
    if (other.status !== 'attached' || other.layout === layout) continue;
    if (digestOf(setup, other.layout, 1) === digestOf(setup, layout, 1)) continue;
    yield [`merges the layout of ${from}`, (own) => mergeLayout(setup, own, other.layout)];
  }
}

function* restoreSteps(setup: Setup, state: State, at: number): Generator<ClusterStep> {
  const cluster = clusterAt(state, at);
  const { backup, backups, restores } = state;
  if (restores === 0) return;
  if (backups > 0 && cluster.status === 'attached') {
    const saved = { backup: cluster, backups: backups - 1 };
    yield ['is backed up', (_, next) => Object.assign(next, saved)];
  }
  const first = clusterAt(firstState(setup), at);
  yield ['is restored to its first state', (_, next) => restore(setup, next, first)];
  if (backup?.number === at) yield ['is restored', (_, next) => restore(setup, next, backup)];
}

export function* stepsFrom(setup: Setup, state: State): Generator<Step> {
  yield ['time passes', tick];
  for (const [at, { status }] of state.clusters.entries()) {
    if (status === 'stopped') continue;
    for (const steps of [callerSteps, moveSteps, layoutSteps, restoreSteps]) {
      for (const [label, take] of steps(setup, state, at)) {
        yield [`${at} ${label}`, (next) => take(clusterAt(next, at), next)];
      }
    }
  }
  const task = state.command?.tasks[0];
  if (task !== undefined) yield [task.join(' at '), (next) => proceed(setup, next)];
  if (state.commands === 0) return;
  const live = liveClusters(state);
  const spend = (next: State): State => Object.assign(next, { commands: state.commands - 1 });
  if (live.some(({ status }) => status === 'detached')) {
    yield ['a rejoin begins', (next) => beginRejoin(setup, spend(next))];
  } else if (setup.removes && live.length === state.clusters.length) {
    yield ['a removal begins', (next) => beginRemoval(spend(next))];
  }
}
