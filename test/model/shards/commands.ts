/** The operator of the model: restores, and the rejoin and the removal as lists of single steps. */
import {
  addPrefix,
  DEFAULT_TTL,
  digestOf,
  LONG_TTL,
  mergeLayout,
  readRow,
  storeRow,
} from './rules.js';
import type { Setup } from './scenes.js';
import {
  type Cluster,
  type Command,
  clusterAt,
  FIRST_ROW,
  type Layout,
  type Member,
  rowOf,
  Stage,
  type State,
  type Task,
} from './state.js';

/** More revisions than a scene can use. The model has no wall clock, so each base is a bump. */
const BUMP = 10;
const IDS_PER_RESTORE = 10;

/** The clusters that a command discovers from `main`, and that no layout has removed. */
export function liveClusters(state: State): Cluster[] {
  const ofMain = clusterAt(state, 0).layout;
  const listed = state.clusters.filter(({ number, id }) => ofMain[number]?.id === id);
  const layout = ofMain.map((own, at) => own ?? listed.find((each) => each.layout[at])?.layout[at]);
  return state.clusters.filter(
    ({ number, id, status }) =>
      status !== 'stopped' &&
      (layout[number]?.id ?? -1) % IDS_PER_RESTORE === id % IDS_PER_RESTORE &&
      state.clusters.every((each) => each.layout[number]?.stage !== Stage.Removed),
  );
}

export function restore({ error }: Setup, state: State, saved: Readonly<Cluster>): void {
  const { number, layout } = saved;
  const id = clusterAt(state, number).id + IDS_PER_RESTORE;
  const serves = error === 'serves after a restore';
  // The bump of a restore grows with the age of the backup.
  const revision = saved.revision + (10 * BUMP) / state.restores;
  state.restores -= 1;
  state.clusters[number] = {
    ...saved,
    id,
    status: serves ? 'attached' : 'detached',
    layout: layout.with(number, { ...(layout[number] as Member), id, base: 0 }),
    rows: error === 'keeps the rows of a backup' ? saved.rows : [FIRST_ROW],
    detours: [0],
    leases: [0],
    lastRevisions: [revision],
    revision,
    grace: serves || error === 'starts the grace period at the restore' ? LONG_TTL : 0,
    result: 0,
  };
  if (state.restores === 0) Object.assign(state, { backup: null, backups: 0 });
}

function unionOf({ clusters }: State): Member[] {
  return clusters.map(({ number, id }) => {
    const records = clusters.map(({ layout }) => layout[number] as Member);
    const highest = (key: keyof Member): number => Math.max(...records.map((each) => each[key]));
    return { id, base: highest('base'), stage: highest('stage') };
  });
}

function tasksAt(clusters: readonly Cluster[], ...tasks: Task[]): Command['tasks'] {
  return tasks.flatMap((task) => clusters.map(({ number }) => [task, number] as const));
}

export function beginRejoin({ error, longTtlAt }: Setup, state: State): void {
  const live = liveClusters(state);
  const restored = live.filter(({ status }) => status === 'detached');
  const union = unionOf(state);
  const bases = error === 'ignores earlier bases' ? [] : union.map((each) => each.base);
  const base = BUMP + Math.max(...bases, ...live.map(({ revision }) => revision));
  const consulted = live.filter((each) =>
    restored.includes(each)
      ? error !== 'takes the grace period from live shards alone'
      : error !== 'takes the grace period from the backup alone',
  );
  state.command = {
    layout: union.map((each, at) =>
      restored.includes(clusterAt(state, at)) ? { ...each, base } : each,
    ),
    grace: consulted.some(({ number }) => number === longTtlAt) ? LONG_TTL : DEFAULT_TTL,
    newest: FIRST_ROW,
    tasks: [
      ...tasksAt(live, 'layout'),
      ...tasksAt(error === 'rejoins without the last shard' ? live.slice(0, -1) : live, 'read'),
      ...tasksAt(live, 'write'),
      ...tasksAt(restored, 'attach'),
    ],
  };
}

function withLastAt(layout: Layout, stage: number): Layout {
  return layout.with(-1, { ...(layout.at(-1) as Member), stage });
}

/** The first look, at whether the shard is empty, is left out: it can be stale by any amount. */
export function beginRemoval(state: State): void {
  const { clusters } = state;
  const tasks = [
    ...tasksAt(clusters, 'layout', 'read', 'write', 'outwait', 'tombstone'),
    ...tasksAt(clusters.slice(-1), 'stop'),
  ];
  const layout = withLastAt(unionOf(state), Stage.Closed);
  state.command = { layout, grace: 0, newest: FIRST_ROW, tasks };
}

/** Takes the next step of the command. It ends at a refusal, or at a cluster with another id. */
export function proceed(setup: Setup, state: State): void {
  const command = state.command as Command;
  const [task, at] = command.tasks[0] as Command['tasks'][number];
  const cluster = clusterAt(state, at);
  const isDone = command.layout[at]?.id === cluster.id && carryOut(setup, command, task, cluster);
  const row = rowOf(cluster, 0);
  const newest = task === 'read' && row.epoch > command.newest.epoch ? row : command.newest;
  const tasks = command.tasks.slice(1);
  state.command = isDone && tasks.length > 0 ? { ...command, newest, tasks } : null;
}

function carryOut(setup: Setup, command: Command, task: Task, cluster: Cluster): boolean {
  const { error } = setup;
  const { layout, newest } = command;
  const digest = digestOf(setup, layout, 1);
  switch (task) {
    case 'layout':
    case 'tombstone':
      mergeLayout(setup, cluster, task === 'layout' ? layout : withLastAt(layout, Stage.Removed));
      return true;
    case 'write':
      return storeRow(setup, cluster, { digest, prefix: 0, row: newest });
    case 'outwait':
      return (
        (newest.owner !== layout.length - 1 || error === 'removes without a second look') &&
        (cluster.detours[0] === 0 || error === 'removes during a detour')
      );
    case 'stop':
      cluster.status = 'stopped';
      return true;
    default:
      if (readRow(setup, cluster, 0).digest !== digest) return false;
      if (task === 'attach') attach(setup, command, cluster);
      return true;
  }
}

function attach({ error }: Setup, { layout, grace }: Command, cluster: Cluster): void {
  const { base } = layout[cluster.number] as Member;
  if (error !== 'attaches without the base') cluster.revision = Math.max(cluster.revision, base);
  if (error !== 'starts the grace period at the restore') cluster.grace = grace;
  cluster.lastRevisions = [cluster.revision];
  cluster.status = 'attached';
}

/** An undisturbed `shard rejoin` and `shard sync`. */
export function repair(setup: Setup, state: State): void {
  const live = liveClusters(state);
  if (live.some(({ status }) => status === 'detached')) {
    beginRejoin(setup, state);
    while (state.command !== null) proceed(setup, state);
  }
  const pairs = live.flatMap((from) => live.flatMap((to) => (to === from ? [] : { from, to })));
  for (const { from, to } of pairs) {
    mergeLayout(setup, to, from.layout);
    if (from.rows.length > 1) addPrefix(setup, to);
  }
  for (const { from, to } of pairs) {
    for (const prefix of from.rows.keys()) storeRow(setup, to, readRow(setup, from, prefix));
  }
}
