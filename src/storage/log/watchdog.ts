/**
 * Detects a log that has stopped answering. Silence is counted in timer ticks, not elapsed time, so
 * a suspended process or a stalled event loop is not mistaken for a dead disk.
 */
import { writeSync } from 'node:fs';

const TICKS = 8;

/** Writes one line to standard error before it returns, whatever state the process is in. */
export function writeFatalMessage(text: string): void {
  try {
    writeSync(2, `holdfast: ${text}\n`);
  } catch {
    // Standard error is closed or full: the exit status still says that the node ended.
  }
}

/** Ends the process at once. SIGKILL, since a thread blocked in native code holds up all else. */
export function killProcess(): void {
  process.kill(process.pid, 'SIGKILL');
  // The kernel drops a SIGKILL that the first process of a container sends to itself.
  if (process.pid === 1) process.abort();
}

/** Says why, and ends the process at once. */
export function endProcess(text: string): void {
  writeFatalMessage(text);
  killProcess();
}

export class Watchdog {
  private readonly timer: NodeJS.Timeout;
  private outstanding = 0;
  private silentTicks = 0;

  /**
   * @param silenceMsMax ms, of main thread time, after which `onSilence` is called
   * @param onSilence called once
   */
  constructor(
    private readonly silenceMsMax: number,
    private readonly onSilence: (silentMs: number) => void,
  ) {
    this.timer = setInterval(() => this.tick(), Math.max(1, silenceMsMax / TICKS));
    this.timer.unref();
  }

  /** Records a request. The silence starts with the first outstanding one. */
  onAsked(): void {
    if (this.outstanding === 0) this.silentTicks = 0;
    this.outstanding += 1;
  }

  onAnswered(count: number): void {
    this.outstanding -= count;
    this.silentTicks = 0;
  }

  /** Records the beginning or the end of work that the log does on its own. */
  onOwnWork(isUnderWay: boolean): void {
    if (isUnderWay) this.onAsked();
    else this.onAnswered(1);
  }

  stop(): void {
    clearInterval(this.timer);
  }

  private tick(): void {
    if (this.outstanding === 0) return;
    this.silentTicks += 1;
    // The first tick is only a partial interval.
    if (this.silentTicks <= TICKS) return;
    this.stop();
    this.onSilence(this.silenceMsMax);
  }
}
