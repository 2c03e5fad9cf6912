/** One run: records a scenario, plans the cuts, and checks their states. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { messageOf } from '../../src/collections/error-message.js';
import { compiledFile } from '../repo/paths.js';
import { checkCluster } from './node-check.js';
import { type PlannedCut, planCuts, type Topic } from './plan.js';
import { proveComplete, Replay } from './replay.js';
import { Rig } from './rig.js';
import type { Scenario } from './scenario.js';
import { checkStates, type Verdict } from './storage-process.js';

export interface RunOptions {
  readonly scenario: Scenario;
  readonly seed: number;
  readonly states: number;
  readonly real: number;
  /** The compiled command that is recorded; by default the product's. */
  readonly program?: string;
  /** The compiled storage-process.ts that opens the states; by default the product's. */
  readonly opener?: string;
  /** True ends the run early. */
  readonly isEnough: (faults: readonly string[]) => boolean;
  readonly say: (line: string) => void;
}

export class Report {
  /** States that held in the storage layer, and as real nodes. */
  opened = 0;
  started = 0;
  encrypted = 0;
  /** States that also held after a second cut during their recovery. */
  cutTwice = 0;
  /** Cuts of several nodes at once that held. */
  clusterCuts = 0;
  readonly openedBy = new Map<Topic | null, number>();
  readonly startedBy = new Map<Topic | null, number>();
  readonly faults: string[] = [];

  constructor(private readonly say: (line: string) => void) {}

  addFault({ disk, position, seed, topic }: PlannedCut, fault: string): void {
    this.faults.push(`${disk} at record ${position} (${topic ?? 'idle'}, seed ${seed}): ${fault}`);
    this.say(`FAULT ${this.faults.at(-1)}`);
  }
}

const SHARED_MEMORY = '/dev/shm';
const SHARED_BYTES_MIN = 1 << 30;

/** In memory if there is room, where a flush costs nothing. */
export function makeScratch(): string {
  const stats = fs.existsSync(SHARED_MEMORY) ? fs.statfsSync(SHARED_MEMORY) : null;
  const hasRoom = stats !== null && stats.bavail * stats.bsize >= SHARED_BYTES_MIN;
  const parent = fs.realpathSync(hasRoom ? SHARED_MEMORY : os.tmpdir());
  return fs.mkdtempSync(path.join(parent, 'holdfast-power-cut-'));
}

function count(counts: Map<Topic | null, number>, { topic }: PlannedCut): void {
  counts.set(topic, (counts.get(topic) ?? 0) + 1);
}

function secondsSince(startMs: number): string {
  return `${Math.round((performance.now() - startMs) / 1_000)} s`;
}

async function startNodes(rig: Rig, options: RunOptions, report: Report): Promise<PlannedCut[]> {
  const startMs = performance.now();
  const replay = new Replay(rig.recording);
  const plan = planCuts(replay.records, { ...options, topics: options.scenario.topics });
  for (const cuts of plan.clusterCuts) {
    if (options.isEnough(report.faults)) break;
    try {
      await checkCluster(rig, replay, cuts);
      report.started += cuts.length;
      if (cuts.length > 1) report.clusterCuts += 1;
      if (report.started % 30 < cuts.length) options.say(`${report.started} real nodes held`);
      for (const cut of cuts) count(report.startedBy, cut);
    } catch (error) {
      report.addFault(cuts[0]!, `real nodes: ${messageOf(error)}`);
    }
  }
  options.say(`started ${report.started} states as real nodes in ${secondsSince(startMs)}`);
  return [...plan.cuts];
}

/** Adds to `report` what the storage layer makes of each state. */
export async function openStates(
  recording: string,
  cuts: readonly PlannedCut[],
  options: RunOptions,
  report: Report,
): Promise<void> {
  const startMs = performance.now();
  const onVerdict = (cut: PlannedCut, { fault, isEncrypted, isCutTwice }: Verdict): boolean => {
    if (fault !== null) report.addFault(cut, fault);
    else {
      report.opened += 1;
      report.encrypted += Number(isEncrypted);
      report.cutTwice += Number(isCutTwice);
      count(report.openedBy, cut);
      if (report.opened % 500 === 0) options.say(`${report.opened} of ${cuts.length} states held`);
    }
    return !options.isEnough(report.faults);
  };
  await checkStates(recording, cuts, onVerdict, options.opener);
  options.say(`opened ${report.opened} states in ${secondsSince(startMs)}`);
}

/** @param recording an empty directory, which afterwards holds the trace and the keys */
export async function run(recording: string, options: RunOptions): Promise<Report> {
  const startMs = performance.now();
  const report = new Report(options.say);
  const rig = new Rig(recording, options.program ?? compiledFile('src/cli/main.ts'));
  let cuts: PlannedCut[];
  try {
    await options.scenario.record(rig);
    rig.isRecording = false;
    const files = proveComplete(recording, rig.root);
    options.say(`recorded in ${secondsSince(startMs)}; the trace reproduces all ${files} files`);
    cuts = await startNodes(rig, options, report);
  } catch (error) {
    throw new Error(`the recording failed; the nodes last said:\n${rig.lastOutput}`, {
      cause: error,
    });
  } finally {
    await rig.close();
  }
  await openStates(recording, cuts, options, report);
  return report;
}
