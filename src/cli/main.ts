#!/usr/bin/env node
/**
 * The `holdfast` program: runs the command that its arguments name and exits with its exit code.
 *
 * It sets up the standard streams. The commands are imported late, so that the inherited
 * descriptors and SIGUSR1 are dealt with before anything else runs. Only the named command is
 * imported, because loading files takes most of the time of a short command.
 */
import { closeSync, fstatSync, writeFileSync } from 'node:fs';
import { isatty } from 'node:tty';
import type { TextSink } from '../ops/terminal/output.js';
import { terminalOf } from '../ops/terminal/progress-line.js';
import { finish, requestStop, resetSignal } from '../ops/terminal/shutdown.js';
import { readVersion } from '../server/version.js';
import { findInheritedDescriptors, readArgumentBytes } from './invocation.js';

const args = process.argv.slice(2);
if (args.length === 1 && args[0] === '--version') {
  try {
    writeFileSync(1, `${readVersion()}\n`);
    process.exit();
  } catch {
    // The parser below also knows --version. It writes again, and reports a failure.
  }
}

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

const [named, { Program, reportFailure }, { ProcessOutput }] = await Promise.all([
  import('./commands/loaders.js').then(({ loadNamedCommands }) => loadNamedCommands(args)),
  import('./program.js'),
  import('../ops/terminal/output.js'),
]);
const commands = named ?? (await import('./commands/table.js')).COMMANDS;

/** A reader may fall this far behind before a stream waits for it. */
const UNREAD_BYTES_MAX = 4 << 20;
let outputState: 'unused' | 'open' | 'failed' = 'unused';
let isFile = false;

/** A reader such as `head` may exit early, which is not a failure. A full disk is a failure. */
function onOutputError(error: NodeJS.ErrnoException): void {
  if (outputState === 'failed') return;
  outputState = 'failed';
  if (error.code !== 'EPIPE' && error.code !== 'ECONNRESET') {
    const output = new ProcessOutput(args.includes('--json'), standardOutput, process.stderr);
    process.exitCode = reportFailure(error, output);
  }
  requestStop();
}

/** process.stdout is created at the first write, so `lock` leaves the job's output untouched. */
const standardOutput: TextSink = {
  write(text: string): void {
    if (outputState === 'unused') {
      outputState = 'open';
      isFile = fstatSync(1).isFile();
      process.stdout.on('error', onOutputError);
    }
    if (outputState !== 'open') return;
    try {
      // Node's stream ignores a short write to a file, which is how a full disk first shows.
      if (isFile) writeFileSync(1, text);
      else process.stdout.write(text);
    } catch (error) {
      onOutputError(error as NodeJS.ErrnoException);
    }
  },
  get isPipe(): boolean {
    const stats = fstatSync(1);
    return stats.isFIFO() || stats.isSocket();
  },
  async whenWritable(): Promise<boolean> {
    if (outputState === 'open' && process.stdout.writableLength > UNREAD_BYTES_MAX) {
      await new Promise((resolve) => process.stdout.write('', resolve));
    }
    return outputState !== 'failed';
  },
};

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
// At exit Node restores the terminal modes that it found at startup, which would undo a job's stty.
process.once('exit', () => {
  for (const fd of [0, 1, 2]) if (mayRunJob && isatty(fd)) closeSync(fd);
});
finish();
