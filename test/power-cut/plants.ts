/** Wrong writes and missing flushes that the check must notice, each in a patched product. */
import fs from 'node:fs';
import path from 'node:path';
import { compiledFile } from '../repo/paths.js';
import { buildImage, type Patch } from '../sim/planted/image.js';
import { makeScratch, type RunOptions, run } from './run.js';
import { ALONE, OVERFLOWING, type Scenario, TRUNCATING, WITHOUT_TAIL } from './scenario.js';

export interface Plant extends Patch {
  readonly name: string;
  readonly also?: Patch;
  /** What is recorded; ALONE by default. */
  readonly scenario?: Scenario;
  /** True: the error is in the program that opens the states, and not in the recorded one. */
  readonly isInRecovery?: boolean;
  /** What the check must report. Any other fault does not count. */
  readonly finding: RegExp;
}

const LMDB_OPTION = { file: 'storage/log/environment.ts', find: 'overlappingSync: false,' };
const TAIL = 'storage/tail/write-ahead-tail.ts';

export const PLANTS: readonly Plant[] = [
  {
    name: 'the log is not flushed',
    ...LMDB_OPTION,
    replace: "overlappingSync: false, noSync: directory.includes('/log/segment-'),",
    finding: /: lost entry/,
  },
  {
    name: 'a vote is not flushed',
    ...LMDB_OPTION,
    replace: "overlappingSync: false, noSync: directory.endsWith('/.'),",
    also: {
      file: 'storage/log/state-store.ts',
      find: 'this.save({ ...this.state, term, votedFor });',
      replace: `this.environment.close();
        this.environment = Environment.open(this.environment.directory + '/.');
        this.save({ ...this.state, term, votedFor });`,
    },
    finding: /: lost vote/,
  },
  {
    name: 'a snapshot is not flushed',
    file: 'storage/snapshots/snapshot-files.ts',
    find: 'writeSynced(file, bytes)',
    replace: 'fs.writeFileSync(file, bytes)',
    finding: /the newest whole snapshot is|: lost snapshot/,
  },
  {
    name: 'the directory of a new segment is not flushed',
    file: 'storage/log/environment.ts',
    find: 'fs.renameSync(draft, directory);\n    syncDirectory(parent);',
    replace:
      "fs.renameSync(draft, directory);\nif (!parent.endsWith('/log')) syncDirectory(parent);",
    // Creating the tail flushes the same directory.
    scenario: WITHOUT_TAIL,
    finding: /: lost entry/,
  },
  {
    name: 'the directory of the snapshots is not flushed',
    file: 'storage/snapshots/snapshot-directory.ts',
    find: 'syncDirectory(path.dirname(to));',
    replace: '',
    finding: /the newest whole snapshot is|: lost snapshot/,
  },
  {
    name: 'LMDB has noMetaSync',
    ...LMDB_OPTION,
    replace: 'overlappingSync: false, noMetaSync: true,',
    finding: /: lost (entry|vote)/,
  },
  {
    name: 'the tail is not flushed',
    file: 'storage/tail/tail-file.ts',
    find: 'const { O_RDWR, O_DSYNC } = fs.constants;',
    replace: 'const { O_RDWR } = fs.constants; const O_DSYNC = 0;',
    finding: /: lost entry/,
  },
  {
    name: 'a stale frame is replayed after a truncation',
    file: 'storage/log/segmented-log.ts',
    find: 'this.tail?.endLap();',
    replace: '',
    scenario: TRUNCATING,
    finding: /is missing before the tail|differs from the one in its segment/,
  },
  {
    name: 'a stale frame is replayed as a part of the next lap',
    file: TAIL,
    find: 'if (this.block === 0) this.lap += 1;',
    replace: 'this.lap = 1;',
    finding: /the frame at block \d+ is malformed/,
  },
  {
    name: 'the tail is reused before LMDB has its records',
    file: TAIL,
    find: 'if (blocksFor(run) >',
    replace: 'if (blocksFor(run) > this.blocks - this.block) this.block = 0;\nif (blocksFor(run) >',
    scenario: OVERFLOWING,
    finding: /is missing before the tail|: lost entry/,
  },
  {
    name: 'a recovery empties the tail before LMDB has its records',
    file: 'storage/log/verify.ts',
    find: 'recoverRecords(directory, tail, { segments, verifier });',
    replace: `if (tail) new WriteAheadTail(directory, owner.diskId, tail).endLap();
      recoverRecords(directory, tail, { segments, verifier });`,
    isInRecovery: true,
    finding: /after a second cut during recovery: lost entry/,
  },
];

/** The parts of the tests that open a state. In an image, they use its patched product. */
const OPENER = ['test/power-cut', 'test/shim', 'test/repo/paths.js'];

function programIn(image: string, plant: Plant): Pick<RunOptions, 'program' | 'opener'> {
  if (!plant.isInRecovery) return { program: path.join(image, 'src/cli/main.js') };
  for (const part of OPENER)
    fs.cpSync(compiledFile(part), path.join(image, part), { recursive: true });
  return { opener: path.join(image, 'test/power-cut/storage-process.js') };
}

/** Resolves with the first fault that shows the plant, or null if there is none. */
export async function hunt(plant: Plant, options: RunOptions): Promise<string | null> {
  const image = buildImage(`power-cut-${process.pid}`, plant.also ? [plant, plant.also] : [plant]);
  const recording = makeScratch();
  try {
    const isEnough = (faults: readonly string[]) => faults.some((each) => plant.finding.test(each));
    const quiet = {
      scenario: plant.scenario ?? ALONE,
      real: 0,
      ...programIn(image, plant),
      isEnough,
      say: () => undefined,
    };
    const { faults } = await run(recording, { ...options, ...quiet });
    return faults.find((fault) => plant.finding.test(fault)) ?? null;
  } finally {
    for (const made of [image, recording]) fs.rmSync(made, { recursive: true, force: true });
  }
}
