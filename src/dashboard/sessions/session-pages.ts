/** Reads and searches the sessions of one shard, and finds their principals and lock counts. */
import { useMemo } from 'preact/hooks';
import type { SessionJson } from '../../views/json-types.js';
import { searchLocks } from '../locks/requests.js';
import { type Caller, read } from '../node.js';
import { usePolled } from '../poll.js';
import { allowsSome } from '../rights.js';
import type { ClientNames } from './client-names.js';

export interface SessionPage {
  readonly sessions: readonly SessionJson[];
  readonly next_cursor: string | null;
  readonly cluster_time: number;
}

export interface SessionSearch {
  readonly shard: string;
  readonly cursor: string;
  /** '' for all sessions. */
  readonly text: string;
  readonly clients: ClientNames;
  readonly principals: ReadonlyMap<number, string> | null;
}

interface Principal {
  readonly principal: string;
  readonly number: number;
}

interface Principals {
  readonly principals: readonly Principal[];
  readonly next_cursor: string | null;
}

const PAGE_ROWS = 50;
const SEARCHED_MAX = 1_000;
/** Each count scans all locks, so one round of counting stops after this time. */
const COUNTING_MS_MAX = 250;
const COUNT_AGAIN_MS = 10_000;

/** Names by their numbers in this shard. Without the verb `auth`, only the caller's own. */
export async function readPrincipals(caller: Caller, shard: string): Promise<Map<number, string>> {
  const known = [await read<Principal>('v1/auth/whoami', { shard })];
  let cursor = allowsSome(caller, 'auth') ? '' : null;
  while (cursor !== null) {
    const page: Principals = await read('v1/auth/principals', { shard, cursor });
    known.push(...page.principals);
    cursor = page.next_cursor;
  }
  return new Map(known.map(({ number, principal }) => [number, principal]));
}

function isMatch(session: SessionJson, { text, clients, principals }: SessionSearch): boolean {
  const { session_id: id, metadata, principal } = session;
  const client = clients.of(id);
  const texts = [id, metadata, client?.client_name, client?.address, principals?.get(principal)];
  return texts.some((each) => each?.toLowerCase().includes(text.toLowerCase()));
}

/** The API has no search, so a search reads on until it has a page or has read its maximum. */
export async function readSessions(search: SessionSearch): Promise<SessionPage> {
  const { shard, text, clients } = search;
  const readFrom = (cursor: string): Promise<SessionPage> =>
    read('v1/admin/sessions', { cursor, shard, limit: PAGE_ROWS });
  let page = await readFrom(search.cursor);
  if (text === '') return page;
  const found: SessionJson[] = [];
  for (let searched = PAGE_ROWS; ; searched += PAGE_ROWS) {
    await clients.learn(page.sessions.map(({ session_id: id }) => id));
    found.push(...page.sessions.filter((session) => isMatch(session, search)));
    if (page.next_cursor === null || found.length >= PAGE_ROWS || searched >= SEARCHED_MAX) {
      return { ...page, sessions: found };
    }
    page = await readFrom(page.next_cursor);
  }
}

/** Counts the locks of these sessions, one session at a time and the oldest count first. */
export function useLockCounts(ids: readonly string[]): (id: string) => number | undefined {
  const counts = useMemo(() => new Map<string, { locks: number; atMs: number }>(), []);
  const countedAtMs = (id: string): number => counts.get(id)?.atMs ?? 0;
  const count = async (): Promise<void> => {
    for (const id of counts.keys()) if (!ids.includes(id)) counts.delete(id);
    const startedMs = Date.now();
    const due = ids.filter((id) => startedMs - countedAtMs(id) > COUNT_AGAIN_MS);
    for (const id of due.sort((left, right) => countedAtMs(left) - countedAtMs(right))) {
      const { total } = await searchLocks({ held_by: id, limit: 1 });
      counts.set(id, { locks: total, atMs: Date.now() });
      if (Date.now() - startedMs > COUNTING_MS_MAX) return;
    }
  };
  usePolled(ids.length === 0 ? null : ids.join(), count, 'costly');
  return (id) => counts.get(id)?.locks;
}
