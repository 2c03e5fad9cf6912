/** Finds the name that a user probably meant to type. */

/** The fewest insertions, deletions and replacements that turn one text into the other. */
function editDistance(left: string, right: string): number {
  let row = Array.from({ length: right.length + 1 }, (_, at) => at);
  for (const [line, character] of [...left].entries()) {
    const next = [line + 1];
    for (let at = 0; at < right.length; at += 1) {
      const replaced = (row[at] as number) + (character === right[at] ? 0 : 1);
      next.push(Math.min(replaced, (row[at + 1] as number) + 1, (next[at] as number) + 1));
    }
    row = next;
  }
  return row[right.length] as number;
}

/** Ignores case, `-` and `_`. Null if more than a third of the nearest name would differ. */
export function nearestName(text: string, names: readonly string[]): string | null {
  const typed = text.toLowerCase().replace(/[-_]/g, '');
  const [nearest] = names
    .map((name) => ({ name, distance: editDistance(typed, name.toLowerCase()) }))
    .filter(({ name, distance }) => distance <= name.length / 3)
    .sort((left, right) => left.distance - right.distance);
  return nearest?.name ?? null;
}
