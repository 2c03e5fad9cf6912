/** What the `languages` profile measures. Its rounds and measures follow from this. */

export const SERVICES = {
  holdfast: 'Holdfast',
  etcd: 'etcd',
  redis: 'redis-py with fsync',
  redis_volatile: 'redis-py in memory',
} as const;
export type Service = keyof typeof SERVICES;

export interface Language {
  readonly key: 'python' | 'go';
  readonly name: string;
  /** The services beside Holdfast for which its worker has a library. */
  readonly others: readonly Service[];
}

export const LANGUAGES: readonly Language[] = [
  { key: 'python', name: 'Python', others: ['etcd', 'redis', 'redis_volatile'] },
  { key: 'go', name: 'Go', others: ['etcd'] },
];

export const MANY_CALLERS = 64;
export const HELD_LEASES = 1_000;

/** Each runs once on Holdfast and on each of its language's others. `key` names it in a report. */
export const CASES = LANGUAGES.flatMap((language) =>
  [1, MANY_CALLERS].map((callers) => ({
    language,
    callers,
    key: `${language.key}_${callers}`,
    title: `${language.name}, ${callers} ${callers === 1 ? 'caller' : 'callers'}`,
  })),
);
