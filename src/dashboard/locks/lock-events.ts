/** The recent events in a lock's panel. With the verb `audit`, only those that History lacks. */
import { useMemo } from 'preact/hooks';
import type { AuditJson, EventJson } from '../../views/json-types.js';
import { EventBadge, SPAN_EVENTS } from '../events/event-text.js';
import { html } from '../markup.js';
import { read } from '../node.js';
import { Time } from '../parts.js';
import { usePolled } from '../poll.js';

const EVENTS_SHOWN = 8;

export interface TimedEvent {
  readonly event: EventJson;
  /** Undefined if the audit log has not given it. */
  readonly recordedMs: number | undefined;
}

/** The events to show, the newest first. The audit log is asked once for the time of each. */
export function useLockEvents(
  all: readonly EventJson[],
  shard: string,
  mayAudit: boolean,
): TimedEvent[] {
  const chosen = all.filter(({ type }) => !(mayAudit && SPAN_EVENTS.has(type)));
  const events = chosen.slice(-EVENTS_SHOWN).reverse();
  const revisions = events.map(({ revision }) => revision);
  const times = useMemo(() => new Map<number, number | undefined>(), [shard]);
  const learn = async (): Promise<void> => {
    for (const known of times.keys()) if (!revisions.includes(known)) times.delete(known);
    for (const revision of revisions.filter((each) => !times.has(each))) {
      const page = await read<{ events: AuditJson[] }>('v1/audit', { shard, revision, limit: 1 });
      times.set(revision, page.events.find((each) => each.revision === revision)?.wall_time_ms);
    }
  };
  usePolled(mayAudit && events.length > 0 ? `${shard} ${revisions}` : null, learn, 'once');
  return events.map((event) => ({ event, recordedMs: times.get(event.revision) }));
}

/** `offsetMs` is Unix time minus cluster time. */
export function LockEvents(shown: { title: string; events: TimedEvent[]; offsetMs: number }) {
  const { title, events, offsetMs } = shown;
  if (events.length === 0) return null;
  return html`<h3>${title}</h3>
    <ol id="lock-events" class="rows">
      ${events.map(
        ({ event, recordedMs }) => html`<li key=${event.revision}>
          <${Time} unixMs=${recordedMs ?? event.cluster_time + offsetMs}
            isEstimated=${recordedMs === undefined} />
          <${EventBadge} event=${event} />
          <span class="quiet number">
            ${event.fencing_token > 0 ? `token ${event.fencing_token}` : ''}
          </span>
        </li>`,
      )}
    </ol>`;
}
