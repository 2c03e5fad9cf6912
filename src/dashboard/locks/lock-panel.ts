/** One lock: its holders, its queue, the explanation of its state, and its history. */
import { useLayoutEffect, useRef } from 'preact/hooks';
import { formatDuration } from '../../views/format.js';
import type { RuleJson } from '../../views/json-types.js';
import { goWith, linkTo, linkWith } from '../address.js';
import type { Element } from '../browser.js';
import { SPAN_EVENTS } from '../events/event-text.js';
import { formatCount } from '../format.js';
import { DEFAULT_RANGE, type HistoryQuery, useHistory } from '../history/history-pages.js';
import { LockHistory } from '../history/lock-history.js';
import { html } from '../markup.js';
import { Problem, UserText, useKey } from '../parts.js';
import { type Polled, usePolled } from '../poll.js';
import { allows, Needs } from '../rights.js';
import { type ClientNames, useClients } from '../sessions/client-names.js';
import { Covers, oneShard } from '../shards/scope.js';
import type { ViewProps } from '../view.js';
import { type Age, ageOf } from './ages.js';
import { sentencesOf, whatFrees } from './explanation-text.js';
import { ForceRelease } from './force.js';
import { LockEvents, useLockEvents } from './lock-events.js';
import { clientOf, OptionsBadge, OwnerName } from './owner.js';
import {
  ageText,
  type Explanation,
  explainLock,
  type Holder,
  hasPath,
  isStale,
  type LockDetails,
  type Owner,
  readLock,
} from './requests.js';
import { DELAYS, optionsText, usageText } from './usage-text.js';

const CLOSED = { lock: null, ...DEFAULT_RANGE };
const ESTIMATED = '≈ marks times that are estimated from cluster time. Outages are not counted.';

interface Owners {
  readonly lock: LockDetails;
  readonly clients: ClientNames;
  readonly ages: ReadonlyMap<Owner, Age>;
}

function Facts({ holder, ages, clients }: Owners & { holder: Holder }) {
  const { session_id: session } = holder;
  const client = clients.of(session);
  const text = (value?: string | null) => value && html`<${UserText} text=${value} />`;
  const duration = (ms?: number) => ms && formatDuration(ms);
  const facts = {
    Mode: optionsText(holder) || null,
    Owner: text(holder.owner),
    Client: text(clientOf(holder, clients)),
    Address: client?.address,
    Principal: text(holder.principal_name),
    Metadata: text(holder.metadata),
    Session: session
      ? html`<a class="mono" href=${linkTo('locks', { session })}
        title="Show its locks">${session}</a>`
      : !holder.in_session && 'none',
    Token: holder.fencing_token,
    'Held for': ages.get(holder)?.text,
    'Expires in': formatDuration(holder.expires_in_ms),
    'Max. hold': duration(holder.hold_ms_max),
    'Min. hold': duration(holder.hold_ms_min),
    'Lock delay': duration(holder.lock_delay_ms),
    Fencing: holder.best_effort && 'best-effort',
  };
  return html`<dl id="holder">
    ${Object.entries(facts).map(([name, fact]) => fact && html`<dt>${name}</dt><dd>${fact}</dd>`)}
  </dl>`;
}

function Holders({ lock, clients, ages }: Owners) {
  const { holders, holder_count: count } = lock;
  const [only] = holders;
  if (only === undefined) return null;
  if (count === 1) return html`<${Facts} holder=${only} ...${{ lock, clients, ages }} />`;
  const more = count - holders.length;
  return html`<h3>Holders <span class="quiet">${formatCount(count)}</span></h3>
    <ol id="holders" class="rows" tabindex="0" aria-label="Holders">
      ${holders.map(
        (holder) => html`<li key=${holder.fencing_token}>
          <span class="quiet number">token ${holder.fencing_token}</span>
          <${OwnerName} owner=${holder} clients=${clients} /><${OptionsBadge} owner=${holder} />
          <span class="number">held ${ages.get(holder)?.text}</span>
        </li>`,
      )}
    </ol>
    ${more > 0 && html`<p class="quiet">and ${formatCount(more)} more</p>`}`;
}

