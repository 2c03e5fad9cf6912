/** The rule by which tenants without a quota divide a bounded resource. */

/** One tenant can take three quarters of a resource, and each further one of what is left. */
const SHARE_OF_FREE = 3;

/** True when a tenant that has `own` of the `total` in use must leave the rest to others. */
export function isBeyondShare(own: number, total: number, capacity: number): boolean {
  return own > 0 && own >= SHARE_OF_FREE * (capacity - total);
}

/** How much of what is `free` a tenant that has `own` can take before it is beyond its share. */
export function roomInShare(own: number, free: number): number {
  return (SHARE_OF_FREE * free - own) / (SHARE_OF_FREE + 1);
}
