/**
 * A process that kills a job whose watchdog cannot, because it was stopped or killed.
 *
 * At a terminal the watchdog shares the caller's process group, so `kill -STOP %1` or `kill -9 %1`
 * reaches it but misses any part of the job that has its own group, as timeout(1) does. This
 * process has its own session. It reads deadlines from standard input, and kills the job when one
 * passes or the input ends.
 *
 * Invariant: once this process has exited at a deadline, no job runs and none can start. For
 * example, the watchdog is stopped just before it starts the job, and the lease expires. If it
 * were continued, it would start the job without the lock. So it is killed too.
 */
import { msUntilNextCheck, readInstant, type SafeDeadline, whatIsDue } from './deadline.js';
import { JobProcesses, type JobScope, REMEMBER_MS, signalProcess } from './job-processes.js';
import { type BackstopInstruction, LineSplitter } from './lines.js';
import { killSelf } from './signals.js';

const scope = JSON.parse(process.argv[2] ?? '') as JobScope;
const job = new JobProcesses(scope);
process.title = 'lock-backstop';
const splitter = new LineSplitter();
let deadline: SafeDeadline | null = null;
let isStarting = false;

function killJob(): never {
  job.cutShort();
  // This comes first, because a job without its marker is recognised only by its parent.
  job.kill();
  if (isStarting && process.ppid === scope.watchdog) {
    signalProcess(scope.watchdog, 'SIGKILL');
    job.kill();
  }
  return killSelf();
}

/** The signal that has killed the watchdog may have killed the command too. */
function onWatchdogGone(): never {
  if (job.command !== null) job.suspectRemembered();
  return killJob();
}

function check(): void {
  if (deadline === null) return;
  const now = readInstant();
  if (whatIsDue(deadline, null, now) === 'kill') killJob();
  // The timer may fire before a newer deadline has been read; setImmediate runs after the read.
  setTimeout(() => setImmediate(check), msUntilNextCheck(deadline, now));
}

function onInstruction(instruction: BackstopInstruction): void {
  if (deadline === null) setImmediate(check);
  deadline = instruction.deadline;
  job.command = instruction.command;
  isStarting = instruction.isStarting;
}

process.stdin.setEncoding('utf8');
process.stdin.on('data', (text: string) => {
  splitter.push(text, (line) => onInstruction(JSON.parse(line) as BackstopInstruction));
});
process.stdin.on('error', onWatchdogGone);
process.stdin.on('close', onWatchdogGone);
setInterval(() => job.remember(), REMEMBER_MS);
