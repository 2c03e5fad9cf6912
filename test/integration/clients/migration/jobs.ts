/**
 * Builds and runs one small job for each lock library, and its port. A job's arguments are the
 * endpoint, the lock's name, a mode and the TTL in seconds.
 *
 * - `try` prints `free` or `busy`.
 * - `forget` acquires, prints `holding`, and lives on without a release.
 * - `work` waits for the lock and prints `holding`. For each line `step`, it makes the library's
 *   usual check and prints `wrote` or `stopped`. After `stopped` or the line `end`, it releases and
 *   prints `released` or `failed`.
 */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { compileWith } from '../../../../loadtest/java/programs.js';
import { ETCD_FLAGS, WORKER_MODULE } from '../../../../loadtest/languages/programs.js';
import { endOf } from '../../../../loadtest/peers/peer.js';
import { runGo } from '../../../repo/go-module.js';
import { javaHome } from '../../../repo/java.js';
import { compiledFile, projectFile } from '../../../repo/paths.js';
import { pythonWith } from '../../package/project.js';

export const JOBS = 'test/integration/clients/migration';
const source = (file: string): string => projectFile(`${JOBS}/${file}`);

async function buildGo(file: string, directory: string): Promise<string[]> {
  const program = path.join(directory, 'job');
  const sources = [source('go/job.go'), source(file)];
  await runGo(WORKER_MODULE, 'vet', ...ETCD_FLAGS, ...sources);
  await runGo(WORKER_MODULE, 'build', ...ETCD_FLAGS, '-o', program, ...sources);
  return [program];
}

async function buildJava(file: string, directory: string): Promise<string[]> {
  const name = path.basename(file, '.java');
  const library = name === 'Curator' || name === 'Redisson' ? name : 'Holdfast';
  const sources = [source('java/Job.java'), source(file)];
  const classPath = await compileWith(library, sources, path.join(directory, 'classes'));
  const java = path.join(javaHome(), 'bin/java');
  return [java, '-XX:TieredStopAtLevel=1', '-cp', classPath, `migration.${name}`];
}

async function buildPython(file: string, directory: string): Promise<string[]> {
  const python = await pythonWith(directory, source('python/requirements.txt'));
  const modules = `PYTHONPATH=${projectFile('src/clients/python')}`;
  return ['env', modules, python, '-B', '-u', source(file)];
}

/** Resolves with the command of a file below JOBS. `directory` is empty, and takes the build. */
export async function build(file: string, directory: string): Promise<string[]> {
  if (file.endsWith('.go')) return buildGo(file, directory);
  if (file.endsWith('.java')) return buildJava(file, directory);
  if (file.endsWith('.py')) return buildPython(file, directory);
  return [process.execPath, compiledFile(`${JOBS}/${file}`)];
}

export class Job {
  private readonly child: ChildProcessWithoutNullStreams;
  private readonly lines: AsyncIterator<string>;
  private errors = '';

  constructor([program = '', ...words]: readonly string[]) {
    this.child = spawn(program, words);
    this.child.stderr.on('data', (text) => {
      this.errors += text;
    });
    this.lines = createInterface({ input: this.child.stdout })[Symbol.asyncIterator]();
  }

  /** Resolves with the next line that it prints. */
  async next(): Promise<string> {
    const { done, value } = await this.lines.next();
    if (done) throw new Error(`the job has ended: ${this.errors}`);
    return value;
  }

  answer(line: 'step' | 'end'): Promise<string> {
    this.child.stdin.write(`${line}\n`);
    return this.next();
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.child.kill(signal);
  }

  kill(): Promise<void> {
    return endOf(this.child);
  }
}
