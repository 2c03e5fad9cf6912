/**
 * Feature levels in the lock machine. The schema says which level a command or a field needs.
 *
 * The level in force is 1 until an entry has a higher one, and it never falls. What `apply` does
 * depends on that level, never on the version of the node (I11).
 */
import type { StateDigest } from '../../collections/digest.js';
import { commandRow, FEATURE_LEVEL_WHOLE_DIGEST } from '../../schema/commands.js';
import { FEATURE_LEVEL_FIRST, type FieldRow } from '../../schema/define.js';
import { isPresent } from '../../schema/flat-fields.js';
import { type FieldLayout, layoutOf } from '../../schema/layouts.js';
import type { Command } from './command.js';
import type { MachineState } from './machine-state.js';

const TAG_LEVEL = 14;

/** The lowest level at which this command may be logged. */
export function levelOfCommand(kind: number): number {
  return commandRow(kind)?.level ?? FEATURE_LEVEL_FIRST;
}

/** The first field of `command` that needs more than `level`, or null. */
export function fieldAbove(level: number, command: Command): FieldRow | null {
  const gated = layoutOf(command.kind)?.gated;
  if (gated === undefined) return null;
  for (let at = 0; at < gated.length; at += 1) {
    const layout = gated[at] as FieldLayout;
    if (layout.field.level > level && isUsed(command, layout)) return layout.field;
  }
  return null;
}

/** An older version cannot decode a position that it does not know, even if that holds nil. */
function isUsed(command: Command, layout: FieldLayout): boolean {
  const { isReserved, neutral, key } = layout.field;
  if (!isReserved) return layout.position < command.fieldCount;
  return isPresent(command, layout) && (neutral < 0 || Reflect.get(command, key) !== neutral);
}

/** Activates `level`, which must not be below the current one. */
export function enterLevel(state: MachineState, level: number): void {
  state.featureLevel = level;
  if (level < FEATURE_LEVEL_WHOLE_DIGEST) return;
  state.jobs.after(state.sessions.hashWhole());
  state.jobs.after(state.results.hashWhole());
  state.jobs.after(state.freeResults.hashWhole());
  state.jobs.run();
}

/** Adds the level to the digest. Level 1 adds nothing, for compatibility with older versions. */
export function digestLevel({ featureLevel, hash }: MachineState, sum: StateDigest): void {
  if (featureLevel === FEATURE_LEVEL_FIRST) return;
  hash.begin(TAG_LEVEL);
  hash.number(featureLevel);
  hash.finish();
  sum.add(hash.h0, hash.h1, hash.h2, hash.h3);
}
