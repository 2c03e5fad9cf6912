/** Edits the range of a history. The address keeps it as it was typed. */
import { useLayoutEffect, useState } from 'preact/hooks';
import { BadTime } from '../../views/history/time-range.js';
import { printable } from '../../views/shell-quote.js';
import { type Address, goWith } from '../address.js';
import type { Submitted, Typed } from '../browser.js';
import { html } from '../markup.js';
import type { HistoryQuery } from './history-pages.js';

/** The label and the placeholder of each field. */
const FIELDS = { at: ['At', '03:12'], since: ['Or from', '1h'], until: ['To', 'now'] } as const;
type Field = keyof typeof FIELDS;
const NAMES = Object.keys(FIELDS) as Field[];

export function RangeForm({ address, query }: { address: Address; query: HistoryQuery }) {
  const { at = '', since = '', until = '' } = address.parameters;
  const given = { at, since, until };
  const [draft, setDraft] = useState(given);
  useLayoutEffect(() => setDraft(given), [at, since, until]);
  const error = query.range instanceof BadTime ? query.range : null;
  const onSubmit = (event: Submitted): void => {
    event.preventDefault();
    if (NAMES.every((name) => draft[name] === given[name])) query.reload();
    else goWith(draft);
  };
  // A moment and a range exclude each other.
  const type = (name: Field, text: string): void =>
    setDraft((old) =>
      name === 'at' ? { at: text, since: '', until: '' } : { ...old, at: '', [name]: text },
    );
  return html`<form id="range-form" aria-label="Range of the history" onSubmit=${onSubmit}>
      ${NAMES.map(
        (name) => html`<label>${FIELDS[name][0]}
          <input name=${name} placeholder=${FIELDS[name][1]} value=${draft[name]} autocomplete="off"
            spellcheck=${false} aria-invalid=${error?.field === name}
            aria-describedby=${error?.field === name ? 'bad-time' : undefined}
            onInput=${(event: Typed) => type(name, event.currentTarget.value)} />
        </label>`,
      )}
      <button class="button">Show</button>
    </form>
    ${
      error &&
      html`<p class="notice warning" id="bad-time" role="alert">${printable(error.message)}</p>`
    }`;
}
