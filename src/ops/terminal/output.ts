/** CLI output, as text or JSON. Only results go to standard output, so that it can be piped. */

import { withoutTokens } from '../../net/bearer-token.js';
import type { OnProgress, Progress } from '../../storage/progress.js';
import { printable, printableJson } from '../../views/shell-quote.js';
import type { Output } from './command.js';
import { ProgressLine, type Terminal } from './progress-line.js';

export interface TextSink {
  write(text: string): unknown;
  readonly isPipe?: boolean;
  /** Resolves when more may be written, or with false when nothing can be. */
  whenWritable?(): Promise<boolean>;
}

export class ProcessOutput implements Output {
  readonly onProgress: OnProgress;
  private readonly progress: ProgressLine | undefined;

  /** @param terminal standard error, if it is a terminal */
  constructor(
    readonly isJson: boolean,
    private readonly standardOutput: TextSink,
    private readonly standardError: TextSink,
    terminal?: Terminal,
  ) {
    const progress = terminal === undefined || isJson ? undefined : new ProgressLine(terminal);
    this.progress = progress;
    this.onProgress = progress?.show.bind(progress);
  }

  result(value: unknown, lines: readonly string[]): void {
    this.progress?.clear();
    if (this.isJson) this.standardOutput.write(`${printableJson(value)}\n`);
    else for (const line of lines) this.standardOutput.write(`${printable(line)}\n`);
  }

  part(text: string): void {
    this.progress?.clear();
    this.standardOutput.write(text);
  }

  async waitForReader(progress?: Progress): Promise<boolean> {
    if (progress && this.progress && !this.standardOutput.isPipe) this.progress.show(progress);
    return this.standardOutput.whenWritable?.() ?? true;
  }

  /** The command has returned. */
  end(): void {
    this.progress?.clear();
  }

  note(text: string): void {
    this.progress?.clear();
    const line = this.isJson ? printableJson({ remark: text }) : `holdfast: ${printable(text)}`;
    this.standardError.write(`${line}\n`);
  }

  failure(code: string, given: string, details: Readonly<Record<string, unknown>>): void {
    this.progress?.clear();
    const message = withoutTokens(given);
    // Only a stack trace may span several lines.
    const lines = code === 'FAULT' ? message.split(/\n(?= +at )/) : [message];
    const text = this.isJson
      ? printableJson({ error: { code, message, ...details } })
      : `holdfast: ${printable(code)}: ${lines.map(printable).join('\n')}`;
    this.standardError.write(`${text}\n`);
  }
}

/** Formats rows as left-aligned columns, two spaces apart. */
export function formatTable(given: readonly (readonly string[])[]): string[] {
  const rows = given.map((row) => row.map(printable));
  const widths: number[] = [];
  for (const row of rows) {
    row.forEach((cell, column) => {
      widths[column] = Math.max(widths[column] ?? 0, cell.length);
    });
  }
  return rows.map((row) => {
    const cells = row.map((cell, column) => cell.padEnd(widths[column] ?? 0));
    return cells.join('  ').trimEnd();
  });
}
