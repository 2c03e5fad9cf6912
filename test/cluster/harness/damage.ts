/** Corrupts a data directory the way a bad disk would. */
import fs from 'node:fs';
import path from 'node:path';
import { listSegments, segmentDirectory } from '../../../src/storage/log/segment-files.js';

/**
 * Flips a bit of the last entry that names `name`, in a segment that is written no more. Returns
 * the segment's directory.
 */
export function damageLog(dataDirectory: string, name: string, part = 'log'): string {
  const log = path.join(dataDirectory, part);
  const sealed = listSegments(log).slice(0, part === 'log' ? -1 : undefined);
  for (const segment of sealed.reverse().map((first) => segmentDirectory(log, first))) {
    const file = path.join(segment, 'data.mdb');
    const bytes = fs.readFileSync(file);
    let hits = 0;
    for (let at = bytes.indexOf(name); at >= 0; at = bytes.indexOf(name, at + 1)) {
      const handle = fs.openSync(file, 'r+');
      fs.writeSync(handle, Uint8Array.of(bytes[at]! ^ 1), 0, 1, at);
      fs.closeSync(handle);
      hits += 1;
    }
    if (hits > 0) return segment;
  }
  throw new Error(`${name} is in no sealed segment`);
}
