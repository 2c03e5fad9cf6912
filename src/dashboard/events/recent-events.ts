/**
 * Keeps the newest live events. On a busy cluster it takes samples, because following every event
 * would cost the node more than the operations themselves.
 */
import { useEffect, useState } from 'preact/hooks';
import type { EventJson } from '../../views/json-types.js';
import type { Scope } from '../shards/scope.js';
import { LiveEvents } from './live-events.js';

export interface Received extends EventJson {
  readonly shard: string;
  /** When the page received it, by Date.now(). */
  readonly arrivedAtMs: number;
  /** True if it happened while the page had no connection. */
  readonly wasMissed: boolean;
  /** Unix time minus cluster time at the last event that was not missed; null if there was none. */
  readonly offsetMs: number | null;
}

export interface Recent {
  /** The newest first. */
  readonly events: readonly Received[];
  /** The shards whose events do not arrive now. A cluster without shards is ''. */
  readonly closed: readonly string[];
  /** True while events are being left out. */
  readonly isSampled: boolean;
}

const EVENTS_KEPT = 2_000;
const SHOW_MS = 1_000;
/** After this many events between two updates, the stream rests, and resumes at the present. */
const BURST_EVENTS_MAX = 1_000;
const REST_MS = 3_000;
/** An event that is older at its arrival was held up, for example by a node that had no leader. */
const LATE_MS_MIN = 5_000;

/**
 * When the event happened. Events have only a cluster time, so the time of a late one is estimated.
 * Null if nothing relates cluster time to the time of day.
 *
 * @param clockOffsetMs Unix time minus the cluster time of its shard, at present
 */
export function timeOf(
  { cluster_time: clusterTime, arrivedAtMs, wasMissed, offsetMs }: Received,
  clockOffsetMs: number | null,
): { readonly unixMs: number; readonly isEstimated: boolean } | null {
  const knownMs = wasMissed ? (offsetMs ?? clockOffsetMs) : clockOffsetMs;
  const unixMs = knownMs === null ? arrivedAtMs : Math.min(arrivedAtMs, clusterTime + knownMs);
  if (wasMissed && knownMs === null) return null;
  const isEstimated = wasMissed || arrivedAtMs - unixMs >= LATE_MS_MIN;
  return { unixMs: isEstimated ? unixMs : arrivedAtMs, isEstimated };
}

export function useRecentEvents(isAllowed: boolean, scope: Scope): Recent {
  const [events, setEvents] = useState<readonly Received[]>([]);
  const [open, setOpen] = useState<readonly string[]>([]);
  const [isSampled, setIsSampled] = useState(false);
  const shards = scope.isAll ? scope.states.map(({ name }) => name) : [scope.shard];
  useEffect(() => {
    if (!isAllowed) return undefined;
    let arrived: Received[] = [];
    let restUntilMs = 0;
    const rest = (): void => {
      for (const stream of streams ?? []) stream.close();
      streams = null;
    };
    const follow = (shard: string): LiveEvents => {
      let offsetMs: number | null = null;
      const onEvent = (event: EventJson, wasMissed: boolean): void => {
        if (streams === null) return;
        const arrivedAtMs = Date.now();
        if (!wasMissed) offsetMs = arrivedAtMs - event.cluster_time;
        arrived.push({ ...event, shard, arrivedAtMs, wasMissed, offsetMs });
        if (arrived.length < BURST_EVENTS_MAX) return;
        rest();
        restUntilMs = Date.now() + REST_MS;
      };
      const onLive = (isLive: boolean): void =>
        setOpen((known) => [...known.filter((each) => each !== shard), ...(isLive ? [shard] : [])]);
      // Server-sent events for every shard would take all of the browser's connections.
      return new LiveEvents(shard, shard === scope.shard, onEvent, onLive);
    };
    let streams: LiveEvents[] | null = shards.map(follow);
    const timer = setInterval(() => {
      const fresh = arrived.reverse();
      arrived = [];
      if (fresh.length > 0) setEvents((known) => [...fresh, ...known].slice(0, EVENTS_KEPT));
      setIsSampled(Date.now() < restUntilMs + REST_MS);
      if (Date.now() >= restUntilMs) streams ??= shards.map(follow);
    }, SHOW_MS);
    return () => {
      clearInterval(timer);
      rest();
      setOpen([]);
    };
  }, [isAllowed, shards.join()]);
  // The stream of a shard that has gone silent stays open for a while.
  const isLive = (shard: string): boolean =>
    open.includes(shard) && !scope.states.some(({ name, problem }) => name === shard && problem);
  return { events, closed: isAllowed ? shards.filter((shard) => !isLive(shard)) : [], isSampled };
}
