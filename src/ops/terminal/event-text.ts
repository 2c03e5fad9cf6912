/** Formats a committed event as text, for `watch`, `explain` and `audit`. */

import { MS_PER_S } from '../../collections/units.js';
import { formatDuration } from '../../views/format.js';
import type { AuditJson, EventJson } from '../../views/json-types.js';
import { optionsText } from '../../views/options-text.js';
import { prefixText } from '../../views/prefix-text.js';

/** A queue ticket (`place`) is the revision at which the waiter queued. */
function waited(place: number): string {
  return place === 0 ? '' : `, to the waiter queued at revision ${place}`;
}

function whatOf({ type, fencing_token: token, place, cause }: EventJson): string {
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
      return `an operator's command or read was refused: ${cause}`;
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
    case 'shards':
      return `the shard map changed: ${cause}`;
    case 'jumped':
      return `a new leader raised the revision from ${place}`;
    default:
      return type;
  }
}

/** ` (shared, replaces token 7)`, or '' for an ordinary exclusive lease or wait. */
function optionsOf(event: EventJson): string {
  const { previous_token: previous, unavailable_until: until } = event;
  const parts = [
    optionsText(event),
    previous && `replaces token ${previous}`,
    until && `unavailable for ${formatDuration(until - event.cluster_time)}`,
  ].filter(Boolean);
  return parts.length === 0 ? '' : ` (${parts.join(', ')})`;
}

/** The lock or the prefix; `-` for none. */
function subjectOf({ type, name, place }: EventJson): string {
  const isPrefix = (type === 'disabled' || type === 'enabled') && place === 1;
  if (isPrefix) return prefixText(name);
  return name === '' ? '-' : name;
}

/**
 * `17 at 12.345 s, 4.2s ago jobs/nightly granted with token 17`. An audit event has its time of day
 * after the revision.
 *
 * @param nowMs the current cluster time, or null to omit the age
 */
export function formatEvent(
  event: EventJson & Pick<AuditJson, 'wall_time_ms'>,
  nowMs: number | null = null,
): string {
  const { revision, cluster_time: clusterTimeMs } = event;
  const { wall_time_ms: wallTimeMs } = event;
  // Cluster time stands still in an outage, so the age could contradict the time of day.
  const age =
    nowMs === null || wallTimeMs !== undefined
      ? ''
      : `, ${formatDuration(nowMs - clusterTimeMs)} ago`;
  const day = wallTimeMs === undefined ? '' : `${new Date(wallTimeMs).toJSON()}  `;
  const time = `${day}at ${(clusterTimeMs / MS_PER_S).toFixed(3)} s${age}`;
  return `${revision}  ${time}  ${subjectOf(event)}  ${whatOf(event)}${optionsOf(event)}`;
}
