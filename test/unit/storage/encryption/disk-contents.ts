/** Inspects and damages the files of a data directory or backup, without a key. */
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { PageFile } from '../../../../src/storage/scrub/page-file.js';

const BLOCK_BYTES = 1 << 20;

function filesIn(directory: string): string[] {
  const names = fs.readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort();
  return names.filter(
    (name) => name !== 'ballast' && fs.statSync(path.join(directory, name)).isFile(),
  );
}

/** A file without the hole at its end, which is most of a segment. */
function writtenPart(file: string): Buffer {
  const { size, blocks } = fs.statSync(file);
  const bytes = Buffer.alloc(Math.min(size, blocks * 512 + BLOCK_BYTES));
  const handle = fs.openSync(file, 'r');
  fs.readSync(handle, bytes);
  fs.closeSync(handle);
  return bytes;
}

/** The files below `directory` that contain one of `texts`, in used or in freed pages. */
export function filesContaining(directory: string, ...texts: (string | Uint8Array)[]): string[] {
  return filesIn(directory).filter((name) => {
    const bytes = writtenPart(path.join(directory, name));
    return texts.some((text) => bytes.includes(Buffer.from(text)));
  });
}

/** Each file with its size, time of change and a hash of its contents. */
export function hashesOf(directory: string): string[] {
  return filesIn(directory).map((name) => {
    const file = path.join(directory, name);
    const { size, mtimeMs } = fs.statSync(file);
    const hash = createHash('sha1').update(writtenPart(file)).digest('hex');
    return `${name} ${size} ${mtimeMs} ${hash}`;
  });
}

export function segmentsIn(parent: string): string[] {
  const names = fs.readdirSync(parent).filter((name) => name.startsWith('segment-'));
  return names.sort().map((name) => path.join(parent, name));
}

/** The values of a segment as they are stored. */
export function storedIn(segment: string): Buffer[] {
  const file = PageFile.open(segment);
  const values: Buffer[] = [];
  for (const item of file.walk()) if (item.kind === 'record') values.push(Buffer.from(item.value));
  file.close();
  return values;
}

/** Flips a bit in the last record below `parent` (log or history), wherever a page holds it. */
export function damageLastRecord(parent: string): void {
  const segment = segmentsIn(parent).findLast((each) => storedIn(each).length > 0)!;
  const value = storedIn(segment).at(-1)!;
  const file = path.join(segment, 'data.mdb');
  const bytes = writtenPart(file);
  const handle = fs.openSync(file, 'r+');
  for (let at = bytes.indexOf(value); at >= 0; at = bytes.indexOf(value, at + 1)) {
    fs.writeSync(handle, Uint8Array.of(value[40]! ^ 1), 0, 1, at + 40);
  }
  fs.closeSync(handle);
}

/** The key id, counter and salt of an encrypted value, which determine its key and nonce. */
export function nonceOf(stored: Uint8Array): string {
  return Buffer.from(stored.subarray(0, 28)).toString('hex');
}
