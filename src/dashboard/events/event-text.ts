/** How an event is shown, in the live list, a lock's history and the audit log. */

import type { EventJson } from '../../views/json-types.js';
import { optionsText } from '../locks/usage-text.js';
import { html } from '../markup.js';
import { LockLink, PrefixText } from '../parts.js';

/** The class of a badge, by the event's cause or else its type. */
const TONES: Readonly<Record<string, string>> = {
  granted: 'good',
  ...{ queued: 'info', downgraded: 'info', yield_requested: 'info', max_hold: 'warning' },
  ...{ expired: 'warning', session_expired: 'warning', disabled: 'warning', members: 'warning' },
  ...{ access: 'warning', settings: 'warning', restored: 'warning', shards: 'info' },
  ...{ forced: 'critical', refused: 'critical', fenced: 'critical', expelled: 'critical' },
};

/** The types of the events that begin or end a hold, a wait or a delay. */
export const SPAN_EVENTS: ReadonlySet<string> = new Set([
  ...['granted', 'ended', 'share_ended', 'downgraded', 'delay_ended'],
  ...['queued', 'left'],
]);

export function toneOfCause(cause: string | null): string {
  return TONES[cause ?? ''] ?? '';
}

/** A delay that is over has the cause `expired`, which is nothing to warn of. */
function causeOf({ type, cause }: EventJson): string | null {
  return type === 'delay_ended' && cause === 'expired' ? null : cause;
}

/** `granted`, or with a cause and options `ended (forced, shared)`. */
export function labelOf(event: EventJson): string {
  const { type, previous_token: previous, unavailable_until: until } = event;
  const cause = causeOf(event);
  const isReleased = cause === 'released';
  const notes = [
    !isReleased && cause?.toLowerCase(),
    optionsText(event),
    previous && `replaces ${previous}`,
    until && 'leaves a delay',
  ].filter(Boolean);
  const label = `${isReleased ? cause : type}${notes.length > 0 ? ` (${notes.join(', ')})` : ''}`;
  return label.replaceAll('_', ' ');
}

export function EventBadge({ event }: { event: EventJson }) {
  const tone = toneOfCause(causeOf(event)) || (TONES[event.type] ?? '');
  return html`<span class="badge event ${tone}">${labelOf(event)}</span>`;
}

function isOfPrefix({ type, name, is_prefix: isPrefix }: EventJson): boolean {
  return isPrefix === true || (type === 'shards' && name !== '');
}

/** The lock, the prefix, or the member. */
export function subjectOf(event: EventJson): string {
  const { type, name, node_id: node } = event;
  if (isOfPrefix(event)) return name === '' ? 'all locks' : `${name}…`;
  return name || (type === 'members' ? `node ${node}` : 'cluster');
}

export function EventSubject({ event }: { event: EventJson }) {
  const { name } = event;
  if (isOfPrefix(event)) return html`<span class="name"><${PrefixText} prefix=${name} /></span>`;
  if (name !== '') return html`<${LockLink} name=${name} />`;
  return html`<span class="name quiet">${subjectOf(event)}</span>`;
}
