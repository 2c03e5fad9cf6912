/**
 * The dashboard page: cluster, locks and queues, hot locks, live events and latency. It contacts
 * only the node that serves it, and is read-only except for the form in force.ts.
 */

import { render, type VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { browser, type Element } from './browser.js';
import { ForceRelease } from './force.js';
import { type LiveEvent, LiveEvents } from './live-events.js';
import { Gate, type Login, Who } from './login.js';
import { html } from './markup.js';
import {
  type Caller,
  type Lock,
  type LockRow,
  type Rule,
  readLock,
  readLocks,
  readMetrics,
  readStatus,
  type Status,
} from './node.js';
import { Plot } from './plot.js';
import { pollRepeatedly } from './poll.js';
import { allows, allowsSome, Narrowed, Needs } from './rights.js';
import { type Sample, sampleBetween } from './samples.js';

const LOCKS_SHOWN = 50;
const NO_LOCKS = { locks: [], next_cursor: null };
const EVENTS_SHOWN = 40;
const HOT_SHOWN = 8;
/** Hot locks are ranked by their share of this many recent events. */
const HOT_EVENTS = 2_000;
const SAMPLES_KEPT = 150;
const MS_PER_S = 1_000;
/** Event types and causes that are highlighted. */
const SERIOUS: ReadonlySet<string> = new Set([
  ...['expired', 'session_expired', 'forced'],
  ...['disabled', 'refused', 'fenced', 'expelled', 'members', 'access', 'settings'],
]);
const container = browser.document.getElementById('app');
const IS_ADMIN = container?.getAttribute('data-admin') === 'yes';

function secondsOf(ms: number): string {
  return `${(ms / MS_PER_S).toFixed(1)} s`;
}

function Header(shown: {
  login: Login;
  status: Status | null;
  isOpen: boolean;
  isSilent: boolean;
}) {
  const { login, status, isOpen, isSilent } = shown;
  const leader = status?.leader ?? null;
  const isLive = isOpen && !isSilent;
  const trouble = isOpen ? 'no answer: what is shown is old' : 'reconnecting';
  const label = isLive ? 'live' : trouble;
  const cluster = html`<span class=${leader ? 'pill good' : 'pill bad'} id="leader">
      ${leader ? `node ${leader.node_id} leads` : 'no leader'}
    </span>
    <span class="pill">served by node ${status?.node ?? '…'}</span>`;
  return html`<header>
    <h1>Holdfast</h1>
    <p>
      <span class=${isLive ? 'pill good' : 'pill bad'} id="live">${label}</span>
      ${allowsSome(login.caller, 'status') ? cluster : ''}
    </p>
    <${Who} login=${login} />
  </header>`;
}

function Cards({ status }: { status: Status | null }) {
  const counters = status?.counters ?? {};
  const cards: [string, number | undefined][] = [
    ['leases', counters['leases']],
    ['waiting', counters['waits']],
    ['sessions', counters['sessions']],
    ['watches', counters['watches']],
    ['connections', counters['connections']],
    ['revision', status?.revision],
    ['term', status?.term],
    ['applied', status?.applied_index],
  ];
  return html`<section class="cards" aria-label="Counts">
    ${cards.map(
      ([name, value]) => html`<div class="card"><b>${value ?? '…'}</b><span>${name}</span></div>`,
    )}
  </section>`;
}

function Members({ status }: { status: Status | null }) {
  const members = status?.members ?? [];
  return html`<section>
    <h2>Nodes</h2>
    <table id="nodes">
      <tr><th>node</th><th>address</th><th>role</th><th>link</th></tr>
      ${members.map(
        (each) => html`<tr>
          <td>${each.node_id}</td>
          <td>${each.address}</td>
          <td>${each.node_id === status?.leader?.node_id ? 'leader' : each.role}</td>
          ${each.feature_level > 0 ? html`<td>up</td>` : html`<td class="serious">down</td>`}
        </tr>`,
      )}
    </table>
  </section>`;
}

function LockLine({ lock, onOpen }: { lock: LockRow; onOpen: () => void }) {
  const { holder } = lock;
  return html`<tr>
    <td><button class="link" onClick=${onOpen}>${lock.name}</button></td>
    <td>${holder ? (holder.metadata ?? 'held') : 'free'}</td>
    <td class="number">${holder ? holder.fencing_token : ''}</td>
    <td class="number">${holder ? secondsOf(holder.expires_in_ms) : ''}</td>
    <td class="number">${lock.waiters}</td>
  </tr>`;
}

function Disabled({ rule }: { rule: Rule }) {
  const which = rule.is_prefix ? `every lock under '${rule.name}'` : 'this lock';
  return html`<p class="serious" id="disabled">
    No new acquires of ${which} since revision ${rule.revision}, by ${rule.asked_by}: ${rule.reason}
  </p>`;
}

function Queue({ lock, caller, onClose }: { lock: Lock; caller: Caller; onClose: () => void }) {
  const { holder, queue, disabled, cluster_time: now } = lock;
  return html`<aside id="queue">
    <h3>${lock.name} <button class="link" onClick=${onClose}>close</button></h3>
    <p>
      ${
        holder
          ? `held with token ${holder.fencing_token} for ${secondsOf(now - holder.since)}` +
            `${holder.metadata ? ` by ${holder.metadata}` : ''}`
          : 'free'
      }
    </p>
    ${disabled === null ? '' : html`<${Disabled} rule=${disabled} />`}
    <${ForceRelease} key=${lock.name} lock=${lock} isAdmin=${IS_ADMIN}
      mayForce=${allows(caller, 'force', lock.name)} />
    <ol>
      ${queue.map(
        (waiter) => html`<li>
          ${waiter.metadata ?? `who queued with revision ${waiter.place}`}: waits for${' '}
          ${secondsOf(now - waiter.since)}, lapses in ${secondsOf(waiter.until - now)} or later
        </li>`,
      )}
    </ol>
    ${queue.length === 0 ? html`<p class="quiet">Nobody waits.</p>` : ''}
  </aside>`;
}

function Locks({ caller }: { caller: Caller }) {
  const [prefix, setPrefix] = useState('');
  const [rows, setRows] = useState<readonly LockRow[]>([]);
  const [hasMore, setHasMore] = useState(false);
  const [open, setOpen] = useState('');
  const [lock, setLock] = useState<Lock | null>(null);
  const mayList = allowsSome(caller, 'list', prefix);
  useEffect(() => {
    const poll = async (isWanted: () => boolean): Promise<void> => {
      const page = mayList ? await readLocks(prefix, LOCKS_SHOWN) : NO_LOCKS;
      const opened = open === '' ? null : await readLock(open);
      if (!isWanted()) return;
      setRows(page.locks);
      setHasMore(page.next_cursor !== null);
      setLock(opened);
    };
    return pollRepeatedly(poll);
  }, [prefix, open]);
  const onInput = (event: { currentTarget: { value: string } }): void => {
    setPrefix(event.currentTarget.value);
  };
  return html`<section class="wide">
    <h2>Locks</h2>
    <label>prefix <input id="prefix" value=${prefix} onInput=${onInput} /></label>
    <div class="scroll">
      <table id="locks">
        <tr><th>name</th><th>holder</th><th>token</th><th>ends in</th><th>waiting</th></tr>
        ${rows.map(
          (row) =>
            html`<${LockLine} lock=${row} key=${row.name} onOpen=${() => setOpen(row.name)} />`,
        )}
      </table>
    </div>
    ${mayList ? '' : html`<${Needs} what="Listing this prefix" verb="list" />`}
    ${mayList && rows.length === 0 ? html`<p class="quiet">No lock is held or waited for.</p>` : ''}
    <${Narrowed} caller=${caller} verb="list" />
    ${hasMore ? html`<p class="quiet">There are more: give a longer prefix.</p>` : ''}
    ${lock ? html`<${Queue} lock=${lock} caller=${caller} onClose=${() => setOpen('')} />` : ''}
  </section>`;
}

const LOCK_EVENTS: ReadonlySet<string> = new Set(['granted', 'ended', 'queued', 'left']);

/** The lock's name, or `jobs/*` for a prefix. */
function subjectOf({ name, type, place: isPrefix }: LiveEvent): string {
  return isPrefix === 1 && (type === 'disabled' || type === 'enabled') ? `${name}*` : name;
}

function isSerious({ type, cause }: LiveEvent): boolean {
  return SERIOUS.has(type) || SERIOUS.has(cause ?? '');
}

function HotLocks({ events }: { events: readonly LiveEvent[] }) {
  const counts = new Map<string, number>();
  for (const { name, type } of events) {
    if (LOCK_EVENTS.has(type)) counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  const hot = [...counts].sort((left, right) => right[1] - left[1]).slice(0, HOT_SHOWN);
  return html`<section>
    <h2>Hot locks</h2>
    <table id="hot">
      <tr><th>name</th><th>events</th></tr>
      ${hot.map(([name, count]) => html`<tr><td>${name}</td><td class="number">${count}</td></tr>`)}
    </table>
  </section>`;
}

function Events({ events, caller }: { events: readonly LiveEvent[]; caller: Caller }) {
  return html`<section>
    <h2>Live events</h2>
    <${Narrowed} caller=${caller} verb="watch" />
    <ul id="events">
      ${events.slice(0, EVENTS_SHOWN).map(
        (event) => html`<li key=${event.revision}>
          <span class="quiet">${event.revision}</span>${' '}
          <span class=${isSerious(event) ? 'serious' : ''}>
            ${event.type}${event.cause ? ` (${event.cause})` : ''}
          </span>${' '}
          ${subjectOf(event)}
        </li>`,
      )}
    </ul>
  </section>`;
}

function Plots({ samples }: { samples: readonly Sample[] }) {
  const latency = useRef<Element>(null);
  const rate = useRef<Element>(null);
  const plots = useRef<{ latency: Plot; rate: Plot } | null>(null);
  useEffect(() => {
    if (latency.current === null || rate.current === null) return;
    plots.current ??= {
      latency: new Plot(latency.current, 'HTTP answers on this node, ms', [
        { label: 'p50', colour: '#2f81d7' },
        { label: 'p99', colour: '#d9822b' },
      ]),
      rate: new Plot(rate.current, 'operations applied, a second', [
        { label: 'ops/s', colour: '#2e9e6b' },
      ]),
    };
    const at = samples.map((sample) => sample.atS);
    const p50 = samples.map((sample) => sample.p50Ms);
    const p99 = samples.map((sample) => sample.p99Ms);
    plots.current.latency.show([at, p50, p99]);
    plots.current.rate.show([at, samples.map((sample) => sample.opsPerSecond)]);
  }, [samples]);
  return html`<section class="wide plots">
    <div ref=${latency} id="latency"></div>
    <div ref=${rate} id="rate"></div>
  </section>`;
}

/** The node's status, and whether the last request for it failed. */
function useStatus(isAllowed: boolean): [Status | null, boolean] {
  const [status, setStatus] = useState<Status | null>(null);
  const [isSilent, setIsSilent] = useState(false);
  useEffect(() => {
    if (!isAllowed) return undefined;
    return pollRepeatedly(async () => {
      const latest = await readStatus().catch(() => null);
      setIsSilent(latest === null);
      if (latest !== null) setStatus(latest);
    });
  }, [isAllowed]);
  return [status, isSilent];
}

/** The newest events, and whether their stream is open. */
function useEvents(isAllowed: boolean): [readonly LiveEvent[], boolean] {
  const [events, setEvents] = useState<readonly LiveEvent[]>([]);
  const [isOpen, setIsOpen] = useState(false);
  useEffect(() => {
    if (!isAllowed) return undefined;
    const onEvent = (event: LiveEvent): void => {
      setEvents((known) => [event, ...known].slice(0, HOT_EVENTS));
    };
    const live = new LiveEvents(onEvent, setIsOpen);
    return () => live.close();
  }, [isAllowed]);
  return [events, isOpen];
}

function useSamples(isAllowed: boolean): readonly Sample[] {
  const [samples, setSamples] = useState<readonly Sample[]>([]);
  useEffect(() => {
    if (!isAllowed) return undefined;
    let before: Map<string, number> | null = null;
    let beforeMs = 0;
    return pollRepeatedly(async () => {
      const after = await readMetrics();
      const nowMs = Date.now();
      if (before !== null) {
        const seconds = (nowMs - beforeMs) / MS_PER_S;
        const sample = sampleBetween(before, after, seconds, nowMs / MS_PER_S);
        setSamples((known) => [...known, sample].slice(-SAMPLES_KEPT));
      }
      before = after;
      beforeMs = nowMs;
    });
  }, [isAllowed]);
  return samples;
}

function Page({ login }: { login: Login }) {
  const { caller } = login;
  const may = (verb: string): boolean => allowsSome(caller, verb);
  const [status, isSilent] = useStatus(may('status'));
  const [events, isOpen] = useEvents(may('watch'));
  const samples = useSamples(may('metrics'));
  const withVerb = (verb: string, what: string, shown: VNode): VNode =>
    may(verb)
      ? shown
      : html`<section class="wide"><${Needs} what=${what} verb=${verb} /></section>`;
  const hot = html`<${HotLocks} events=${events} /><${Events} events=${events} caller=${caller} />`;
  return html`<${Header} login=${login} status=${status} isOpen=${isOpen || !may('watch')}
      isSilent=${isSilent || login.isSilent} />
    <main>
      ${withVerb('status', 'Showing nodes and counts', html`<${Cards} status=${status} />`)}
      ${withVerb('list', 'Listing locks', html`<${Locks} caller=${caller} />`)}
      ${may('status') ? html`<${Members} status=${status} />` : ''}
      ${withVerb('watch', 'Showing live events and hot locks', hot)}
      ${withVerb('metrics', 'Plotting latency and rate', html`<${Plots} samples=${samples} />`)}
    </main>`;
}

if (container !== null) {
  render(html`<${Gate} page=${Page} />`, container as unknown as Parameters<typeof render>[1]);
}
