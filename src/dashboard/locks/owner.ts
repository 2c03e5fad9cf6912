/** Names a holder or a waiter by the best of what is known about it, and shows its options. */
import { html } from '../markup.js';
import { UserText } from '../parts.js';
import type { ClientNames } from '../sessions/client-names.js';
import type { Owner } from './requests.js';
import { optionsText } from './usage-text.js';

/** What is known about it, the most telling first. */
export function namesOf(owner: Owner, clients: ClientNames): string[] {
  const { session_id: session, metadata, principal_name: principal } = owner;
  const known = [owner.owner, clients.of(session)?.client_name, metadata, principal];
  return [...new Set(known.flatMap((name) => name || []))];
}

export function OwnerName({ owner, clients }: { owner: Owner; clients: ClientNames }) {
  const { session_id: session } = owner;
  const [first, second] = namesOf(owner, clients);
  if (!first) {
    const label = session ? `session ${session.slice(0, 8)}` : 'unnamed';
    return html`<span class="quiet">${label}</span>`;
  }
  return html`<span class="name">
    <${UserText} text=${first} />
    ${second && html` <span class="quiet"><${UserText} text=${second} /></span>`}
  </span>`;
}

export function OptionsBadge({ owner }: { owner: Owner }) {
  const text = [optionsText(owner), owner.ask_yield && 'asks to yield'].filter(Boolean).join(', ');
  return text === '' ? null : html`<span class="badge">${text}</span>`;
}
