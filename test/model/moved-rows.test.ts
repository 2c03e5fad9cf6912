/** The slots of records, which change when tables shrink, have no effect on what a log does. */
import t from 'tap';
import type { ShrinkPass } from '../../src/collections/sparse-slots.js';
import type { LockMachine } from '../../src/core/locks/lock-machine.js';
import type { MachineState } from '../../src/core/locks/machine-state.js';
import { rowMoveOf } from '../../src/core/locks/tables/row-moves.js';
import { sized } from '../repo/size.js';
import { checkLogs, runsOr } from './check-logs.js';
import { Comparison } from './comparison.js';
import { Coverage } from './coverage.js';
import type { DraftLog } from './drafts.js';

const ENTRIES_MAX = 100;
const GRACE_MS = 1_900;
const STEPS_AN_ENTRY = 20;

t.setTimeout(0);

const ignore = (): void => undefined;

/** Moves every third record, and counts the moves of each table. */
function moveSome(machine: LockMachine, entry: number, moves: number[]): void {
  const state = Reflect.get(machine, 'state') as MachineState;
  state.tables.forEach((table, at) => {
    const move = rowMoveOf(state, table, ignore);
    for (let slot = table.slots.highest - (entry % 3); slot >= 0; slot -= 3) {
      if (table.isLive(slot) && move(slot) > 0) moves[at] = (moves[at] ?? 0) + 1;
    }
  });
}

/** Compares the log with the naive machine, while rows move and columns shrink between entries. */
function examine(log: DraftLog, hasGrace: boolean, moves: number[]): void {
  const comparison = new Comparison(log);
  if (hasGrace) comparison.restore(GRACE_MS);
  const { production } = comparison;
  const { machine } = production;
  let pass: ShrinkPass | null = null;
  for (const [at, entry] of log.entries.entries()) {
    comparison.applyEntry(entry, new Coverage());
    // Without a digest, the records that move have no hash yet.
    const digest = at % 4 === 0 ? machine.digest() : null;
    moveSome(machine, at, moves);
    pass ??= machine.shrinkTables({ spareRows: 0, onSessionSlot: ignore });
    for (let step = 0; pass !== null && step < STEPS_AN_ENTRY; step += 1) {
      if (pass.next().done === true) pass = null;
    }
    if (digest !== null && digest !== machine.digest()) throw new Error('the digest has changed');
  }
  if (production.scrubMemory() > 0) throw new Error('a record differs from its hash');
  production.restart(1_000, 100);
}

for (const hasGrace of [false, true]) {
  t.test(`moves change no outcome, event or digest${hasGrace ? ' in a grace' : ''}`, async (t) => {
    const moves: number[] = [];
    const runs = runsOr(hasGrace ? sized(20, 300) : sized(40, 1_000));
    const kind = hasGrace ? 'primitives' : 'all';
    checkLogs(t, runs, hasGrace ? 30 : ENTRIES_MAX, kind, (log) => examine(log, hasGrace, moves));
    t.equal(moves.filter((count) => count > 0).length, 7, `moves in each table: ${moves}`);
  });
}
