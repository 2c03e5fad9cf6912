/** The hosts, clients and scenes of the `network` profile. Scripts rely on their names. */
import { choose } from '../choose.js';
import { UsageError } from '../usage-error.js';

export const SERVERS: readonly number[] = [1, 2, 3, 4, 5];
/** Each client has a host of its own, so that its packets and sockets can be told apart. */
export const CLIENT_HOSTS: readonly number[] = [6, 7, 8, 9];
export const BALANCER_HOST = 10;
export const HOSTS = [...SERVERS, ...CLIENT_HOSTS, BALANCER_HOST];
export const LEASE_TTLS_S = [3, 5, 10] as const;

export const HOLDFAST_CLIENTS = ['typescript', 'java', 'go', 'python'] as const;
/** etcd's Go client, on members with their default timers and with Holdfast's. */
export const ETCD_CLIENTS = ['etcd', 'etcd-fast'] as const;
export type EtcdClient = (typeof ETCD_CLIENTS)[number];
export type ClientName = (typeof HOLDFAST_CLIENTS)[number] | EtcdClient;

export function isEtcd(client: ClientName): client is EtcdClient {
  return ETCD_CLIENTS.some((each) => each === client);
}

export function isHttp(client: ClientName): boolean {
  return client === 'go' || client === 'python';
}

export const ARRANGEMENTS = ['plain', 'haproxy', 'quota'] as const;
export type ArrangementName = (typeof ARRANGEMENTS)[number];

/** The name of a scene in the results. */
export function arrangedName(scene: string, arrangement: ArrangementName): string {
  return arrangement === 'plain' ? scene : `${scene}+${arrangement}`;
}

/** The links between two groups of hosts. What is absent is as on the healthy network. */
export interface Links {
  readonly from: readonly number[];
  readonly to: readonly number[];
  readonly isOneWay?: boolean;
  readonly roundTripMs?: number;
  /** The share of packets that each direction loses. */
  readonly loss?: number;
}

export interface Fault {
  readonly links?: Links;
  /** A follower through which the clients connect. It gets the signal. */
  readonly gate?: number;
  /** For the leader, unless there is a gate. */
  readonly signal?: 'SIGKILL' | 'SIGTERM' | 'SIGSTOP';
  /** So many leaders are frozen in turn, each until another is elected. */
  readonly elections?: number;
  readonly flushDelayMs?: number;
  /** The nodes that the clients' endpoints begin with, if not the leader. */
  readonly first?: readonly number[];
}

/** `nodes` has the leader, and then its followers. */
type Scene = (nodes: readonly number[]) => Fault;

const leader = (nodes: readonly number[]): number[] => nodes.slice(0, 1);
const twoFollowers = (nodes: readonly number[]): number[] => nodes.slice(1, 3);
const gateOf = (nodes: readonly number[]) => ({ gate: nodes[1] as number, first: nodes.slice(1) });

export function cut(from: readonly number[], to: readonly number[]): Links {
  return { from, to, loss: 1 };
}

/** Every other outage is compared with this one. */
export const REFERENCE_SCENE = 'leader-killed';
export const SLOW_FLUSH_SCENE = 'slow-flushes';

/** Each of these ends as soon as every client has recovered. */
export const OUTAGES: Readonly<Record<string, Scene>> = {
  [REFERENCE_SCENE]: () => ({ signal: 'SIGKILL' }),
  'leader-stops': () => ({ signal: 'SIGTERM' }),
  'leader-freezes': () => ({ signal: 'SIGSTOP' }),
  'leader-vanishes': (nodes) => ({ links: cut(leader(nodes), HOSTS) }),
  'zone-vanishes': (nodes) => ({ links: cut(nodes.slice(0, 2), HOSTS) }),
  'leader-cut-from-peers': (nodes) => ({ links: cut(leader(nodes), SERVERS) }),
  'leader-hears-nothing': (nodes) => ({ links: { ...cut(HOSTS, leader(nodes)), isOneWay: true } }),
  'only-one-reaches-all': (nodes) => ({ links: cut(nodes.slice(0, -1), nodes.slice(0, -1)) }),
  'leader-cut-from-clients': (nodes) => ({
    links: cut(leader(nodes), [...CLIENT_HOSTS, BALANCER_HOST]),
  }),
  'leader-cut-from-two': (nodes) => ({
    links: cut(leader(nodes), twoFollowers(nodes)),
    first: twoFollowers(nodes),
  }),
  'followers-vanish': (nodes) => ({
    links: cut(twoFollowers(nodes), HOSTS),
    first: twoFollowers(nodes),
  }),
  'follower-killed': (nodes) => ({ ...gateOf(nodes), signal: 'SIGKILL' }),
  'follower-freezes': (nodes) => ({ ...gateOf(nodes), signal: 'SIGSTOP' }),
  'follower-vanishes': (nodes) => ({ ...gateOf(nodes), links: cut(nodes.slice(1, 2), HOSTS) }),
};

