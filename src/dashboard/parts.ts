/** The small components that several views use. */
import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { printable } from '../views/shell-quote.js';
import { goWith, linkTo } from './address.js';
import { browser, type Element, type Pressed, type Submitted, type Typed } from './browser.js';
import { formatDateTime, formatTime } from './format.js';
import { html } from './markup.js';
import type { Parameters } from './node.js';
import type { Polled } from './poll.js';
import { Covers } from './shards/scope.js';

const TYPING_PAUSE_MS = 250;
const ESTIMATED = 'estimated from cluster time, which does not count outages';

/** Precedes a time or a duration that is estimated. */
export const ESTIMATE_MARK = '≈\u00a0';

/**
 * Text from a client. Invisible characters are spelt out, its direction cannot affect the text
 * around it, and it wraps after slashes.
 */
export function UserText({ text }: { text: string }) {
  const parts = printable(text).split(/(?<=\/)/);
  return html`<bdi>${parts.map((part, at) => (at === 0 ? part : [html`<wbr />`, part]))}</bdi>`;
}

/** The locks under a prefix, such as `jobs/…`. */
export function PrefixText({ prefix }: { prefix: string }) {
  if (prefix === '') return html`<span>all locks</span>`;
  return html`<span><${UserText} text=${prefix} /><span class="quiet">…</span></span>`;
}

export function LockLink({ name, href }: { name: string; href?: string }) {
  return html`<a class="name" href=${href ?? linkTo('locks', { lock: name })}
    title=${printable(name)}><${UserText} text=${name} /></a>`;
}

/** `covers` names the shards that it shows. */
export function Card(shown: {
  title: string;
  covers?: string;
  note?: unknown;
  children?: ComponentChildren;
}) {
  return html`<section class="card" aria-label=${shown.title}>
    <div class="card-head">
      <h2>${shown.title}</h2><${Covers} text=${shown.covers} />
      <span class="quiet">${shown.note}</span>
    </div>
    ${shown.children}
  </section>`;
}

/**
 * `isEstimated`: it was derived from cluster time, which stands still during an outage. `text`
 * replaces the usual format.
 */
export function Time(shown: {
  unixMs: number;
  hasDate?: boolean;
  isEstimated?: boolean;
  text?: string;
}) {
  const { unixMs, hasDate, isEstimated, text } = shown;
  const date = new Date(unixMs);
  const title = isEstimated ? `${date} (${ESTIMATED})` : date.toString();
  return html`<time datetime=${date.toISOString()} title=${title}>
    ${isEstimated && ESTIMATE_MARK}${text ?? (hasDate ? formatDateTime : formatTime)(unixMs)}
  </time>`;
}

/** Says why a request failed, and how old the data is that is still shown. */
export function Problem({ polled: { problem, value, atMs } }: { polled: Polled<unknown> }) {
  if (problem === '') return null;
  const age = value === null ? '' : ` What is shown is from ${formatTime(atMs)}.`;
  return html`<p class="notice warning problem" role="status">${printable(problem)}${age}</p>`;
}

/**
 * Links to other pages by their labels. A null link is shown as disabled, and so are all while
 * `isLoading`, because they come from the previous answer. A disabled link keeps the focus.
 */
export function Pager(shown: {
  range: string;
  links: Readonly<Record<string, string | null>>;
  isLoading: boolean;
}) {
  const toTop = (): void => browser.scrollTo(0, 0);
  const link = (label: string, href: string | null): unknown =>
    html`<a class="button" role="link" tabindex=${href === null ? -1 : 0} href=${href ?? undefined}
      aria-disabled=${href === null} onClick=${href === null ? undefined : toTop}>${label}</a>`;
  return html`<nav class="pager" aria-label="Pages">
    <span class="quiet range">${shown.range}</span>
    ${Object.entries(shown.links).map(([label, to]) => link(label, shown.isLoading ? null : to))}
  </nav>`;
}

/** Calls `onKey` for a key that is pressed outside the text fields, or Escape in the search box. */
export function useKey(key: string, onKey: () => void): void {
  useEffect(() => {
    const onPressed = (event: Pressed): void => {
      const { target } = event;
      const leavesSearch = key === 'Escape' && target.getAttribute('type') === 'search';
      if (event.key !== key || (target.tagName === 'INPUT' && !leavesSearch)) return;
      event.preventDefault();
      onKey();
    };
    browser.addEventListener('keydown', onPressed);
    return () => browser.removeEventListener('keydown', onPressed);
  }, [key]);
}

/** Edits the parameter `q` of the address. `resets` are the parameters that a change clears. */
export function SearchBox(shown: { label: string; value: string; resets: Parameters }) {
  const { label, value, resets } = shown;
  /** What was typed and is not yet in the address. */
  const [draft, setDraft] = useState<string | null>(null);
  const input = useRef<Element>(null);
  useKey('/', () => input.current?.focus());
  useEffect(() => {
    if (draft === value) setDraft(null);
    if (draft === null || draft === value) return undefined;
    // A search takes one entry of the history, however often it is refined.
    const go = (): void => goWith({ ...resets, q: draft }, value === '' ? 'push' : 'replace');
    const timer = setTimeout(go, TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [draft, value]);
  return html`<form role="search" onSubmit=${(event: Submitted) => event.preventDefault()}>
    <input id="search" type="search" ref=${input} aria-label=${label} placeholder=${label}
      aria-keyshortcuts="/" autocomplete="off" spellcheck=${false} value=${draft ?? value}
      onInput=${(event: Typed) => setDraft(event.currentTarget.value)} />
  </form>`;
}
