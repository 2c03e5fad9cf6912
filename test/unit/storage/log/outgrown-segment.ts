/** A segment that has outgrown its sparse size, and a truncation that leaves its file short. */
import type { Entry } from '../../../../src/core/raft/message.js';
import { makeEntries } from '../../../conformance/log-driver.js';
import { type LocalLog, openLocal } from './local-log.js';

/** Few sizes leave a short file, so the tests check that these still do. */
export const OLD_ENTRIES: readonly Entry[] = makeEntries(1, 90, 1, 700);
export const KEPT = 2;
export const NEW_ENTRIES: readonly Entry[] = makeEntries(KEPT + 1, KEPT + 3, 2);
/** With the smaller size the old entries fill the segment, so that the next append seals it. */
export const SEGMENT_BYTES = { active: 70_850, sealed: 68_500 } as const;

function open(directory: string, segmentBytes: number): LocalLog {
  const log = openLocal(directory, null, segmentBytes);
  log.ask({ kind: 'tail', callId: 1, blocks: 4 });
  return log;
}

export function outgrowSegment(directory: string, segmentBytes: number): void {
  const { append, abandon } = open(directory, segmentBytes);
  append({ hardState: { term: 1, votedFor: 0 }, entries: OLD_ENTRIES.slice(0, 45) });
  append({ entries: OLD_ENTRIES.slice(45) });
  abandon();
}

/** A new leader replaces the entries after KEPT, and the node is then killed. */
export function replaceEntries(directory: string, segmentBytes: number): void {
  const { append, abandon } = open(directory, segmentBytes);
  append({ hardState: { term: 2, votedFor: 0 }, truncateFrom: KEPT + 1 });
  for (const entry of NEW_ENTRIES) append({ entries: [entry] });
  abandon();
}