export const REGIONS: Links = { from: HOSTS, to: HOSTS, roundTripMs: 70 };

/** Every node can be reached in these, and they last for the whole duration. */
export const CONDITIONS: Readonly<Record<string, Scene>> = {
  healthy: () => ({}),
  regions: () => ({ links: REGIONS }),
  'all-lose-packets': () => ({ links: { from: HOSTS, to: HOSTS, loss: 0.01 } }),
  [SLOW_FLUSH_SCENE]: () => ({ flushDelayMs: 50 }),
  'leader-is-slow': (nodes) => ({ links: { from: leader(nodes), to: HOSTS, roundTripMs: 200 } }),
  'leader-loses-packets': (nodes) => ({ links: { from: leader(nodes), to: HOSTS, loss: 0.1 } }),
  'followers-lose-packets': (nodes) => ({
    links: { from: twoFollowers(nodes), to: HOSTS, loss: 0.1 },
    first: twoFollowers(nodes),
  }),
  'ten-elections': () => ({ elections: 10 }),
};

/** Each of these has a Holdfast cluster and a load of its own. */
export const LOADS: readonly string[] = ['leader-stalls', 'interview', 'distant-callers'];

export const SCENE_GROUPS = {
  outages: Object.keys(OUTAGES),
  conditions: Object.keys(CONDITIONS),
  loads: LOADS,
};

export function faultOf(scene: string, leaderId: number): Fault & { readonly order: number[] } {
  const nodes = [...SERVERS.slice(leaderId - 1), ...SERVERS.slice(0, leaderId - 1)];
  const fault = ((OUTAGES[scene] ?? CONDITIONS[scene]) as Scene)(nodes);
  return { ...fault, order: [...new Set([...(fault.first ?? []), ...nodes])] };
}

/** The flushes of etcd cannot be delayed, because it does not call the C library. */
export function isForEtcd(scene: string): boolean {
  return scene !== SLOW_FLUSH_SCENE && !LOADS.includes(scene);
}

export interface NetworkPlan {
  readonly scenes: readonly string[];
  readonly clients: readonly ClientName[];
  /** For Holdfast's clients. etcd's always connect directly. */
  readonly arrangements: readonly ArrangementName[];
}

/** Reads --scenes, --clients and --arrangements. Throws UsageError. */
export function parsePlan(
  given: Readonly<Partial<Record<keyof NetworkPlan, string | undefined>>>,
  hasTls: boolean,
): NetworkPlan {
  const allScenes = Object.values(SCENE_GROUPS).flat();
  const allClients = [...HOLDFAST_CLIENTS, ...ETCD_CLIENTS];
  const scenes = choose('scenes', given.scenes ?? allScenes.join(), allScenes, SCENE_GROUPS);
  const suitsEtcd = !hasTls && scenes.some(isForEtcd);
  const list = given.clients ?? (suitsEtcd ? allClients.join() : 'holdfast');
  const clients = choose('clients', list, allClients, { holdfast: HOLDFAST_CLIENTS });
  const arrangements = choose('arrangements', given.arrangements ?? 'plain', ARRANGEMENTS, {
    all: ARRANGEMENTS,
  });
  if (hasTls && arrangements.includes('haproxy')) {
    throw new UsageError(`--arrangements ${given.arrangements}: haproxy is not measured with TLS`);
  }
  if (suitsEtcd || !clients.some(isEtcd)) return { scenes, clients, arrangements };
  const where = hasTls ? 'with TLS' : `in ${scenes.join(', ')}`;
  throw new UsageError(`--clients ${list}: etcd is not measured ${where}`);
}
