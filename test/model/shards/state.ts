/**
 * The state of the model of shards, which shares no code with src. There is one slot. Name 0 is
 * under the empty prefix, and name 1 under a longer one. Durations are ticks that are left.
 */
import type { Budget, Setup } from './scenes.js';

export const Stage = { Active: 0, Closed: 1, Removed: 2 } as const;

export interface Member {
  readonly id: number;
  readonly base: number;
  readonly stage: number;
}
/** By shard number. */
export type Layout = readonly (Member | null)[];

export interface Row {
  readonly owner: number;
  readonly previous: number;
  readonly epoch: number;
  /** How long `previous` still kept free-form results when it gave the slot. */
  readonly kept: number;
}

export interface Cluster {
  readonly number: number;
  readonly id: number;
  status: 'alone' | 'attached' | 'detached' | 'stopped';
  layout: Layout;
  /** By prefix. */
  rows: readonly Row[];
  detours: readonly number[];
  /** By name. */
  leases: readonly number[];
  lastRevisions: readonly number[];
  revision: number;
  grace: number;
  /** How long it keeps the result of the request. */
  result: number;
  hasStoredRefusal: boolean;
}

/** A row as a command has read it. It may reach any cluster, late and repeatedly. */
export interface Copy {
  readonly digest: string;
  readonly prefix: number;
  readonly row: Row;
}

export type Task = 'layout' | 'read' | 'write' | 'attach' | 'outwait' | 'tombstone' | 'stop';

export interface Command {
  readonly layout: Layout;
  readonly grace: number;
  readonly newest: Row;
  readonly tasks: readonly (readonly [task: Task, shard: number])[];
}

export interface State extends Budget {
  readonly clusters: Cluster[];
  copy: Copy | null;
  command: Command | null;
  backup: Readonly<Cluster> | null;
  /** By name: the highest token, and how long its holder may be at work. */
  tokens: readonly number[];
  holders: readonly number[];
  /** The values of `checked_epoch` that callers have been given. */
  checked: readonly number[];
  /** The clusters that the call in a session was sent to, and the one that must answer it. */
  asked: readonly number[];
  awaited: number | null;
}

/** What can happen next, and its effect on a fork of the state. */
export type Step = readonly [label: string, take: (next: State) => unknown];

export class Violation extends Error {}

export function demand(holds: boolean, promise: string): void {
  if (!holds) throw new Violation(promise);
}

export const FIRST_ROW: Row = { owner: 0, previous: 0, epoch: 0, kept: 0 };

/** Far above the others, so that a missing floor shows. */
const MAIN_REVISION = 1_000;

export function firstState(setup: Setup): State {
  const { numbers, adds, gives = 0, grants = 0, backups = 0, restores = 0, commands = 0 } = setup;
  const zeros = setup.hasPrefix ? [0, 0] : [0];
  const layout = [...new Set(numbers)].map((id) =>
    adds && id > 0 ? null : { id, base: 0, stage: Stage.Active },
  );
  const clusters = numbers.map(
    (number, id): Cluster => ({
      number,
      id,
      status: adds && id > 0 ? 'alone' : 'attached',
      layout,
      rows: [FIRST_ROW],
      detours: [0],
      leases: zeros,
      lastRevisions: zeros,
      revision: id === 0 ? MAIN_REVISION : 0,
      grace: 0,
      result: 0,
      hasStoredRefusal: false,
    }),
  );
  const budget = { gives, grants, backups, restores, commands };
  const callers = { tokens: zeros, holders: zeros, checked: [0], asked: [], awaited: null };
  return { clusters, copy: null, command: null, backup: null, ...budget, ...callers };
}

/** Only the state and its clusters are ever changed in place. */
export function fork(state: State): State {
  return { ...state, clusters: state.clusters.map((cluster) => ({ ...cluster })) };
}

/** True if nothing in a fork was replaced, which is far cheaper to find out than equality. */
export function isUntouched(forked: State, state: State): boolean {
  const isSame = <Part extends object>(one: Part, other: Part): boolean => {
    for (const key in one) if (key !== 'clusters' && one[key] !== other[key]) return false;
    return true;
  };
  return (
    isSame(forked, state) && forked.clusters.every((each, at) => isSame(each, clusterAt(state, at)))
  );
}

export function clusterAt({ clusters }: State, at: number): Cluster {
  return clusters[at] as Cluster;
}

export function prefixOf({ rows }: Cluster, name: number): number {
  return name < rows.length ? name : 0;
}

export function rowOf(cluster: Cluster, name: number): Row {
  return cluster.rows[prefixOf(cluster, name)] as Row;
}

export function owns(cluster: Cluster, name: number): boolean {
  return cluster.status === 'attached' && rowOf(cluster, name).owner === cluster.number;
}
