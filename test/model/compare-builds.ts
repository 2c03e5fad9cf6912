/**
 * What an entry does is the same in this build and in an older one (I11): both apply the same
 * random logs, and each goes on from a snapshot that the other has written.
 */

import path from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Test } from 'tap';
import { CommandKind } from '../../src/schema/commands.js';
import { sized } from '../repo/size.js';
import { checkLogs, runsOr } from './check-logs.js';
import { Comparison } from './comparison.js';
import { Coverage } from './coverage.js';
import { smallSettings } from './drafts.js';
import { buildOldCommit, testWithOldBuild } from './older-build.js';
import { ProductionMachine } from './production-machine.js';

const RUNS_SMOKE = sized(30, 60);
const ENTRIES_MAX = 80;
const CHUNK_BYTES = 500;
/** Builds of lower levels lack some of the commands that logs of the kind `all` contain. */
const ALL_COMMANDS_LEVEL = 11;

async function compareBuilds(t: Test, commit: string, level: number): Promise<void> {
  const file = path.join(
    buildOldCommit(level === 1 ? 'model' : 'whole', commit),
    'test/model/production-machine.js',
  );
  const older: unknown = await import(pathToFileURL(file).href);
  const OldMachine = Reflect.get(older as object, 'ProductionMachine') as typeof ProductionMachine;
  t.not(OldMachine, ProductionMachine, 'two builds');
  let rows = 0;
  const kind = level >= ALL_COMMANDS_LEVEL ? 'all' : 'locks';
  checkLogs(t, runsOr(RUNS_SMOKE), ENTRIES_MAX, kind, (log) => {
    const comparison = new Comparison(log);
    for (const entry of log.entries) comparison.applyEntry(entry, new Coverage());
    const now = new ProductionMachine(log.settings);
    const before = new OldMachine(log.settings);
    for (const { stamp, commands: all } of comparison.entries) {
      // A node logs nothing that is above the level.
      const commands = all
        .filter(({ kind }) => kind !== CommandKind.Acknowledge)
        .map((command) => ({ ...command, metadataOrder: undefined }));
      const [step, oldStep] = [now, before].map((build) => build.apply(stamp, commands, level));
      // The older builds call an event's options its terms.
      const isSame =
        JSON.stringify(step) === JSON.stringify(oldStep).replaceAll('"terms":', '"options":');
      if (isSame && now.digest() === before.digest()) continue;
      throw new Error(`the builds differ at ${stamp}\n${comparison.describe()}`);
    }
    const [written, oldWritten] = [now.snapshot(CHUNK_BYTES), before.snapshot(CHUNK_BYTES)];
    rows += written.length;
    const faults = [now.faultOf(oldWritten), before.faultOf(written)];
    if (faults.join('') !== '') throw new Error(`refused: ${faults}\n${comparison.describe()}`);
    // Rows are in the order of slots, which is each build's own.
    const isAsLong = Buffer.concat(written).length === Buffer.concat(oldWritten).length;
    if (isAsLong && now.contentOf(written) === now.contentOf(oldWritten)) return;
    throw new Error(`the snapshots differ\n${comparison.describe()}`);
  });
  t.ok(rows > RUNS_SMOKE, `${rows} chunks`);
  const [raised, before] = [
    new ProductionMachine(smallSettings()),
    new OldMachine(smallSettings()),
  ];
  raised.apply(1, [], level + 1);
  before.apply(1, [], level);
  t.not(raised.digest(), before.digest(), 'it would be seen');
}

/** Declares the comparison with the build of a commit, at its feature level. */
export function testAgainstBuild(t: Test, commit: string, level: number): void {
  const name = `${commit.slice(0, 7)} does the same with each entry of level ${level}`;
  testWithOldBuild(t, name, (t) => compareBuilds(t, commit, level));
}
