/** One lock: its holders, its queue, the explanation of its state, and its recent events. */
import { useLayoutEffect, useRef } from 'preact/hooks';
import type { RuleJson } from '../../views/json-types.js';
import { goWith, linkTo, linkWith } from '../address.js';
import type { Element } from '../browser.js';
import { EventBadge } from '../events/event-text.js';
import { formatCount, formatDuration } from '../format.js';
import { html } from '../markup.js';
import { Problem, Time, UserText, useKey } from '../parts.js';
import { usePolled } from '../poll.js';
import { allows, Needs } from '../rights.js';
import { type ClientNames, useClients } from '../sessions/client-names.js';
import { Covers, oneShard } from '../shards/scope.js';
import type { ViewProps } from '../view.js';
import { sentencesOf, whatFrees } from './explanation-text.js';
import { ForceRelease } from './force.js';
import { clientOf, OptionsBadge, OwnerName } from './owner.js';
import {
  ageText,
  explainLock,
  type Holder,
  hasPath,
  isStale,
  type LockDetails,
  readLock,
} from './requests.js';
import { DELAYS, optionsText, usageText } from './usage-text.js';

const EVENTS_SHOWN = 8;

function Facts(shown: { holder: Holder; nowMs: number; clients: ClientNames }) {
  const { holder, nowMs, clients } = shown;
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
    'Held for': formatDuration(nowMs - holder.since),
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

function Holders({ lock, clients }: { lock: LockDetails; clients: ClientNames }) {
  const { holders, holder_count: count, cluster_time: nowMs } = lock;
  const [only] = holders;
  if (only === undefined) return null;
  if (count === 1) return html`<${Facts} holder=${only} nowMs=${nowMs} clients=${clients} />`;
  const more = count - holders.length;
  return html`<h3>Holders <span class="quiet">${formatCount(count)}</span></h3>
    <ol id="holders" class="rows" tabindex="0" aria-label="Holders">
      ${holders.map(
        (holder) => html`<li key=${holder.fencing_token}>
          <span class="quiet number">token ${holder.fencing_token}</span>
          <${OwnerName} owner=${holder} clients=${clients} /><${OptionsBadge} owner=${holder} />
          <span class="number">held ${formatDuration(nowMs - holder.since)}</span>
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

function Queue({ lock, clients }: { lock: LockDetails; clients: ClientNames }) {
  const { queue, waiters, cluster_time: nowMs } = lock;
  const more = waiters - queue.length;
  return html`<h3>Queue <span class="quiet">${waiters > 0 && formatCount(waiters)}</span></h3>
    <ol id="queue" class="rows" tabindex=${queue.length > 0 ? 0 : undefined} aria-label="Queue">
      ${queue.map(
        (waiter, at) => html`<li key=${waiter.place}>
          <span class="quiet number">${at + 1}</span>
          <${OwnerName} owner=${waiter} clients=${clients} /><${OptionsBadge} owner=${waiter} />
          <span class="number">waiting ${formatDuration(nowMs - waiter.since)}</span>
        </li>`,
      )}
    </ol>
    ${waiters === 0 && html`<p class="quiet">Nobody is waiting.</p>`}
    ${more > 0 && html`<p class="quiet">and ${formatCount(more)} more</p>`}`;
}

function Explain({ lock, clockOffsetMs }: { lock: LockDetails; clockOffsetMs: number | null }) {
  const { name } = lock;
  const canAsk = hasPath(name) && !isStale(lock);
  const polled = usePolled(canAsk ? name : null, () => explainLock(name), 'costly');
  const { value, atMs } = polled;
  const why = hasPath(name) ? 'An explanation needs a leader.' : 'For this name, use the CLI.';
  if (!canAsk) return html`<h3>Explanation</h3><p class="quiet">${why}</p>`;
  const offsetMs = clockOffsetMs ?? atMs - (value?.cluster_time ?? 0);
  const events = value?.events.slice(-EVENTS_SHOWN).reverse() ?? [];
  const sentences = value ? sentencesOf(value) : [];
  const frees = value && whatFrees(lock, value.cause);
  return html`<h3>Explanation</h3>
    <${Problem} polled=${polled} />
    <div id="explain">
      ${sentences.map((text) => html`<p><${UserText} text=${text} /></p>`)}
      ${frees && html`<p><b>What frees it:</b> ${frees}.</p>`}
    </div>
    ${events.length > 0 && html`<h3>Recent events</h3>`}
    <ol id="history" class="rows">
      ${events.map(
        (event) => html`<li key=${event.revision}>
          <${Time} unixMs=${event.cluster_time + offsetMs} />
          <${EventBadge} event=${event} />
          <span class="quiet number">
            ${event.fencing_token > 0 ? `token ${event.fencing_token}` : ''}
          </span>
        </li>`,
      )}
    </ol>`;
}

function Details({ lock, ...shown }: ViewProps & { lock: LockDetails }) {
  const { caller, clients, isAdmin, scope } = shown;
  // Each shard has its own clock.
  const clockOffsetMs =
    scope.shard === '' || scope.shard === lock.shard ? shown.clockOffsetMs : null;
  const { name, holders, queue, disabled } = lock;
  useClients(
    clients,
    [...holders, ...queue].map((owner) => owner.session_id),
  );
  const age = ageText(lock.age_ms);
  return html`${isStale(lock) && html`<p class="notice warning">${age}</p>`}
    ${disabled && html`<${Disabled} rule=${disabled} />`}
    <${Delay} lock=${lock} />
    <${Holders} lock=${lock} clients=${clients} />
    <${Queue} lock=${lock} clients=${clients} />
    <${Explain} lock=${lock} clockOffsetMs=${clockOffsetMs} />
    <div class="force">
      <${ForceRelease} lock=${lock} isAdmin=${isAdmin} mayForce=${allows(caller, 'force', name)}
        clients=${clients} />
    </div>`;
}

export function LockPanel({ name, ...shown }: ViewProps & { name: string }) {
  const { caller, address, scope } = shown;
  const mayRead = allows(caller, 'read', name);
  const polled = usePolled(mayRead ? name : null, () =>
    readLock(name, allows(caller, 'list', name)),
  );
  const heading = useRef<Element>(null);
  useKey('Escape', () => goWith({ lock: null }));
  useLayoutEffect(() => heading.current?.focus({ preventScroll: true }), []);
  const lock = polled.value;
  const unheld = lock?.delay ? ['warning', 'delayed'] : ['', 'free'];
  const state = lock?.holder ? ['good', usageText(lock) || 'held'] : unheld;
  return html`<aside class="card" id="lock" aria-labelledby="lock-name">
    <div class="panel-head">
      <h2 id="lock-name" tabindex="-1" ref=${heading}><${UserText} text=${name} /></h2>
      ${lock && html`<span class="badge ${state[0]}">${state[1]}</span>`}
      <${Covers} text=${oneShard(scope.own && (lock?.shard ?? ''))} />
      <a class="button" href=${linkWith(address, { lock: null })}
        aria-keyshortcuts="Escape">Close</a>
    </div>
    ${!mayRead && html`<${Needs} what="Showing this lock" verb="read" />`}
    <${Problem} polled=${polled} />
    ${lock && html`<${Details} lock=${lock} ...${shown} />`}
  </aside>`;
}
