/**
 * Applies ordinary acquires and releases in runs. The lock machine leaves one row for each, and the
 * event ring, the metrics and the replies then take all rows of the run at once.
 *
 * Invariant: a run ends before the general path applies anything, and before apply pauses. Events
 * and replies therefore keep the order of the log.
 */
import { assert } from '../../collections/assert.js';
import { NAMES_AHEAD } from '../../core/locks/runs/names-ahead.js';
import { guessName } from '../../wire/client/ordinary-operation.js';
import { encodeRunReply } from '../../wire/client/run-reply.js';
import type { PendingBatch } from '../batches/pending.js';
import type { Connection } from '../connections/connection.js';
import { finishReply } from '../connections/replies.js';
import { decodeLogged } from '../snapshot/replay.js';
import type { ApplyContext } from './context.js';

/**
 * Applies the next operations of the open entry for as long as the fast path takes them, and the
 * machine has steps left. Returns true if it stopped at one that needs the general path, which is
 * then in `state.command`.
 */
export function applyRun(
  state: ApplyContext,
  data: Uint8Array,
  callers: PendingBatch | null,
): boolean {
  const { machine, applying, command, runs, work } = state;
  const { reader, run } = applying;
  let isDeclined = false;
  while (!isDeclined && machine.isReady && !run.isFull && reader.hasNext) {
    if ((applying.position + run.count) % NAMES_AHEAD === 0) lookAhead(state, data);
    reader.next();
    decodeLogged(reader, data, command, runs.isOn);
    if (work.isOn) work.begin(state, command);
    isDeclined = !command.isOrdinary || !machine.tryInRun(command, run);
  }
  if (run.count > 0) endRun(state, callers);
  return isDeclined;
}

function lookAhead({ machine, applying }: ApplyContext, data: Uint8Array): void {
  const { readerAhead: reader, run } = applying;
  const names = run.ahead;
  reader.follow(applying.reader);
  names.count = 0;
  while (names.count < NAMES_AHEAD && reader.next())
    guessName(data, reader.start, reader.end, names);
  machine.prefetch(data, names);
}

/** Moves the events of the general path to the ring and the metrics. */
export function takeEvents({ machine, events, meters }: ApplyContext): void {
  events.record(machine);
  meters.onEvents(machine, events);
  machine.events.drop();
}

function endRun(state: ApplyContext, callers: PendingBatch | null): void {
  const { machine, applying, events } = state;
  const { run } = applying;
  assert(run.firstPosition === applying.position, 'I5: the rows of a run match their callers');
  assert(run.firstRevision + run.count - 1 === machine.revision, 'I2: a run skips no revision');
  if (machine.events.count > 0) takeEvents(state);
  events.recordRun(machine, run);
  state.meters.onRun(run, machine.now, events);
  if (callers !== null) answerRun(state, callers);
  applying.position += run.count;
  state.runs.applied += run.count;
  run.count = 0;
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
