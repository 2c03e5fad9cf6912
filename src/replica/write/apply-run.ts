/**
 * Applies ordinary acquires and releases in runs. The lock machine leaves one row for each, and the
 * event ring, the metrics and the replies then take all rows of the run at once.
 *
 * Invariant: a run ends before the general path applies anything, and before apply pauses. Events
 * and replies therefore keep the order of the log.
 */
import { assert } from '../../collections/assert.js';
import { RUN_OPERATIONS_MAX } from '../../core/locks/runs/run.js';
import { encodeRunReply } from '../../wire/client/run-reply.js';
import type { PendingBatch } from '../batches/pending.js';
import type { Connection } from '../connections/connection.js';
import { finishReply } from '../connections/replies.js';
import { decodeLogged } from '../snapshot/replay.js';
import type { ApplyContext } from './context.js';

/**
 * Refills the empty queue from the open entry. Returns false if that has no operation left. It
 * stops after a command of the general path, which gains nothing from being decoded early, so a
 * load of such commands keeps few records in the CPU cache.
 */
export function decodeAhead({ applying, runs }: ApplyContext, data: Uint8Array): boolean {
  const { reader, queue } = applying;
  queue.clear();
  while (queue.count < RUN_OPERATIONS_MAX && reader.next()) {
    const command = queue.add();
    decodeLogged(reader, data, command, runs.isOn);
    if (!command.isOrdinary) break;
  }
  return queue.count > 0;
}

/** Moves the events of the general path to the ring and the metrics. */
export function takeEvents({ machine, events, meters }: ApplyContext): void {
  events.record(machine);
  meters.onEvents(machine, events);
  machine.events.drop();
}

/** Applies a run of the queue's commands. True if the next one needs the general path. */
export function applyRun(state: ApplyContext, callers: PendingBatch | null): boolean {
  const { queue, run } = state.applying;
  // This charges the previous operation. Those of a run cost no more than admission has charged.
  state.work.finish(state);
  const isDeclined = state.machine.applyRun(queue, run);
  if (run.count > 0) takeRun(state, callers);
  return isDeclined;
}

function takeRun(state: ApplyContext, callers: PendingBatch | null): void {
  const { machine, applying, events } = state;
  const { run } = applying;
  assert(run.firstPosition === applying.position, 'I5: the rows of a run match their callers');
  if (machine.events.count > 0) takeEvents(state);
  events.recordRun(machine, run);
  state.meters.onRun(run, machine.now, events);
  if (callers !== null) answerRun(state, callers);
  applying.position += run.count;
  state.runs.applied += run.count;
}

function answerRun(state: ApplyContext, { connections, correlations }: PendingBatch): void {
  const { run } = state.applying;
  const { now } = state.machine;
  for (let row = 0; row < run.count; row += 1) {
    const position = run.firstPosition + row;
    const connection = connections[position] as Connection | null;
    if (connection === null || connection.closed) continue;
    encodeRunReply(connection.beginItem(), correlations[position] as number, now, run, row);
    finishReply(state, connection);
  }
}
