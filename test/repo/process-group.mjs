/** Runs a program in a process group of its own, so that what it leaves running ends with it. */

import { spawn } from 'node:child_process';
import { root } from '../../src/tools/project.mjs';

const OUTPUT_BYTES_MAX = 8 * 1024 * 1024;
const running = new Set();

function killGroup(child) {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, 'SIGKILL');
  } catch (error) {
    if (error.code !== 'ESRCH') throw error; // ESRCH: everybody in the group has ended already
  }
}

export function killAll() {
  for (const child of running) killGroup(child);
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.once(signal, () => {
    killAll();
    process.exit(130);
  });
}

function keepEnd(text) {
  return text.length > OUTPUT_BYTES_MAX ? text.slice(-OUTPUT_BYTES_MAX / 2) : text;
}

/**
 * Runs a command in the project's root. Resolves with how it ended, its time, and its standard
 * output and error as `text` and `noise`. With `isShown`, both are also printed as they come.
 * With `progress`, the command is ended once its output has not matched `pattern` for `gapMsMax`.
 */
export function runProgram([program, ...words], { env, progress, isShown, onText } = {}) {
  return new Promise((resolve) => {
    const started = performance.now();
    const stdio = ['ignore', 'pipe', 'pipe'];
    const child = spawn(program, words, { cwd: root, detached: true, stdio, env });
    running.add(child);
    const end = { text: '', noise: '', timedOut: false };
    const onTimeout = () => {
      end.timedOut = true;
      killGroup(child);
    };
    let timer = progress && setTimeout(onTimeout, progress.gapMsMax);
    child.stdout.setEncoding('utf8').on('data', (chunk) => {
      if (progress?.pattern.test(chunk)) {
        clearTimeout(timer);
        timer = setTimeout(onTimeout, progress.gapMsMax);
      }
      onText?.(chunk);
      end.text = keepEnd(end.text + chunk);
      if (isShown) process.stdout.write(chunk);
    });
    child.stderr.setEncoding('utf8').on('data', (chunk) => {
      end.noise = keepEnd(end.noise + chunk);
      if (isShown) process.stderr.write(chunk);
    });
    child.once('error', (error) => {
      end.noise += `${program} did not start: ${error.message}\n`;
    });
    // 'exit' comes before the pipes close, which a stray grandchild would hold open for ever.
    child.once('exit', () => killGroup(child));
    child.once('close', (status, signal) => {
      clearTimeout(timer);
      running.delete(child);
      resolve({ ...end, status, signal, ms: performance.now() - started });
    });
  });
}
