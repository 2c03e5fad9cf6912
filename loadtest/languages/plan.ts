/** What the `languages` profile measures. Its rounds and measures follow from this. */

export const LANGUAGES = [
  { key: 'python', name: 'Python', etcdLibrary: 'python-etcd3' },
  { key: 'go', name: 'Go', etcdLibrary: 'etcd’s concurrency package' },
] as const;

export type Language = (typeof LANGUAGES)[number];
export type Service = 'holdfast' | 'etcd';

export const MANY_CALLERS = 64;
export const HELD_LEASES = 1_000;

/** Each runs once on each service. `key` names it in a report. */
export const CASES = LANGUAGES.flatMap((language) =>
  [1, MANY_CALLERS].map((callers) => ({
    language,
    callers,
    key: `${language.key}_${callers}`,
    title: `${language.name}, ${callers} ${callers === 1 ? 'caller' : 'callers'}`,
  })),
);
