/** Counts the bytes that end up in V8's old generation, whether promoted or allocated there. */
import { GCProfiler, getHeapSpaceStatistics } from 'node:v8';

function oldBytesIn(spaces: readonly { spaceName: string; spaceUsedSize: number }[]): number {
  return spaces.find(({ spaceName }) => spaceName === 'old_space')!.spaceUsedSize;
}

function oldBytes(): number {
  return getHeapSpaceStatistics().find((each) => each.space_name === 'old_space')!.space_used_size;
}

/** Starts counting. The returned function stops, and returns the count. */
export function countOldBytes(): () => number {
  const profiler = new GCProfiler();
  const before = oldBytes();
  profiler.start();
  return () => {
    let bytes = oldBytes() - before;
    for (const { beforeGC, afterGC } of profiler.stop().statistics) {
      const left = oldBytesIn(afterGC.heapSpaceStatistics);
      bytes += Math.max(0, oldBytesIn(beforeGC.heapSpaceStatistics) - left);
    }
    return bytes;
  };
}