function Delay({ lock }: { lock: LockDetails }) {
  const { delay, unavailable_until: until = 0, cluster_time: nowMs } = lock;
  if (delay === undefined) return null;
  return html`<p class="notice warning" id="delay">
    The ${DELAYS[delay]} of an ended lease lasts ${formatDuration(until - nowMs)} more.
  </p>`;
}

function Disabled({ rule }: { rule: RuleJson }) {
  const which = rule.is_prefix ? `every lock under '${rule.name}'` : 'this lock';
  const text = `No new acquires of ${which}, by ${rule.asked_by}: ${rule.reason}`;
  return html`<p class="notice warning" id="disabled"><${UserText} text=${text} /></p>`;
}

function Queue({ lock, clients, ages }: Owners) {
  const { queue, waiters } = lock;
  const more = waiters - queue.length;
  return html`<h3>Queue <span class="quiet">${waiters > 0 && formatCount(waiters)}</span></h3>
    <ol id="queue" class="rows" tabindex=${queue.length > 0 ? 0 : undefined} aria-label="Queue">
      ${queue.map(
        (waiter, at) => html`<li key=${waiter.place}>
          <span class="quiet number">${at + 1}</span>
          <${OwnerName} owner=${waiter} clients=${clients} /><${OptionsBadge} owner=${waiter} />
          <span class="number">waiting ${ages.get(waiter)?.text}</span>
        </li>`,
      )}
    </ol>
    ${waiters === 0 && html`<p class="quiet">Nobody is waiting.</p>`}
    ${more > 0 && html`<p class="quiet">and ${formatCount(more)} more</p>`}`;
}

function isExplainable(lock: LockDetails): boolean {
  return hasPath(lock.name) && !isStale(lock);
}

function Explain({ lock, polled }: { lock: LockDetails; polled: Polled<Explanation> }) {
  const { value } = polled;
  const why = hasPath(lock.name) ? 'An explanation needs a leader.' : 'For this name, use the CLI.';
  if (!isExplainable(lock)) return html`<h3>Explanation</h3><p class="quiet">${why}</p>`;
  const sentences = value ? sentencesOf(value) : [];
  const frees = value && whatFrees(lock, value.cause);
  return html`<h3>Explanation</h3>
    <${Problem} polled=${polled} />
    <div id="explain">
      ${sentences.map((text) => html`<p><${UserText} text=${text} /></p>`)}
      ${frees && html`<p><b>What frees it:</b> ${frees}.</p>`}
    </div>`;
}

function Present({ explained, ...owners }: Owners & { explained: Polled<Explanation> }) {
  const { lock, clients } = owners;
  const { holders, queue, disabled } = lock;
  useClients(
    clients,
    [...holders, ...queue].map((owner) => owner.session_id),
  );
  return html`${isStale(lock) && html`<p class="notice warning">${ageText(lock.age_ms)}</p>`}
    ${disabled && html`<${Disabled} rule=${disabled} />`}
    <${Delay} lock=${lock} />
    <${Holders} ...${owners} />
    <${Queue} ...${owners} />
    <${Explain} lock=${lock} polled=${explained} />`;
}

interface Answers {
  readonly name: string;
  /** Null if it cannot be read. Its history may be available all the same. */
  readonly lock: LockDetails | null;
  readonly explained: Polled<Explanation>;
  readonly history: HistoryQuery;
}

