/** Reads a flag that lists names, or groups of them. */
import { UsageError } from './usage-error.js';

/** Returns the chosen ones in the order of `names`. Throws UsageError. */
export function choose<Name extends string>(
  flag: string,
  list: string,
  names: readonly Name[],
  groups: Readonly<Record<string, readonly Name[]>>,
): Name[] {
  const known: string[] = [...Object.keys(groups), ...names];
  const chosen = list.split(',').flatMap((word): readonly string[] => {
    if (known.includes(word)) return groups[word] ?? [word];
    throw new UsageError(`--${flag} ${list}: "${word}" is not one of ${known.join(', ')}`);
  });
  return names.filter((name) => chosen.includes(name));
}
