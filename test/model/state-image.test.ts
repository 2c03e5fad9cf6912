/** An image of a machine with all primitives writes the rows that the machine writes. */
import t from 'tap';
import { ImageMemory, openImage } from '../../src/workers/state-image.js';
import { sized } from '../repo/size.js';
import { checkLogs, runsOr } from './check-logs.js';
import { Comparison } from './comparison.js';
import { Coverage } from './coverage.js';

const ENTRIES_MAX = 60;
const CHUNK_BYTES = 500;

t.setTimeout(0);

t.test('images also match with delays, blocked sets and a past grace period', async (t) => {
  const memory = new ImageMemory();
  let images = 0;
  checkLogs(t, runsOr(sized(30, 200)), ENTRIES_MAX, 'primitives', (log) => {
    const comparison = new Comparison(log);
    const { production } = comparison;
    if (log.entries.length % 3 === 0) comparison.restore(500);
    for (const [at, entry] of log.entries.entries()) {
      comparison.applyEntry(entry, new Coverage());
      const image = at % 4 === 0 ? memory.tryTake(production.machine) : null;
      if (image === null) continue;
      const chunks: Uint8Array[] = [];
      openImage(structuredClone(image)).writeSnapshot(CHUNK_BYTES, (chunk) =>
        chunks.push(chunk.slice()),
      );
      const wanted = Buffer.concat(production.snapshot(CHUNK_BYTES));
      if (!Buffer.concat(chunks).equals(wanted)) throw new Error('the image has other rows');
      images += 1;
    }
  });
  t.ok(images > 0, `${images} images`);
});