function Details({ name, lock, explained, history, ...shown }: ViewProps & Answers) {
  const { caller, address, clients, isAdmin, scope } = shown;
  const mayAudit = allows(caller, 'audit', name);
  const shard = scope.own && (lock?.shard ?? scope.shard);
  // Each shard has its own clock.
  const offsetMs =
    (shard === scope.shard ? shown.clockOffsetMs : null) ??
    explained.atMs - (explained.value?.cluster_time ?? 0);
  const explanation = lock && isExplainable(lock) ? explained.value : null;
  const events = useLockEvents(explanation?.events ?? [], shard, mayAudit);
  const spans = history.value?.spans ?? [];
  const ages = new Map(
    lock && [...lock.holders, ...lock.queue].map((owner) => [owner, ageOf(owner, lock, spans)]),
  );
  const hasEstimates =
    [...ages.values()].some(({ isEstimated }) => isEstimated) ||
    events.some(({ recordedMs }) => recordedMs === undefined) ||
    spans.some((span) => span.is_estimated);
  const auditLink = linkTo('audit', { q: name, shard });
  return html`${lock && html`<${Present} ...${{ lock, clients, ages, explained }} />`}
    ${mayAudit && html`<${LockHistory} query=${history} ...${{ address, auditLink }} />`}
    <${LockEvents} title=${mayAudit ? 'Other events' : 'Recent events'} events=${events}
      offsetMs=${offsetMs} />
    ${hasEstimates && html`<p class="quiet" id="estimated">${ESTIMATED}</p>`}
    ${!mayAudit && html`<${Needs} what="The history of this lock" verb="audit" />`}
    ${
      lock &&
      html`<div class="force">
        <${ForceRelease} lock=${lock} isAdmin=${isAdmin} mayForce=${allows(caller, 'force', name)}
          clients=${clients} />
      </div>`
    }`;
}

/** Changes when the history does. The last event reveals a hold between two polls. */
function stateOf(lock: LockDetails | null, explanation: Explanation | null): string {
  if (lock === null) return '';
  const holders = lock.holders.map(({ fencing_token: token, mode }) => [token, mode]);
  const counts = [lock.holder_count, lock.waiters, lock.unavailable_until, isStale(lock)];
  const places = lock.queue.map(({ place }) => place);
  const last = explanation?.events.findLast(({ type }) => SPAN_EVENTS.has(type));
  return JSON.stringify([holders, places, counts, last?.revision]);
}

export function LockPanel({ name, ...shown }: ViewProps & { name: string }) {
  const { caller, address, scope } = shown;
  const mayRead = allows(caller, 'read', name);
  const polled = usePolled(mayRead ? name : null, () =>
    readLock(name, allows(caller, 'list', name)),
  );
  const heading = useRef<Element>(null);
  useKey('Escape', () => goWith(CLOSED));
  useLayoutEffect(() => heading.current?.focus({ preventScroll: true }), []);
  const lock = polled.value;
  const canExplain = lock !== null && isExplainable(lock);
  const explained = usePolled(canExplain ? name : null, () => explainLock(name), 'costly');
  const canAsk = allows(caller, 'audit', name) && !polled.isLoading && !explained.isLoading;
  const history = useHistory(name, address, canAsk ? stateOf(lock, explained.value) : null);
  const unheld = lock?.delay ? ['warning', 'delayed'] : ['', 'free'];
  const state = lock?.holder ? ['good', usageText(lock) || 'held'] : unheld;
  return html`<aside class="card" id="lock" aria-labelledby="lock-name">
    <div class="panel-head">
      <h2 id="lock-name" tabindex="-1" ref=${heading}><${UserText} text=${name} /></h2>
      ${lock && html`<span class="badge ${state[0]}">${state[1]}</span>`}
      <${Covers} text=${oneShard(scope.own && (lock?.shard ?? ''))} />
      <a class="button" href=${linkWith(address, CLOSED)}
        aria-keyshortcuts="Escape">Close</a>
    </div>
    ${!mayRead && html`<${Needs} what="Showing this lock" verb="read" />`}
    <${Problem} polled=${polled} />
    ${
      mayRead &&
      !polled.isLoading &&
      html`<${Details} ...${{ name, lock, explained, history, ...shown }} />`
    }
  </aside>`;
}
