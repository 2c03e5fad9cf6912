/** Formats an audit event and its cause as a line of text. */
import type { Json } from '../../views/event-json.js';
import type { EventJson } from '../../views/json-types.js';
import { formatEvent } from '../terminal/event-text.js';

const OF_A_PRINCIPAL = /^(granted|queued|left|downgraded|expelled|yield_requested|.*ended)$/;

/** Formats the self-declared actor and the reason, or the number of refusals. */
function attributionIn(event: Json): string {
  const { asked_by: who, reason, refusals } = event;
  const isNote = event['type'] === 'refused' && typeof refusals === 'number';
  if (isNote) return refusals === 1 ? '' : ` (${refusals} times)`;
  if (typeof refusals === 'number') return ` (${who ?? 'a guard'}, ${refusals} times)`;
  return typeof reason === 'string' ? ` (${who}: ${reason})` : '';
}

/** ` [role=jobs prefix=jobs/]`. A value is quoted if it could be mistaken for several. */
function detailIn({ detail }: Json): string {
  const pairs = Object.entries(detail ?? {})
    .filter(([name]) => name !== 'operation')
    .map(([name, value]) => {
      return `${name}=${/^[^\s"[\]]+$/.test(String(value)) ? value : JSON.stringify(value)}`;
    });
  return pairs.length === 0 ? '' : ` [${pairs.join(' ')}]`;
}

function principalText(number: unknown, name: unknown): string {
  return name === undefined ? `principal ${number}` : `${name}, principal ${number}`;
}

/** Whose lease, wait or session it is, unless that principal has caused the event itself. */
function forWhom({ type, principal, principal_name: name, actor, command }: Json): string {
  const isOwn = command !== null && principal === actor;
  return isOwn || !OF_A_PRINCIPAL.test(String(type))
    ? ''
    : `, for ${principalText(principal, name)}`;
}

function byWhom(event: Json): string {
  const { command, actor, actor_name: name } = event;
  if (command === null) return 'by time';
  const request = event['request_id'] ?? event['sequence'];
  const named = request === null ? '' : ` ${request}`;
  const who = principalText(actor, name);
  return `by ${command}${named} of ${who}${detailIn(event)}${attributionIn(event)}`;
}

/**
 * `17  at 12.345 s  jobs/nightly  granted with token 17, by acquire nightly-7 of principal 1`.
 * `nowMs`: see formatEvent.
 */
export function auditLine(event: Json, nowMs: number | null = null): string {
  const by =
    event['type'] === 'restored' ? ` (${event['reason']})` : `${forWhom(event)}, ${byWhom(event)}`;
  return `${formatEvent(event as EventJson, nowMs)}${by}`;
}
