/** The profiles of `npm run bench` and their default loads. Scripts rely on their names. */

export interface ProfileDefaults {
  readonly says: string;
  /** 0 if the profile chooses its own. */
  readonly connections: number;
  /** Requests in flight over all connections; null if the profile takes no --inflight. */
  readonly inflight: number | null;
  /** Operations a second that a schedule asks for; null in a closed loop. */
  readonly rate: number | null;
  readonly durationS: number;
  /** Of new nodes, where it does not follow from the duration. */
  readonly warmUpS?: number;
  readonly leases?: number;
  readonly rounds?: number;
  /** Entries between snapshots, for runs that would end before the default count is reached. */
  readonly snapshotEntries?: number;
}

function closed(says: string, connections: number, inflight: number): ProfileDefaults {
  return { says, connections, inflight, rate: null, durationS: 10 };
}

function open(says: string, rate: number, durationS: number): ProfileDefaults {
  return { says, connections: 8, inflight: null, rate, durationS };
}

/** After this long under load, V8's compiler threads no longer add to the nodes' CPU time. */
const COMPILED_S = 25;
/** With the warm-up, this outlasts the default `resultRetentionMs`. */
const HTTP_DURATION_S = 45;

/** A profile that takes neither --inflight nor --rate, and waits for the compiler. */
function steady(says: string, connections: number, durationS: number): ProfileDefaults {
  return { says, connections, inflight: null, rate: null, durationS, warmUpS: COMPILED_S };
}

/** The profiles, in the order of the help. */
export const PROFILES: Readonly<Record<string, ProfileDefaults>> = {
  headline: closed('closed loop, acquire and release, 100,000 names, 2,048 in flight', 8, 2_048),
  'node-cpu': {
    ...closed('8,192 in flight, until every node has made a snapshot; for --against', 16, 8_192),
    durationS: 30,
    warmUpS: 15,
  },
  client: closed('the shipped client with 1,024 in flight, beside raw and withLock', 8, 1_024),
  security: closed('headline with TLS and authentication, beside plain and encrypted', 8, 2_048),
  shards: {
    ...closed('two one-node shards, a core each, beside two unrelated clusters', 1, 1_024),
    // A node, a client and the compilers of both share one core.
    warmUpS: 15,
  },
  'open-loop': open('a fixed schedule of 50,000/s, latency from the moment due', 50_000, 10),
  'load-curve': steady('acquire latency at 1,000 to 24,000/s, on 1, 3 and 5 nodes', 8, 3),
  connections: steady('CPU and memory with 1,000 to 9,990 connections, one in flight each', 0, 10),
  overload: {
    ...closed(
      '9,990 connections at full load: elections, and a quiet client’s leases',
      9_990,
      9_990,
    ),
    durationS: 300,
  },
  interview: {
    ...open(
      '20,000 leases renewed every 10 s, 2,000 acquires/s, 2,000 releases/s, one replica down',
      6_000,
      30,
    ),
    snapshotEntries: 4_000,
  },
  hot: closed('one lock, 1,000 waiters: hand-overs a second', 8, 1_000),
  failover: { ...closed('the leader is killed again and again', 1, 16), durationS: 60 },
  network: {
    says: 'silent machines, cut and slow links: all four clients, beside etcd; needs root',
    connections: 1_000,
    inflight: null,
    rate: null,
    durationS: 12,
  },
  peers: {
    ...closed('etcd, ZooKeeper and Redlock, raw and through their libraries', 8, 1_024),
    rounds: 2,
  },
  snapshot: {
    ...open('a million leases, snapshots under a light load: restart, memory, pauses', 1_000, 10),
    leases: 1_000_000,
  },
  http: {
    ...steady(
      'autocannon: 64 connections to the leader, in sessions; beside etcd',
      64,
      HTTP_DURATION_S,
    ),
    inflight: 64,
  },
  'http-batch': {
    ...steady('autocannon: 64 connections with batches of 32; beside the same without', 64, 90),
    inflight: 2_048,
  },
  features: {
    ...steady('each feature through each interface, with 1 and 64 callers; for --against', 0, 1),
    leases: 1_000_000,
  },
  languages: {
    ...steady('the Python and Go clients, 1 and 64 callers; beside etcd and redis-py', 0, 2),
    warmUpS: 15,
  },
  java: steady('the Java client; beside TypeScript, Curator, jetcd and Redisson', 0, 3),
};
