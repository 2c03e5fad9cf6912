/** Formats a committed event as text, for `watch`, `explain` and `audit`. */

import { MS_PER_S } from '../../collections/units.js';
import type { Json } from '../../views/event-json.js';
import { type OptionsJson, optionsJson, optionsText } from '../../views/terms-json.js';
import { formatDuration } from './duration.js';

export interface ShownEvent {
  readonly type: string;
  readonly revision: number;
  readonly name: string;
  readonly token: number;
  readonly place: number;
  readonly cause: string | null;
  readonly clusterTimeMs: number;
  readonly shownOptions?: OptionsJson;
}

/** Converts an event from its JSON form. */
export function shownEventOf(event: Json): ShownEvent {
  const { cause } = event;
  return {
    type: String(event['type']),
    revision: Number(event['revision']),
    name: String(event['name']),
    token: Number(event['fencing_token']),
    place: Number(event['place']),
    cause: cause === null ? null : String(cause),
    clusterTimeMs: Number(event['cluster_time']),
    shownOptions: optionsJson(event),
  };
}

/** A queue ticket (`place`) is the revision at which the waiter queued. */
function waited(place: number): string {
  return place === 0 ? '' : `, to the waiter queued at revision ${place}`;
}

function whatOf({ type, token, place, cause }: ShownEvent): string {
  switch (type) {
    case 'granted':
      return `granted with token ${token}${waited(place)}`;
    case 'ended':
      return `token ${token} ended: ${cause}`;
    case 'share_ended':
      return `token ${token} ended: ${cause}; others still hold it`;
    case 'downgraded':
      return `token ${token} was downgraded`;
    case 'delay_ended':
      return `the delay after token ${token} is over${cause === 'forced' ? ', by force' : ''}`;
    case 'yield_requested':
      return 'a waiter asks the holders to yield';
    case 'queued':
      return 'queued';
    case 'left':
      return `the waiter queued at revision ${place} left: ${cause}`;
    case 'disabled':
      return 'disabled: no new acquires';
    case 'enabled':
      return 'enabled again';
    case 'refused':
      return `an operator's command was refused: ${cause}`;
    case 'fenced':
      return `a guard refused token ${token}, it had seen ${place}`;
    case 'expelled':
      return 'a session was ended by an operator';
    case 'members':
      return `node ${place} is ${cause}`;
    case 'access':
      return 'principals, tokens, roles or authentication changed';
    case 'settings':
      return 'a setting, quota or policy changed';
    case 'read':
      return 'a privileged read';
    case 'restored':
      return 'the cluster was restored: every lease is gone';
    case 'grace':
      return `the grace period was ${place === 0 ? 'ended' : `cut to ${formatDuration(place)}`}`;
    default:
      return type;
  }
}

/** ` (shared, replaces token 7)`, or '' for an ordinary exclusive lease or wait. */
function optionsOf({ shownOptions: options = {}, clusterTimeMs }: ShownEvent): string {
  const { previous_token: previous, unavailable_until: until } = options;
  const parts = [
    optionsText(options),
    previous && `replaces token ${previous}`,
    until && `unavailable for ${formatDuration(until - clusterTimeMs)}`,
  ].filter(Boolean);
  return parts.length === 0 ? '' : ` (${parts.join(', ')})`;
}

/** The lock; `jobs/*` for a prefix, `-` for none. */
function subjectOf({ type, name, place }: ShownEvent): string {
  const isPrefix = (type === 'disabled' || type === 'enabled') && place === 1;
  if (isPrefix) return `${name}*`;
  return name === '' ? '-' : name;
}

/**
 * `17 at 12.345 s, 4.2s ago jobs/nightly granted with token 17`.
 *
 * @param nowMs the current cluster time, or null to omit the age
 */
export function formatEvent(event: ShownEvent, nowMs: number | null = null): string {
  const { revision, clusterTimeMs } = event;
  const age = nowMs === null ? '' : `, ${formatDuration(nowMs - clusterTimeMs)} ago`;
  const time = `at ${(clusterTimeMs / MS_PER_S).toFixed(3)} s${age}`;
  return `${revision}  ${time}  ${subjectOf(event)}  ${whatOf(event)}${optionsOf(event)}`;
}
