/** One row of the audit log, and the search over what it shows. */

import type { AuditJson } from '../../views/json-types.js';
import { printable, shellWord } from '../../views/shell-quote.js';
import { linkTo } from '../address.js';
import { formatDateTime } from '../format.js';
import { html } from '../markup.js';
import { ANONYMOUS_PRINCIPAL } from '../node.js';
import { Time, UserText } from '../parts.js';
import type { ClientNames } from '../sessions/client-names.js';
import { EventBadge, EventSubject, labelOf, SPAN_EVENTS, subjectOf } from './event-text.js';

/** The event types whose `principal` owns the lease, wait or session, instead of having asked. */
const TYPES_WITH_HOLDER: ReadonlySet<string> = new Set([
  ...SPAN_EVENTS,
  'yield_requested',
  'expelled',
]);

/** Whose lease, wait or session it is. A principal that was deleted has only its number. */
function holderOf({ type, principal, principal_name: name, owner }: AuditJson): string {
  if (!TYPES_WITH_HOLDER.has(type)) return '';
  const who = name ?? (principal === ANONYMOUS_PRINCIPAL ? 'anonymous' : `#${principal}`);
  return owner ? `${owner} (${who})` : who;
}

/** The person or client that asked, and its principal. */
function whoOf(event: AuditJson, clients: ClientNames): string {
  const { asked_by: askedBy, actor_name: principal, session_id: session } = event;
  const clientName = clients.of(session)?.client_name;
  const name = askedBy ?? clientName ?? (session && `session ${session.slice(0, 8)}`);
  return name && principal ? `${name} (${principal})` : (name ?? principal ?? '');
}

function detailsOf({ command, reason, detail, mark }: AuditJson): string {
  // Leave out `detail.operation`, which repeats the event's command.
  const fields = Object.entries({ ...detail, mark, operation: null }).flatMap(([name, value]) => {
    if (value === undefined || value === null) return [];
    return `${name}=${typeof value === 'string' ? shellWord(value) : JSON.stringify(value)}`;
  });
  const what = [command?.replaceAll('_', ' '), ...fields].filter(Boolean).join(' ');
  return reason === null ? what : `${what}: ${reason}`;
}

/** True if a column or the session's id contains `text`. An estimated time is not searched. */
export function isMatch(event: AuditJson, text: string, clients: ClientNames): boolean {
  const { wall_time_ms: unixMs, revision, fencing_token: token, session_id: session } = event;
  const columns = [
    unixMs === undefined ? '' : formatDateTime(unixMs),
    ...[labelOf(event), subjectOf(event), String(revision), String(token || '')],
    ...[holderOf(event), whoOf(event, clients), detailsOf(event), session ?? ''],
  ];
  const wanted = printable(text).toLowerCase();
  return columns.some((each) => printable(each).toLowerCase().includes(wanted));
}

/** An event's time. For a lease or a wait, it links to the lock's history at that second. */
function EventTime({ event, offsetMs }: { event: AuditJson; offsetMs: number }) {
  const { type, name, wall_time_ms: recordedMs } = event;
  const unixMs = recordedMs ?? event.cluster_time + offsetMs;
  const time = html`<${Time} hasDate unixMs=${unixMs} isEstimated=${recordedMs === undefined} />`;
  if (!TYPES_WITH_HOLDER.has(type) || name === '') return time;
  const at = new Date(unixMs).toISOString().replace(/\.\d+/, '');
  return html`<a href=${linkTo('locks', { lock: name, at })}>${time}</a>`;
}

export function AuditRow(shown: { event: AuditJson; offsetMs: number; clients: ClientNames }) {
  const { event, offsetMs, clients } = shown;
  const name = (text: string): unknown => (text ? html`<${UserText} text=${text} />` : null);
  return html`<tr>
    <td><${EventTime} event=${event} offsetMs=${offsetMs} /></td>
    <td><${EventBadge} event=${event} /></td>
    <td class="lead"><${EventSubject} event=${event} /></td>
    <td data-label="revision" class="number">${event.revision}</td>
    <td data-label="token" class="number">${event.fencing_token || null}</td>
    <td data-label="of">${name(holderOf(event))}</td>
    <td data-label="by">${name(whoOf(event, clients))}</td>
    <td class="quiet"><${UserText} text=${detailsOf(event)} /></td>
  </tr>`;
}
