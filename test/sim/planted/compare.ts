/**
 * Decides whether a seed catches a planted bug: it must fail on the patched image and pass on the
 * untouched one. A process that crashes or does not end is an error, never a catch.
 */
import { type ExecFileException, execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { compiledFile } from '../../repo/paths.js';
import { WORKER_FLAGS } from '../worker-flags.js';

const TIME_MS_MAX = Number(process.env['HOLDFAST_PLANT_MS'] ?? 900_000);

export interface Catch {
  readonly seed: number;
  readonly checker: string;
  readonly said: string;
}

/** Compares patched images of one scenario with `untouched`, on which each seed runs only once. */
export class Comparison {
  private readonly controls = new Map<number, Promise<boolean>>();

  constructor(
    private readonly untouched: string,
    private readonly scenario = 'cluster',
    private readonly msMax = TIME_MS_MAX,
  ) {}

  /** Runs the controls of `seeds` in one process, which is much cheaper than one process each. */
  async prepare(seeds: readonly number[]): Promise<void> {
    if (seeds.length === 0) return;
    const found = await this.firstFailure(this.untouched, seeds);
    if (found === 'late') return;
    for (const seed of seeds) {
      this.controls.set(seed, Promise.resolve(seed !== found?.seed));
      if (seed === found?.seed) return;
    }
  }

  /** The first of `seeds` that catches the bug in `image`, or null. Only `checker` counts. */
  async firstCatch(image: string, seeds: readonly number[], checker = ''): Promise<Catch | null> {
    for (let left = seeds; left.length > 0; ) {
      const found = await this.firstFailure(image, left, checker);
      if (found === 'late') {
        throw new Error(`no end of its seeds in ${this.msMax} ms (HOLDFAST_PLANT_MS)`);
      }
      if (found === null || (await this.passesUntouched(found.seed))) return found;
      left = left.slice(left.indexOf(found.seed) + 1);
    }
    return null;
  }

  private passesUntouched(seed: number): Promise<boolean> {
    const control =
      this.controls.get(seed) ??
      this.firstFailure(this.untouched, [seed]).then((found) => {
        if (found === 'late') throw new Error(`seed ${seed} did not end without the bug`);
        return found === null;
      });
    this.controls.set(seed, control);
    return control;
  }

  private async firstFailure(
    image: string,
    seeds: readonly number[],
    checker = '',
  ): Promise<Catch | null | 'late'> {
    const worker = compiledFile('test/sim/planted/plant-worker.ts');
    const words = [...WORKER_FLAGS, worker, image, this.scenario, checker, ...seeds.map(String)];
    let printed: string;
    const running = promisify(execFile)(process.execPath, words);
    // Not the timeout option of execFile, whose timer a test cannot replace.
    const timer = setTimeout(() => running.child.kill(), this.msMax);
    try {
      printed = (await running).stdout;
    } catch (error) {
      const { killed, signal, code, stderr } = error as ExecFileException & { stderr?: string };
      if (killed === true) return 'late';
      throw new Error(`its process ended with ${signal ?? code}\n${stderr?.trim() ?? ''}`);
    } finally {
      clearTimeout(timer);
    }
    const { seed, problem } = JSON.parse(printed) as { seed: number; problem: string };
    if (seed === 0) return null;
    return { seed, checker: checkerOf(problem), said: problem.split('\n')[0] ?? '' };
  }
}

/** The first word of a problem names who found it; I5 and I10 are the ledger's. */
function checkerOf(problem: string): string {
  const name = problem.split(':')[0] ?? '';
  return /^I\d+$/.test(name) ? `ledger ${name}` : name;
}
