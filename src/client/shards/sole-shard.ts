/** Ends an audit stream that was opened for the whole cluster once that has several shards. */
import type { AfterPage } from '../streams/audit.js';
import { needsOneShard, type Router } from './router.js';

/** The least time between two reads of the map that only a gap in the revisions calls for. */
const CHECK_GAP_MS = 5_000;
const CHECK_DEADLINE_MS = 2_000;

/** Adding a shard is an event, which a prefix or the caller's rights may leave out of a page. */
export function soleShardCheck(router: Router): AfterPage | undefined {
  if (router.isPinned) return undefined;
  const { mapCache } = router;
  const { clock } = mapCache.context;
  let dueAtMs = clock.nowMs() + CHECK_GAP_MS;
  let isInDoubt = false;
  return async ({ from }, { events, next }, isLast) => {
    const isUnknown = router.home.leader.addresses.isShard && !mapCache.isSharded;
    const hasChanged = isUnknown || events.some(({ type }) => type === 'shards');
    isInDoubt ||= hasChanged || from === null || next - from > events.length;
    if (isInDoubt && (hasChanged || isLast || clock.nowMs() >= dueAtMs)) {
      // The stream outlasts an outage, so a failed read is repeated after a later page.
      const loading = mapCache.load(router.home, router.timeLeft(CHECK_DEADLINE_MS));
      isInDoubt = await loading.then(
        () => false,
        () => true,
      );
      dueAtMs = clock.nowMs() + CHECK_GAP_MS;
    }
    if (router.live.length > 1) throw needsOneShard('audit');
  };
}
