/** What the `java` profile measures. Its rounds and measures follow from this. */
import { MANY_CALLERS } from '../languages/plan.js';

export const JAVA_CASES = [
  { key: 'one', title: '1 caller', callers: 1, names: 1 },
  { key: 'many', title: `${MANY_CALLERS} callers`, callers: MANY_CALLERS, names: MANY_CALLERS },
  { key: 'hot', title: `${MANY_CALLERS} callers, one lock`, callers: MANY_CALLERS, names: 1 },
] as const;
export type JavaCase = (typeof JAVA_CASES)[number];

/** The title of each, by its key in a report. TypeScript's client has no contended case. */
export const JAVA_SERVICES = {
  holdfast: 'Holdfast',
  typescript: 'Holdfast from TypeScript',
  curator: 'Curator on ZooKeeper',
  jetcd: 'jetcd on etcd',
  redisson: 'Redisson with fsync',
  redisson_volatile: 'Redisson in memory',
} as const;
export type JavaService = keyof typeof JAVA_SERVICES;
