/** Outside `main`, two more digits of a lease or session id give the number of its shard. */
export function placedId(hex: string, shard: number): string {
  return shard === 0 ? hex : hex + shard.toString(16).padStart(2, '0');
}
