/** How an event is shown, in the live list, a lock's history and the audit log. */
import type { OptionsJson } from '../../views/terms-json.js';
import { optionsText } from '../locks/usage-text.js';
import { html } from '../markup.js';
import { LockLink, UserText } from '../parts.js';

export interface ClusterEvent extends OptionsJson {
  readonly type: string;
  readonly revision: number;
  readonly name: string;
  readonly fencing_token: number;
  readonly cause: string | null;
  readonly cluster_time: number;
  readonly is_prefix?: boolean;
  readonly node_id?: number;
  readonly mark?: number;
}

/** The class of a badge, by the event's cause or else its type. */
const TONES: Readonly<Record<string, string>> = {
  granted: 'good',
  ...{ queued: 'info', downgraded: 'info', yield_requested: 'info', max_hold: 'warning' },
  ...{ expired: 'warning', session_expired: 'warning', disabled: 'warning', members: 'warning' },
  ...{ access: 'warning', settings: 'warning', restored: 'warning' },
  ...{ forced: 'critical', refused: 'critical', fenced: 'critical', expelled: 'critical' },
};

/** A delay that is over has the cause `expired`, which is nothing to warn of. */
function causeOf({ type, cause }: ClusterEvent): string | null {
  return type === 'delay_ended' && cause === 'expired' ? null : cause;
}

/** `granted`, or with a cause and options `ended (forced, shared)`. */
export function labelOf(event: ClusterEvent): string {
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

export function EventBadge({ event }: { event: ClusterEvent }) {
  const tone = TONES[causeOf(event) ?? ''] ?? TONES[event.type] ?? '';
  return html`<span class="badge event ${tone}">${labelOf(event)}</span>`;
}

/** The lock, `jobs/*` for a prefix, or the member. */
export function EventSubject({ event }: { event: ClusterEvent }) {
  const { type, name, is_prefix: isPrefix, node_id: node } = event;
  if (isPrefix === true) return html`<span class="name"><${UserText} text="${name}*" /></span>`;
  if (name !== '') return html`<${LockLink} name=${name} />`;
  return html`<span class="name quiet">${type === 'members' ? `node ${node}` : 'cluster'}</span>`;
}
