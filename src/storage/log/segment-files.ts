/** The names of log segments, `segment-<first index>`, which are part of the disk format. */
import fs from 'node:fs';
import path from 'node:path';

const DIGITS = 16;
const PATTERN = /^segment-(\d{16})$/;

/** The directory of the segment whose first record has index `first`. */
export function segmentDirectory(logDirectory: string, first: number): string {
  return path.join(logDirectory, `segment-${String(first).padStart(DIGITS, '0')}`);
}

/** First indices of the segments in `logDirectory`, ascending. */
export function listSegments(logDirectory: string): number[] {
  const firsts: number[] = [];
  for (const name of fs.readdirSync(logDirectory)) {
    const match = PATTERN.exec(name);
    if (match !== null) firsts.push(Number(match[1]));
  }
  return firsts.sort((left, right) => left - right);
}
