/** Checks states in a process of its own, because LMDB may crash on a damaged file. */
import { fork } from 'node:child_process';
import { setImmediate } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { messageOf } from '../../src/collections/error-message.js';
import { type Cut, Replay } from './replay.js';
import { recordingEnvironment } from './second-cut.js';

interface Task {
  readonly recording: string;
  readonly cuts: readonly Cut[];
}

export interface Verdict {
  /** Null if the state held. */
  readonly fault: string | null;
  readonly isEncrypted: boolean;
  /** True if it also held after a second cut during its recovery. */
  readonly isCutTwice: boolean;
}

const PROGRAM = fileURLToPath(import.meta.url);

/**
 * Calls `onVerdict` for each cut in turn, until it returns false or a state ends the process.
 * `program` may be a copy of this one in a patched image.
 */
export function checkStates<Each extends Cut>(
  recording: string,
  cuts: readonly Each[],
  onVerdict: (cut: Each, verdict: Verdict) => boolean,
  program = PROGRAM,
): Promise<void> {
  const env = { ...process.env, ...recordingEnvironment(recording) };
  const child = fork(program, { execArgv: [], env });
  let done = 0;
  child.send({ recording, cuts } satisfies Task);
  child.on('message', (verdict: Verdict) => {
    if (!child.killed && !onVerdict(cuts[done++]!, verdict)) child.kill('SIGKILL');
  });
  return new Promise((resolve) => {
    child.once('close', (status, signal) => {
      const fault = `crash: opening it ended the process with ${signal ?? status}`;
      if (!child.killed && done < cuts.length)
        onVerdict(cuts[done]!, { fault, isEncrypted: false, isCutTwice: false });
      resolve();
    });
  });
}

async function serve({ recording, cuts }: Task): Promise<void> {
  const { checkState } = await import('./storage-check.js');
  const replay = new Replay(recording);
  for (const cut of cuts) {
    const checked = await checkState(replay, cut, recording).then(
      (isCutTwice) => ({ fault: null, isCutTwice }),
      (error: unknown) => ({ fault: messageOf(error), isCutTwice: false }),
    );
    const isEncrypted = replay.promises(cut.disk).keys.current !== undefined;
    await new Promise((sent) =>
      process.send?.({ ...checked, isEncrypted } satisfies Verdict, sent),
    );
    // lmdb frees a closed environment from a timer.
    await setImmediate();
  }
  process.disconnect();
}

if (process.argv[1] === PROGRAM) process.once('message', (task: Task) => void serve(task));
