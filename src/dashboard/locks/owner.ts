/** Shows the names of a holder or a waiter, each with its label, and its options. */
import { printable } from '../../views/shell-quote.js';
import { html } from '../markup.js';
import { UserText } from '../parts.js';
import type { ClientNames } from '../sessions/client-names.js';
import type { Owner } from './requests.js';
import { optionsText } from './usage-text.js';

export type Name = readonly [label: string, text: string];

/** What is known about it, the most telling first. */
export function namesOf(owner: Owner, clients: ClientNames): Name[] {
  const known = {
    owner: owner.owner,
    client: clientOf(owner, clients),
    principal: owner.principal_name,
    metadata: owner.metadata,
  };
  return Object.entries(known).flatMap(([label, text]) => (text ? [[label, text] as const] : []));
}

/** A follower's row lacks the client of a session without metadata, which only the leader knows. */
export function clientOf(owner: Owner, clients: ClientNames): string | null | undefined {
  return owner.client ?? clients.of(owner.session_id)?.client_name;
}

export function OwnerName({ owner, clients }: { owner: Owner; clients: ClientNames }) {
  const { session_id: session } = owner;
  const names = namesOf(owner, clients);
  if (names.length === 0) {
    const label = session ? `session ${session.slice(0, 8)}` : 'unnamed';
    return html`<span class="quiet">${label}</span>`;
  }
  const title = names.map(([label, text]) => `${label} ${printable(text)}`).join('\n');
  return html`<span class="name" title=${title}><${NameFacts} names=${names} /></span>`;
}

export function NameFacts({ names }: { names: readonly Name[] }) {
  return names.map(
    ([label, text]) => html`<span class="fact">
      <span class="quiet">${label}</span>\u00a0<${UserText} text=${text} />
    </span>${' '}`,
  );
}

export function OptionsBadge({ owner }: { owner: Owner }) {
  const text = [optionsText(owner), owner.ask_yield && 'asks to yield'].filter(Boolean).join(', ');
  return text === '' ? null : html`<span class="badge">${text}</span>`;
}
