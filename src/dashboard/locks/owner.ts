/** Names a holder or a waiter by the best of what is known about it. */
import { html } from '../markup.js';
import { UserText } from '../parts.js';
import type { ClientNames } from '../sessions/client-names.js';
import type { Owner } from './requests.js';

export function OwnerName({ owner, clients }: { owner: Owner; clients: ClientNames }) {
  const { session_id: session, metadata, principal_name: principal } = owner;
  const known = [clients.of(session)?.client_name, metadata, principal];
  const [first, second] = [...new Set(known.filter(Boolean))];
  if (!first) {
    const label = session ? `session ${session.slice(0, 8)}` : 'unnamed';
    return html`<span class="quiet">${label}</span>`;
  }
  return html`<span class="name">
    <${UserText} text=${first} />
    ${second && html` <span class="quiet"><${UserText} text=${second} /></span>`}
  </span>`;
}
