/** A pause lets an acquire pass if it names a paused lock under which its caller works. */

function sharedLength(left: string, right: string): number {
  let length = 0;
  while (length < left.length && left[length] === right[length]) length += 1;
  return length;
}

/** A move pauses a prefix, so of `held` the name that begins most like `name` is the likeliest. */
export function closestName(name: string, held: readonly string[]): string | undefined {
  return held.toSorted((a, b) => sharedLength(name, b) - sharedLength(name, a))[0];
}
