/**
 * Adds what the other shards know to one shard's answer about principals: their use of leases and
 * sessions, and when each token was last used. An operator relies on these before removing one.
 */
import type { Json } from './event-json.js';

interface Token {
  readonly token_id: string;
  last_used_at: number | null;
}

interface Principal {
  readonly principal: string;
  readonly tokens: readonly Token[];
  /** The list of administrators has neither a number nor the use. */
  readonly number?: number;
  readonly usage?: Record<string, number>;
  numbers?: Record<string, number>;
}

interface Page {
  readonly principals?: readonly Principal[];
  readonly administrators?: readonly Principal[];
  readonly next_cursor?: string | null;
}

export interface OtherShard {
  readonly name: string;
  /** Resolves with the page after `cursor`, or with null if the shard gives none. */
  read(cursor: string | null): Promise<Page | null>;
}

function rowsOf({ principals, administrators }: Page): readonly Principal[] {
  return principals ?? administrators ?? [];
}

/** Reads up to the name `last`, because the pages of two shards may end at different names. */
async function readRows(shard: OtherShard, last: string): Promise<Principal[] | null> {
  const rows: Principal[] = [];
  for (let cursor: string | null = null; ; ) {
    const page: Page | null = await shard.read(cursor);
    if (page === null) return null;
    rows.push(...rowsOf(page));
    cursor = page.next_cursor ?? null;
    if (cursor === null || cursor >= last) return rows;
  }
}

function addTo(sum: Principal, part: Principal, shard: string): void {
  const { usage = {}, numbers = {} } = sum;
  for (const [name, count] of Object.entries(usage)) {
    usage[name] = count + (part.usage?.[name] ?? 0);
  }
  if (part.number !== undefined) numbers[shard] = part.number;
  for (const token of sum.tokens) {
    const there = part.tokens.find(({ token_id: id }) => id === token.token_id)?.last_used_at ?? 0;
    if (there > (token.last_used_at ?? 0)) token.last_used_at = there;
  }
}

/** `page` is the answer of the shard `own`, and is changed in place. */
export async function summed(
  page: Page,
  own: string,
  others: readonly OtherShard[],
): Promise<Json> {
  const rows = rowsOf(page);
  const byName = new Map(rows.map((row) => [row.principal, row]));
  for (const row of rows) if (row.number !== undefined) row.numbers = { [own]: row.number };
  const last = rows.at(-1)?.principal ?? '';
  const parts = await Promise.all(others.map((shard) => readRows(shard, last)));
  const [shards, missing] = [[own], [] as string[]];
  for (const [at, { name }] of others.entries()) {
    (parts[at] ? shards : missing).push(name);
    for (const part of parts[at] ?? []) {
      const sum = byName.get(part.principal);
      if (sum !== undefined) addTo(sum, part, name);
    }
  }
  return { ...page, shards, missing_shards: missing };
}
