/** The waits view: who waits for whom, among the locks with the longest queues. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { searchTextOf } from '../address.js';
import { browser, type Element } from '../browser.js';
import { ageText, isStale, type Lock, type LockPage, searchLocks } from '../locks/requests.js';
import { searchShards } from '../locks/shard-search.js';
import { html } from '../markup.js';
import { Problem, SearchBox } from '../parts.js';
import { usePolled } from '../poll.js';
import { allowsSome, Narrowed, Needs } from '../rights.js';
import { type ClientNames, useClients } from '../sessions/client-names.js';
import { Covers, coverageOf, keyOf, MissingShards, type Scope } from '../shards/scope.js';
import type { ViewProps } from '../view.js';
import { Drawing } from './drawing.js';
import { type Group, groupsOf } from './graph.js';

/** The most locks that one search adds to the graph. Each takes a request of its own. */
const LOCKS_READ_MAX = 50;
const LONGEST_QUEUES = {
  sort: 'waiters',
  isDescending: true,
  isBackward: false,
  limit: LOCKS_READ_MAX + 1,
} as const;
/** As in styles/waits.css: the padding and border on both sides of a figure, in pixels. */
const FIGURE_FRAME = 18;

interface Contention {
  readonly page: LockPage;
  /** The groups that have a lock that matches the search. */
  readonly groups: readonly Group[];
  /** True if further locks have waiters. */
  readonly isCut: boolean;
}

function awaitedOf({ locks }: LockPage): string[] {
  return locks.filter(({ waiters }) => waiters > 0).map(({ name }) => name);
}

async function readLocks(names: readonly string[]): Promise<Lock[]> {
  const pages = await Promise.all(names.map((name) => searchLocks({ name })));
  return pages.flatMap((page) => page.locks);
}

/** The holders and waiters of `lock` that `later` still has. */
function lasting(lock: Lock, later: Lock | undefined): Lock {
  const tokens = new Set(later?.holders.map(({ fencing_token: token }) => token));
  const places = new Set(later?.queue.map(({ place }) => place));
  const holders = lock.holders.filter(({ fencing_token: token }) => tokens.has(token));
  return { ...lock, holders, queue: lock.queue.filter(({ place }) => places.has(place)) };
}

/** A search also reads the longest queues, because its locks may be in a cycle with others. */
async function readContention(scope: Scope, text: string): Promise<Contention> {
  const search = (contains: string): Promise<LockPage> =>
    searchShards(scope, { ...LONGEST_QUEUES, contains, session: '', cursor: '' });
  const page = await search(text);
  const matching = awaitedOf(page);
  const others = text === '' || matching.length === 0 ? [] : awaitedOf(await search(''));
  const names = [matching, others].flatMap((each) => each.slice(0, LOCKS_READ_MAX));
  let locks = await readLocks([...new Set(names)]);
  // Reads at different times can show a false cycle, so keep only what a second round confirms.
  if (groupsOf(locks).some(({ cycleLocks }) => cycleLocks > 0)) {
    const again = await readLocks(locks.map(({ name }) => name));
    const later = new Map(again.map((lock) => [lock.name, lock]));
    locks = locks.map((lock) => lasting(lock, later.get(lock.name)));
  }
  const groups = groupsOf(locks.filter(({ waiters }) => waiters > 0)).filter(({ nodes }) =>
    nodes.some((node) => node.kind === 'lock' && matching.includes(node.lock.name)),
  );
  return { page, groups, isCut: Math.max(matching.length, others.length) > LOCKS_READ_MAX };
}

function Notices({ contention: { page, isCut } }: { contention: Contention }) {
  const stale = html`<p class="notice warning">${ageText(page.age_ms)}</p>`;
  const cut = html`<p class="notice info" id="cut">
    Only the ${LOCKS_READ_MAX} longest queues are read, and as many that match a search, so a chain
    ${' '}or cycle may be incomplete.
  </p>`;
  return html`<${MissingShards} missing=${page.missing} />${isStale(page) && stale}${isCut && cut}`;
}

/** Draws the groups for the width that the page has. */
function Figures(shown: { groups: readonly Group[]; clients: ClientNames; isLoading: boolean }) {
  const { groups, clients, isLoading } = shown;
  const element = useRef<Element>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const observer = new browser.ResizeObserver(() => setWidth(element.current?.clientWidth ?? 0));
    if (element.current !== null) observer.observe(element.current);
    return () => observer.disconnect();
  }, []);
  const draw = (group: Group): unknown =>
    html`<${Drawing} group=${group} clients=${clients} pageWidth=${width - FIGURE_FRAME} />`;
  return html`<div id="waits" ref=${element} aria-busy=${isLoading}>
    ${width > 0 && groups.map(draw)}
  </div>`;
}

export function Waits({ caller, address, clients, scope }: ViewProps) {
  const { q = '' } = address.parameters;
  const text = searchTextOf(address);
  const mayList = allowsSome(caller, 'list');
  const key = JSON.stringify([text, keyOf(scope)]);
  const polled = usePolled(mayList ? key : null, () => readContention(scope, text), 'costly');
  const contention = polled.value;
  const groups = contention?.groups ?? [];
  const nodes = groups.flatMap((group) => group.nodes);
  useClients(
    clients,
    nodes.map((node) => (node.kind === 'party' ? node.party.session_id : null)),
  );
  if (!mayList) return html`<div class="card"><${Needs} what="Drawing waits" verb="list" /></div>`;
  const needs = html`<${Needs} what="Grouping by session" verb="inventory" />`;
  const covers = coverageOf(
    scope,
    contention?.page.missing?.map(({ shard }) => shard),
  );
  const where = covers && ` Searched: ${covers}.`;
  const isEmpty = contention?.groups.length === 0 && !polled.isLoading;
  const nobody = text === '' ? 'Nobody is waiting.' : 'Nobody waits for a lock that matches.';
  return html`<section class="card" aria-label="Waits">
    <div class="toolbar">
      <h2>Who waits for whom</h2><${Covers} text=${covers} />
      <${SearchBox} label="Search lock names" value=${q} resets=${{}} />
    </div>
    <${Narrowed} caller=${caller} verb="list" />
    <${Problem} polled=${polled} />
    ${contention && html`<${Notices} contention=${contention} />`}
    <${Figures} groups=${groups} clients=${clients} isLoading=${polled.isLoading} />
    ${isEmpty && html`<p class="empty">${nobody}${where}</p>`}
    <p class="quiet footnote">
      A dashed arrow leads from an owner or session to the lock that it waits for, and a solid one
      from a lock to its holder. A cycle is a deadlock unless one of its parties releases while it
      waits, or a holder outside it returns permits. To have such a wait refused, acquire with an
      owner.${scope.shard && ' A cycle through several shards ends only when a wait times out.'}
    </p>
    ${!allowsSome(caller, 'inventory') && needs}
  </section>`;
}
