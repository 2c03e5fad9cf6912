/** A card with a table of records that need one verb, and the meter that such tables use. */
import type { ComponentChildren } from 'preact';
import { type Address, pageLinks } from './address.js';
import { html } from './markup.js';
import { type Caller, read } from './node.js';
import { Pager, Problem } from './parts.js';
import { type Polled, usePolled } from './poll.js';
import { allowsSome, Needs } from './rights.js';
import { Covers, oneShard, type Scope } from './shards/scope.js';

/** From this share of a limit on, a meter warns. */
const NEARLY_FULL = 0.8;

export interface Column<Row> {
  readonly label: string;
  /** `number` aligns it to the right. On a phone, `double` and `whole` make it wider. */
  readonly class?: string;
  /** Null or false for no value. A phone leaves such a cell out. */
  cell(row: Row): ComponentChildren;
}

export interface Listed<Row> {
  /** The id of the table, and the parameter of the address that holds its cursor. */
  readonly id: string;
  readonly title: string;
  readonly verb: string;
  /** The first names the row. */
  readonly columns: readonly Column<Row>[];
  readonly empty: ComponentChildren;
  readonly footnote?: ComponentChildren;
}

export interface Page {
  readonly next_cursor?: string | null;
}

/** Polls the page that the address names, if the caller has the verb. A null `shard` names none. */
export function usePage<Value extends Page>(
  { caller, address, scope }: { caller: Caller; address: Address; scope: Scope },
  { id, verb }: Pick<Listed<unknown>, 'id' | 'verb'>,
  path: string,
  shard: string | null = scope.shard,
): Polled<Value> {
  const cursor = address.parameters[id] ?? '';
  const load = (): Promise<Value> => read(path, { cursor, shard });
  return usePolled(allowsSome(caller, verb) ? cursor : null, load, 'costly');
}

function Table<Row>({ listed, rows }: { listed: Listed<Row>; rows: readonly Row[] }) {
  const { id, columns } = listed;
  const cellsOf = (row: Row): unknown[] =>
    columns.map(({ label, class: style = '', cell }, at) => {
      if (at === 0) return html`<td class="lead">${cell(row)}</td>`;
      return html`<td class=${style} data-label=${label}>${cell(row)}</td>`;
    });
  return html`<table id=${id} class="stacked listing">
    <thead><tr>
      ${columns.map((each) => html`<th class=${each.class}>${each.label}</th>`)}
    </tr></thead>
    <tbody>${rows.map((row) => html`<tr>${cellsOf(row)}</tr>`)}</tbody>
  </table>`;
}

interface Shown<Row> {
  readonly caller: Caller;
  readonly address: Address;
  readonly scope: Scope;
  /** The shards that the rows cover, if that is not just `scope.shard`. */
  readonly covers?: string;
  readonly listed: Listed<Row>;
  /** Undefined until the first answer. */
  readonly rows: readonly Row[] | undefined;
  readonly polled?: Polled<Page>;
  /** Notices above the table. */
  readonly children?: ComponentChildren;
}

export function Listing<Row>(shown: Shown<Row>) {
  const { caller, address, listed, rows, polled, children } = shown;
  const { id, title, verb, empty, footnote } = listed;
  if (!allowsSome(caller, verb)) {
    return html`<section class="card" aria-label=${title}>
      <${Needs} what="Showing ${title.toLowerCase()}" verb=${verb} />
    </section>`;
  }
  const links = pageLinks(address, id, polled?.value?.next_cursor);
  const isLoading = polled?.isLoading === true;
  const hasPages = links.First || links.Next || (isLoading && rows !== undefined);
  const hasRows = rows !== undefined && rows.length > 0;
  return html`<section class="card" aria-label=${title}>
    <div class="toolbar">
      <h2>${title}</h2><${Covers} text=${shown.covers ?? oneShard(shown.scope.shard)} />
      ${hasPages && html`<${Pager} range="" links=${links} isLoading=${isLoading} />`}
    </div>
    ${children}
    ${polled && html`<${Problem} polled=${polled} />`}
    ${hasRows && html`<${Table} listed=${listed} rows=${rows} />`}
    ${rows?.length === 0 && !isLoading && html`<p class="empty">${empty}</p>`}
    ${hasRows && footnote && html`<p class="quiet footnote">${footnote}</p>`}
  </section>`;
}

/** The class that colours the use of a limit. */
export function toneOfUse(used: number, limit: number): 'info' | 'warning' | 'critical' {
  if (used >= limit) return 'critical';
  return used >= NEARLY_FULL * limit ? 'warning' : 'info';
}

export function Meter(shown: { used: number; limit: number; format(value: number): string }) {
  const { used, limit, format } = shown;
  const percent = used >= limit ? 100 : (100 * used) / limit;
  return html`<div class="meter ${toneOfUse(used, limit)}">
    <b>${format(used)}</b> <span class="quiet">of ${format(limit)}</span>
    <div class="track"><div style=${{ width: `${percent}%` }} /></div>
  </div>`;
}
