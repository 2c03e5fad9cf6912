/** An LMDB file may lack free pages at its end, but no page that is in use. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { Prng } from '../../../../src/collections/prng.js';
import { dataFile, Environment, findDamage } from '../../../../src/storage/log/environment.js';
import { unpackEntries } from '../../../../src/storage/log/protocol.js';
import { checkDirectory } from '../../../../src/storage/scrub/directory-check.js';
import { listLog } from '../../../../src/storage/scrub/paths.js';
import { plain } from '../../../conformance/log-driver.js';
import { sized } from '../../../repo/size.js';
import { isShort, openLocal } from './local-log.js';
import {
  KEPT,
  NEW_ENTRIES,
  OLD_ENTRIES,
  outgrowSegment,
  replaceEntries,
  SEGMENT_BYTES,
} from './outgrown-segment.js';

for (const [kind, segmentBytes] of Object.entries(SEGMENT_BYTES)) {
  t.test(`a log opens after a truncation has left its ${kind} segment short`, async (t) => {
    const directory = t.testdir({ log: {} });
    outgrowSegment(directory, segmentBytes);
    replaceEntries(directory, segmentBytes);
    const shortness = listLog(directory).map((segment) => isShort(segment.directory));
    t.strictSame(shortness, kind === 'sealed' ? [true, false] : [true]);
    t.strictSame(checkDirectory(directory).faults, []);
    const { found, abandon } = openLocal(directory);
    abandon();
    t.strictSame(
      plain(unpackEntries(found.tail)),
      plain([...OLD_ENTRIES.slice(0, KEPT), ...NEW_ENTRIES]),
    );
  });
}

/** Appends, truncates, or repeats a commit as the log does. Returns the new last key. */
function change(environment: Environment, random: Prng, last: number): number {
  const bytesMax = [200, 2_000, 12_000][random.below(3)]!;
  const next = [last + random.below(60), last + 1, random.below(last + 1), last, 0][
    random.below(9) % 5
  ]!;
  environment.commit(() => {
    for (let key = last + 1; key <= next; key += 1)
      environment.put(key, new Uint8Array(1 + random.below(bytesMax)).fill(1));
    for (let key = next + 1; key <= last; key += 1) environment.delete(key);
    if (next !== last) return;
    environment.put(0, Uint8Array.of(0));
    environment.delete(0);
  });
  return next;
}

t.test('no commit leaves damage, and a file that passes can be read and written', async (t) => {
  const root = t.testdir({});
  const wrong: string[] = [];
  let short = 0;
  for (let seed = 0; seed < sized(20, 1_000); seed += 1) {
    const directory = path.join(root, `${seed}`);
    const random = new Prng(seed);
    const environment = Environment.create(directory, 0);
    let last = 0;
    for (let step = 0; step <= seed % 40; step += 1) {
      last = change(environment, random, last);
      short += Number(isShort(directory));
      const damage = findDamage(directory);
      if (damage !== null) wrong.push(`seed ${seed}, step ${step}: ${damage}`);
    }
    environment.close();
    cutAsFarAsPasses(directory);
    // A missing page that LMDB needs would end this process with SIGBUS.
    const cut = Environment.open(directory);
    const intact = cut.keys().filter((key) => cut.get(key)!.every((byte) => byte === 1));
    if (intact.length !== last) wrong.push(`seed ${seed}: ${intact.length} of ${last} records`);
    for (let step = 0; step < 3; step += 1) last = change(cut, random, last);
    cut.close();
    fs.rmSync(directory, { recursive: true });
  }
  t.strictSame(wrong, []);
  t.ok(short > 0, `${short} commits left a short file`);
});

function cutAsFarAsPasses(directory: string): void {
  const file = dataFile(directory);
  const bytes = fs.readFileSync(file);
  let size = bytes.length;
  while (findDamage(directory) === null) {
    size -= 4_096;
    fs.truncateSync(file, size);
  }
  fs.writeFileSync(file, bytes.subarray(0, size + 4_096));
}
