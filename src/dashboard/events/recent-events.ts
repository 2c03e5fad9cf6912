/**
 * Keeps the newest live events. On a busy cluster it takes samples, because following every event
 * would cost the node more than the operations themselves.
 */
import { useEffect, useState } from 'preact/hooks';
import type { EventJson } from '../../views/json-types.js';
import { LiveEvents } from './live-events.js';

/** `unixMs`: when the page received it. */
type Received = EventJson & { readonly unixMs: number };

export interface Recent {
  /** The newest first. */
  readonly events: readonly Received[];
  readonly isOpen: boolean;
  /** True while events are being left out. */
  readonly isSampled: boolean;
}

const EVENTS_KEPT = 2_000;
const SHOW_MS = 1_000;
/** After this many events between two updates, the stream rests, and resumes at the present. */
const BURST_EVENTS_MAX = 1_000;
const REST_MS = 3_000;

export function useRecentEvents(isAllowed: boolean): Recent {
  const [events, setEvents] = useState<readonly Received[]>([]);
  const [isOpen, setIsOpen] = useState(false);
  const [isSampled, setIsSampled] = useState(false);
  useEffect(() => {
    if (!isAllowed) return undefined;
    let arrived: Received[] = [];
    let restUntilMs = 0;
    const onEvent = (event: EventJson): void => {
      if (live === null) return;
      if (arrived.push({ ...event, unixMs: Date.now() }) < BURST_EVENTS_MAX) return;
      live.close();
      live = null;
      restUntilMs = Date.now() + REST_MS;
    };
    let live: LiveEvents | null = new LiveEvents(onEvent, setIsOpen);
    const timer = setInterval(() => {
      const fresh = arrived.reverse();
      arrived = [];
      if (fresh.length > 0) setEvents((known) => [...fresh, ...known].slice(0, EVENTS_KEPT));
      setIsSampled(Date.now() < restUntilMs + REST_MS);
      if (Date.now() >= restUntilMs) live ??= new LiveEvents(onEvent, setIsOpen);
    }, SHOW_MS);
    return () => {
      clearInterval(timer);
      live?.close();
    };
  }, [isAllowed]);
  return { events, isOpen, isSampled };
}
