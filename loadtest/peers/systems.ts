/** The systems that `peers` compares, and the flag that chooses among them. */
import { UsageError } from '../usage-error.js';

export type Service = 'Holdfast' | 'etcd' | 'Redis' | 'Redis without fsync' | 'ZooKeeper';

/** A service, and one way to drive it. */
export interface System {
  /** Its name in reports. */
  readonly name: string;
  readonly service: Service;
  /** The npm packages that drive it. Without them, a raw-protocol generator does. */
  readonly packages?: readonly string[];
  /** Numbers in flight at which it may be fastest. */
  readonly inflights: readonly number[];
  /** It runs only if --systems names it. */
  readonly isOptional?: boolean;
}

export const SYSTEMS = {
  raw: { name: 'Holdfast', service: 'Holdfast', inflights: [2_048, 8_192] },
  client: { name: 'Holdfast client', service: 'Holdfast', inflights: [2_048] },
  etcd: { name: 'etcd', service: 'etcd', inflights: [128, 4_096] },
  'etcd-put': { name: 'etcd put', service: 'etcd', inflights: [4_096] },
  etcd3: { name: 'etcd3', service: 'etcd', packages: ['etcd3'], inflights: [64, 256] },
  redlock: { name: 'Redlock', service: 'Redis', inflights: [64, 4_096] },
  'node-redlock': {
    name: 'node-redlock',
    service: 'Redis',
    packages: ['redlock', 'ioredis'],
    inflights: [64, 256],
  },
  'node-redlock-volatile': {
    name: 'node-redlock without fsync',
    service: 'Redis without fsync',
    packages: ['redlock', 'ioredis'],
    inflights: [64, 256],
    isOptional: true,
  },
  zookeeper: { name: 'ZooKeeper', service: 'ZooKeeper', inflights: [256, 8_192] },
} as const satisfies Record<string, System>;

export type SystemKey = keyof typeof SYSTEMS;
export const SYSTEM_KEYS = Object.keys(SYSTEMS) as SystemKey[];

/** The load of a small application, at which the client and node-redlock are also compared. */
export const FEW_IN_FLIGHT = 16;
/** `--systems targets`: each system around its best, and some with one or few in flight. */
const TARGETS =
  'raw:1:8192,client:16:1024:2048,etcd:1:1024,etcd-put:1024,etcd3:1024,redlock:1024,' +
  'node-redlock:16:256:1024';
const INFLIGHT_MAX = 32_768;

export interface SystemChoice {
  /** As given. */
  readonly text: string;
  /** The numbers in flight for each chosen system; empty for its defaults. */
  readonly inflights: ReadonlyMap<SystemKey, readonly number[]>;
}

/** Parses `NAME[:INFLIGHT…],…` or `targets`. Throws UsageError. */
export function parseSystems(text: string): SystemChoice {
  const inflights = new Map<SystemKey, number[]>();
  for (const item of (text === 'targets' ? TARGETS : text).split(',')) {
    const [name, ...counts] = item.split(':');
    const key = SYSTEM_KEYS.find((each) => each === name);
    if (key === undefined) {
      throw new UsageError(`--systems: "${name}" is not one of ${SYSTEM_KEYS.join(', ')}`);
    }
    if (!counts.every((count) => /^[1-9]\d*$/.test(count) && Number(count) <= INFLIGHT_MAX)) {
      throw new UsageError(`--systems ${item}: a number in flight is from 1 to ${INFLIGHT_MAX}`);
    }
    inflights.set(key, [...(inflights.get(key) ?? []), ...counts.map(Number)]);
  }
  if (!inflights.has('raw') && !inflights.has('client')) {
    throw new UsageError(`--systems ${text}: add raw or client, to have Holdfast to compare with`);
  }
  return { text, inflights };
}

/** One system at one number in flight. */
export interface Slice {
  readonly key: SystemKey;
  readonly inflight: number;
}

/** What a round measures. By default, each system also runs with 1 and with `common` in flight. */
export function slicesOf(choice: SystemChoice | null, common: number): Slice[] {
  return SYSTEM_KEYS.flatMap((key) => {
    const { isOptional = false }: System = SYSTEMS[key];
    const given = choice === null ? [] : choice.inflights.get(key);
    if (given === undefined || (choice === null && isOptional)) return [];
    const counts = given.length > 0 ? given : [1, common, ...SYSTEMS[key].inflights];
    return [...new Set(counts)].sort((a, b) => a - b).map((inflight) => ({ key, inflight }));
  });
}
