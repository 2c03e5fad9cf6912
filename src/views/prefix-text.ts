/** Shows a prefix of lock names without a `*`, which users would otherwise copy into rules. */

/** For a sentence. */
export function prefixText(prefix: string): string {
  return prefix === '' ? 'all names' : `names that start with ${prefix}`;
}

/** For a column of prefixes. */
export function prefixCell(prefix: string): string {
  return prefix === '' ? '(all)' : prefix;
}
