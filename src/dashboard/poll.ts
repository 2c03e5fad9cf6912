/** Repeats a request for as long as a part of the page is shown. */

const REFRESH_MS = 2_000;

/**
 * Calls `poll` now and then periodically, also after failures. Returns a function that stops it.
 * `isWanted` is false after the stop, so that a late response to an old query is not shown.
 */
export function pollRepeatedly(poll: (isWanted: () => boolean) => Promise<void>): () => void {
  let isOver = false;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const go = async (): Promise<void> => {
    try {
      await poll(() => !isOver);
    } catch {
      // The node is down or has no leader. The header shows that, and the next poll may succeed.
    }
    if (!isOver) timer = setTimeout(() => void go(), REFRESH_MS);
  };
  void go();
  return () => {
    isOver = true;
    clearTimeout(timer);
  };
}
