/** Shows a row of a run as the outcome and the event that the general path would give. */
import { LockEvent } from '../../src/core/locks/event.js';
import { Outcome } from '../../src/core/locks/outcome.js';
import type { Run } from '../../src/core/locks/runs/run.js';
import { EventKind, LeaseEnd } from '../../src/schema/events.js';

export function rowOf(
  run: Run,
  row: number,
  entryTime: number,
): { outcome: Outcome; event: LockEvent } {
  const [revision, token] = [run.firstRevision + row, run.tokens[row]!];
  const outcome = Object.assign(new Outcome(), { kind: run.kinds[row]!, entryTime, revision });
  const event = Object.assign(new LockEvent(), {
    kind: run.isGrant(row) ? EventKind.Granted : EventKind.Ended,
    cause: run.isGrant(row) ? 0 : LeaseEnd.Released,
    revision,
    token,
    principal: run.principals[row]!,
    name: run.names[row]!,
    position: run.firstPosition + row,
  });
  if (run.isGrant(row)) {
    const [id0, id1, id2, id3] = run.leaseIds.subarray(4 * row);
    const [deadline, ttlMs] = [run.deadlines[row], run.ttlsMs[row]];
    Object.assign(outcome, { id0, id1, id2, id3, token, deadline, ttlMs });
  }
  return { outcome, event };
}
