/** Searches the locks of all shards that the page shows. */
import { readEach, type Scope } from '../shards/scope.js';
import { cursorAt, mergePages, type Order } from './merged-pages.js';
import { type LockPage, searchLocks } from './requests.js';

export interface Search extends Order {
  readonly contains: string;
  /** The session that must hold the locks; '' for any. */
  readonly session: string;
  readonly cursor: string;
}

export async function searchShards(scope: Scope, search: Search): Promise<LockPage> {
  const { contains, session, sort, isDescending, isBackward, cursor, limit } = search;
  const criteria = { contains, held_by: session, sort, descending: isDescending ? 'true' : null };
  const ask = (shard: string): Promise<LockPage> => {
    const from = { [isBackward ? 'before' : 'after']: cursorAt(cursor, shard) };
    return searchLocks({ ...criteria, ...from, limit, shard });
  };
  return session === '' ? mergePages(await readEach(scope, ask), search) : ask('');
}
