/** A chaos run whose history Porcupine judges, with the model in checker/. */
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import path from 'node:path';
import { messageOf } from '../../src/collections/error-message.js';
import { type ChaosPlan, type Experience, endureChaos } from '../chaos/chaos-run.js';
import { runGo } from '../repo/go-module.js';
import { projectFile } from '../repo/paths.js';

export const CHECKER_MODULE = 'test/linearizability/checker';
const EXIT_REJECTED = 1;
/** A run with less than this in each minute shows too little. A quiet machine does far more. */
const GRANTS_PER_MINUTE = 200;
const FAULTS_PER_MINUTE = 5;

/** What checker/main.go prints. */
export interface Judgement {
  readonly locks: number;
  readonly calls: number;
  readonly unknown: number;
  readonly grants: number;
  readonly shared_grants: number;
  readonly problems: readonly string[];
}

/** Rejects if the checker fails, or cannot read the history. */
function check(checker: string, historyFile: string): Promise<Judgement> {
  return new Promise((resolve, reject) => {
    execFile(checker, [historyFile], (error, stdout) => {
      if (error !== null && error.code !== EXIT_REJECTED) reject(error);
      else resolve(JSON.parse(stdout) as Judgement);
    });
  });
}

/** What a run lacks to count as evidence. Even the shortest needs a whole minute's worth. */
export function findShortfalls(
  plan: Pick<ChaosPlan, 'minutes' | 'overlap' | 'hasShards'>,
  experience: Experience,
  judgement: Judgement,
): string[] {
  const minutes = Math.ceil(plan.minutes);
  const wanted: [string, number, number][] = [
    ['grants', judgement.grants, minutes * GRANTS_PER_MINUTE],
    ['shared grants', judgement.shared_grants, minutes],
    ['faults', experience.faults, minutes * FAULTS_PER_MINUTE],
    ['overlapping faults', experience.overlapping, (plan.overlap ?? 1) > 1 ? minutes : 0],
    ['killed leaders', experience.failovers, Math.floor(minutes / 5)],
    ['relayed results', experience.relayed, minutes],
    ['moves', experience.moves, plan.hasShards ? minutes : 0],
  ];
  return wanted
    .filter(([, count, least]) => count < least)
    .map(([what, count, least]) => `too few ${what}: ${count}, and the run needs ${least}`);
}

/**
 * Resolves with the problems, of which a passing run has none. A run with problems leaves its
 * history and Porcupine's pictures in a new directory below dist-test/linearizability.
 */
export async function runLinearizability(plan: ChaosPlan): Promise<string[]> {
  const { say } = plan;
  const parent = projectFile('dist-test/linearizability');
  mkdirSync(parent, { recursive: true });
  const directory = mkdtempSync(path.join(parent, `seed-${plan.seed}-`));
  const checker = path.join(directory, 'checker');
  const historyFile = path.join(directory, 'history.jsonl');
  await runGo(CHECKER_MODULE, 'build', '-o', checker).catch((error: unknown) => {
    rmSync(directory, { recursive: true });
    throw error;
  });
  const problems: string[] = [];
  // A run that breaks off is judged too, because its history may show why.
  const experience = await endureChaos({ ...plan, historyFile, needsEveryFault: true }).catch(
    (error: unknown) => {
      problems.push(`the chaos run broke off: ${messageOf(error)}`);
      return null;
    },
  );
  if (!existsSync(historyFile)) return problems;
  if (experience?.violations) problems.push("Holdfast's own checkers found violations; see above");
  const judgement = await check(checker, historyFile);
  const { locks, calls, unknown, grants, shared_grants: shared } = judgement;
  say(`Porcupine accepted the histories of ${locks} locks, with ${calls} calls`);
  say(`${unknown} had an unknown outcome; ${grants} were grants, ${shared} of them shared`);
  if (experience) say(`${experience.relayed} results came over a relay`);
  problems.push(...judgement.problems);
  if (experience && problems.length === 0)
    problems.push(...findShortfalls(plan, experience, judgement));
  if (problems.length === 0) rmSync(directory, { recursive: true });
  return problems;
}
