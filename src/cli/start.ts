/**
 * Sets up the process and its standard streams, runs a command and exits with its exit code. The
 * commands are imported late, so that the inherited descriptors and SIGUSR1 are dealt with first.
 */
import { closeSync, writeFileSync } from 'node:fs';
import { isatty } from 'node:tty';
import type { CommandSpec } from '../ops/terminal/command.js';
import { terminalOf } from '../ops/terminal/progress-line.js';
import { finish, resetSignal } from '../ops/terminal/shutdown.js';
import { readVersion } from '../server/version.js';
import { findInheritedDescriptors, readArgumentBytes } from './invocation.js';
import { standardOutputOf } from './standard-output.js';

function tryVersion(): void {
  try {
    writeFileSync(1, `${readVersion()}\n`);
    process.exit();
  } catch {
    // Fall through to the parser, which tries --version again and reports the failure.
  }
}

export async function start(
  args: readonly string[],
  load: () => Promise<readonly CommandSpec[]>,
): Promise<void> {
  if (args.length === 1 && args[0] === '--version') tryVersion();
  const mayRunJob = args.includes('lock');
  const inheritedFds = mayRunJob ? findInheritedDescriptors() : [];
  // By default Node opens a debugger port on SIGUSR1.
  if (mayRunJob) resetSignal('SIGUSR1');
  else process.on('SIGUSR1', () => undefined);

  // A message that cannot be written is dropped: it must not end a command that holds a lock.
  process.stderr.on('error', () => undefined);
  // Node makes a pipe non-blocking, also for the other processes that write to it, such as a job.
  const { _handle: pipe } = process.stderr as { _handle?: { setBlocking?(is: boolean): void } };
  if (mayRunJob) pipe?.setBlocking?.(true);

  const [commands, { Program, reportFailure }, { ProcessOutput }] = await Promise.all([
    load(),
    import('./program.js'),
    import('../ops/terminal/output.js'),
  ]);
  const standardOutput = standardOutputOf((error) => {
    const output = new ProcessOutput(args.includes('--json'), standardOutput, process.stderr);
    process.exitCode = reportFailure(error, output);
  });
  const program = new Program(commands, {
    standardOutput,
    standardError: process.stderr,
    terminal: terminalOf(process.stderr, process.env),
    version: readVersion(),
    argumentBytes: readArgumentBytes(args) ?? 'unknown',
    inheritedFds,
  });
  const status = await program.run(args);
  process.exitCode ||= status;
  // At exit Node restores the terminal modes of its start, which would undo a job's stty.
  process.once('exit', () => {
    for (const fd of [0, 1, 2]) if (mayRunJob && isatty(fd)) closeSync(fd);
  });
  finish();
}
