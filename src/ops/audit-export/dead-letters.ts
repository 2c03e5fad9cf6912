/**
 * The dead-letter file: events that a sink refused, one per line.
 *
 * `audit send` and `audit retry` may run at once and crash anywhere without losing an event, though
 * one may be delivered twice. A retry renames the file; a concurrent writer notices the rename and
 * appends again.
 */

import fs from 'node:fs';
import { piecesOf } from '../../storage/small-file.js';
import type { Json } from '../../views/event-json.js';
import { printableJson } from '../../views/shell-quote.js';
import { CliError } from '../terminal/exit-codes.js';
import { appendLines, cutTornLine, isTornLine, TAIL_BYTES } from './checkpoint.js';
import type { Delivered, Sink } from './sinks.js';

const OPENING = '{"reason":"';

/** An event and the sink's last reason for refusing it. */
interface Letter {
  readonly reason: string;
  readonly event: Json;
}

/** Appends a dead letter durably. */
export function addLetter(file: string, { reason, event }: Letter): void {
  cutTornLine(file, OPENING);
  while (appendLines(file, [printableJson({ reason, event })]) !== inodeOf(file)) {
    // A retry renamed the file and may have read it before this line was added. Append again.
  }
}

/** 0 if the file does not exist. */
function inodeOf(file: string): number {
  return fs.statSync(file, { throwIfNoEntry: false })?.ino ?? 0;
}

/** Ignores an incomplete last line. The checkpoint has not passed its event, so nothing is lost. */
function* readLetters(file: string): Generator<Letter> {
  let rest: Buffer = Buffer.alloc(0);
  let number = 1;
  for (const piece of piecesOf(file)) {
    rest = Buffer.concat([rest, piece]);
    for (let end = rest.indexOf('\n'); end >= 0; end = rest.indexOf('\n')) {
      yield letterOf(rest.toString('utf8', 0, end), file, number);
      rest = rest.subarray(end + 1);
      number += 1;
    }
    if (rest.length > TAIL_BYTES) throw notALetter(file, number);
  }
  if (!isTornLine(rest, OPENING)) throw notALetter(file, number);
}

/** Throws CliError USAGE if the file has anything else. */
function checkLetters(file: string): void {
  for (const _letter of readLetters(file));
}

function letterOf(line: string, file: string, number: number): Letter {
  try {
    const letter = JSON.parse(line) as Partial<Letter> | null;
    if (typeof letter?.event === 'object') return letter as Letter;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  throw notALetter(file, number);
}

function notALetter(file: string, number: number): CliError {
  return new CliError('USAGE', `${file}: line ${number} is not a dead letter of holdfast audit`, {
    option: '--dead-letters',
  });
}

/**
 * Resends the dead letters in `file` and puts back those that the sink does not accept. Letters
 * left by a crashed retry are put back first. Throws CliError USAGE, without changing the file, if
 * it has any other content.
 */
export async function retryLetters(
  file: string,
  sink: Sink,
  signal: AbortSignal,
): Promise<{ readonly delivered: number; readonly left: number }> {
  const claimed = `${file}.retry`;
  if (fs.existsSync(claimed)) {
    checkLetters(claimed);
    for (const letter of readLetters(claimed)) addLetter(file, letter);
    fs.rmSync(claimed);
  }
  const counts = { delivered: 0, left: 0 };
  if (!fs.existsSync(file)) return counts;
  checkLetters(file);
  fs.renameSync(file, claimed);
  for (const { reason, event } of readLetters(claimed)) {
    const result = signal.aborted ? null : await sink.deliver([event], signal);
    if (result === 'taken') {
      counts.delivered += 1;
      continue;
    }
    counts.left += 1;
    addLetter(file, { reason: result === null ? reason : reasonIn(result), event });
  }
  fs.rmSync(claimed);
  return counts;
}

function reasonIn(result: Exclude<Delivered, 'taken'>): string {
  return 'refused' in result ? result.refused : result.unreachable;
}
