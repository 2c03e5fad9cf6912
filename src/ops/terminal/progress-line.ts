/**
 * Shows progress on one line of a terminal, which is redrawn in place. It uses no timer, since much
 * of the work blocks the thread, and changes no terminal mode, so Ctrl-C leaves nothing to restore.
 */
import type { Progress } from '../../storage/progress.js';
import { formatSize } from '../../views/format.js';
import { printable } from '../../views/shell-quote.js';

export interface Terminal {
  write(text: string): unknown;
  /** 0 or absent if the terminal does not say. */
  readonly columns?: number;
}

const REDRAW_MS = 100;
const COLUMNS_DEFAULT = 80;
/** Left free for the cursor and an echoed ^C, which must not wrap the line. */
const MARGIN = 3;
const BAR_COLUMNS = 20;
const ERASE_TO_END = '\x1b[K';

/** `stream` if it is a terminal that can erase a line. */
export function terminalOf(
  stream: Terminal & { readonly isTTY?: boolean },
  environment: NodeJS.ProcessEnv,
): Terminal | undefined {
  return stream.isTTY === true && environment['TERM'] !== 'dumb' ? stream : undefined;
}

function amountOf({ unit, done = 0, total }: Progress): string {
  if (unit === undefined) return '';
  const numbers = total === undefined ? [done] : [done, total];
  if (unit === 'bytes') return numbers.map(formatSize).join(' of ');
  return `${numbers.map((each) => each.toLocaleString('en-US')).join(' of ')} ${unit}`;
}

/** At most `width` columns. The bar is dropped first, then the amount, then the step is cut. */
export function formatProgress(progress: Progress, width: number): string {
  const { done = 0, total = 0 } = progress;
  const [step, amount] = [printable(progress.step), amountOf(progress)];
  const share = Math.min(1, Math.max(0, done / total));
  const percent = total > 0 ? `${Math.floor(share * 100)}%` : '';
  const filled = total > 0 ? '#'.repeat(Math.floor(share * BAR_COLUMNS)) : null;
  const bar = filled === null ? '' : `[${filled.padEnd(BAR_COLUMNS, '-')}]`;
  const least = percent || amount;
  const forms = [
    [step, bar, percent, amount],
    [step, percent, amount],
    [step, least],
    [step.slice(0, Math.max(0, width - least.length - 2)), least],
  ].map((parts) => parts.filter((part) => part !== '').join('  '));
  return forms.find((form) => form.length <= width) ?? '';
}

export class ProgressLine {
  /** The step on the screen; null while the line is empty. */
  private step: string | null = null;
  private drawnAtMs = 0;

  constructor(
    private readonly terminal: Terminal,
    private readonly nowMs: () => number = () => performance.now(),
  ) {}

  /** Draws a new step and the end of one at once, and anything else ten times a second. */
  show(progress: Progress): void {
    const nowMs = this.nowMs();
    const isEnd = progress.total !== undefined && progress.done === progress.total;
    if (progress.step === this.step && !isEnd && nowMs - this.drawnAtMs < REDRAW_MS) return;
    this.step = progress.step;
    this.drawnAtMs = nowMs;
    const width = (this.terminal.columns || COLUMNS_DEFAULT) - MARGIN;
    this.terminal.write(`\r${formatProgress(progress, width)}${ERASE_TO_END}`);
  }

  clear(): void {
    if (this.step !== null) this.terminal.write(`\r${ERASE_TO_END}`);
    this.step = null;
  }
}
