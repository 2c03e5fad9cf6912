/** How an event is shown, in the live list, a lock's history and the audit log. */
import { html } from '../markup.js';
import { LockLink, UserText } from '../parts.js';

export interface ClusterEvent {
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
  queued: 'info',
  ...{ expired: 'warning', session_expired: 'warning', disabled: 'warning', members: 'warning' },
  ...{ access: 'warning', settings: 'warning', restored: 'warning' },
  ...{ forced: 'critical', refused: 'critical', fenced: 'critical', expelled: 'critical' },
};

/** `granted`, or with a cause `ended (forced)`. */
export function labelOf({ type, cause }: ClusterEvent): string {
  if (cause === 'released') return cause;
  return cause === null ? type : `${type} (${cause.toLowerCase().replaceAll('_', ' ')})`;
}

export function EventBadge({ event }: { event: ClusterEvent }) {
  const tone = TONES[event.cause ?? ''] ?? TONES[event.type] ?? '';
  return html`<span class="badge ${tone}">${labelOf(event)}</span>`;
}

/** The lock, `jobs/*` for a prefix, or the member. */
export function EventSubject({ event }: { event: ClusterEvent }) {
  const { type, name, is_prefix: isPrefix, node_id: node } = event;
  if (isPrefix === true) return html`<span class="name"><${UserText} text="${name}*" /></span>`;
  if (name !== '') return html`<${LockLink} name=${name} />`;
  return html`<span class="name quiet">${type === 'members' ? `node ${node}` : 'cluster'}</span>`;
}
