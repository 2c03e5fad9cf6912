/** Repeats a request for as long as a part of the page is shown. */
import { useEffect, useState } from 'preact/hooks';
import { browser } from './browser.js';
import { problemOf } from './node.js';

const REFRESH_MS = 2_000;
/** A costly request pauses for this multiple of the time that it took, up to a bound. */
const COSTLY_PAUSE_FACTOR = 20;
const PAUSE_MS_MAX = 10_000;

/** `costly` slows down with the node and rests in a hidden tab. `once` ends with an answer. */
export type Pace = 'steady' | 'costly' | 'once';

/**
 * Calls `poll` now and then periodically, until the returned function is called. `poll` must not
 * reject, and may resolve with a longer pause in ms. `isWanted` is false after the stop.
 */
export function pollRepeatedly(poll: (isWanted: () => boolean) => Promise<unknown>): () => void {
  let isOver = false;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const go = async (): Promise<void> => {
    const pauseMs = Math.max(REFRESH_MS, Number(await poll(() => !isOver)) || 0);
    if (!isOver && Number.isFinite(pauseMs)) timer = setTimeout(() => void go(), pauseMs);
  };
  void go();
  return () => {
    isOver = true;
    clearTimeout(timer);
  };
}

export interface Polled<Value> {
  /** The last answer. It is kept while the request fails, and while the next key loads. */
  readonly value: Value | null;
  /** When that answer came, by Date.now(). */
  readonly atMs: number;
  /** Why the last request failed; '' if it did not. */
  readonly problem: string;
  readonly isLoading: boolean;
}

interface Answered<Value> extends Omit<Polled<Value>, 'isLoading'> {
  readonly key: string | null;
}

/**
 * Polls `load`, and starts again when `key` changes. A null key asks nothing. `load` is given the
 * previous answer for the same key, if there is one.
 */
export function usePolled<Value>(
  key: string | null,
  load: (isWanted: () => boolean, known: Value | null) => Promise<Value>,
  pace: Pace = 'steady',
): Polled<Value> {
  const nothing = { key: null, value: null, atMs: 0, problem: '' };
  const [answered, setAnswered] = useState<Answered<Value>>(nothing);
  useEffect(() => {
    if (key === null) return undefined;
    let hasAnswer = false;
    let known: Value | null = null;
    return pollRepeatedly(async (isWanted) => {
      if (hasAnswer && pace === 'costly' && browser.document.hidden) return 0;
      const startedMs = Date.now();
      try {
        const value = await load(isWanted, known);
        known = value;
        hasAnswer = true;
        if (isWanted()) setAnswered({ key, value, atMs: Date.now(), problem: '' });
      } catch (error) {
        const problem = problemOf(error);
        // After a failure, keep the previous answer only if it was for the same key.
        if (isWanted())
          setAnswered((old) => ({ ...(old.key === key ? old : nothing), key, problem }));
        return 0;
      }
      if (pace !== 'costly') return pace === 'once' ? Number.POSITIVE_INFINITY : 0;
      return Math.min(PAUSE_MS_MAX, COSTLY_PAUSE_FACTOR * (Date.now() - startedMs));
    });
  }, [key]);
  const isLoading = key !== null && answered.key !== key;
  return { ...answered, problem: isLoading ? '' : answered.problem, isLoading };
}
