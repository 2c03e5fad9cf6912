/** Runs the example in the given file, with the protocol of example-holder.ts. */
import { createInterface } from 'node:readline';
import { isStaleToken } from 'holdfast/guards';

function describe(error) {
  return isStaleToken(error) ? `stale ${error.seen}` : `failed: ${error.code} ${error}`;
}

const { debit } = await import(process.argv[2]);
createInterface({ input: process.stdin }).on('line', async (id) => {
  const result = await debit(Number(id)).then(() => 'ok', describe);
  process.stdout.write(`result ${id} ${result}\n`);
});
process.stdout.write('holder ready\n');
