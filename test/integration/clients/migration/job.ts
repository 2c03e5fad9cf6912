/** What the two programs in TypeScript share. `jobs.ts` describes the arguments and the lines. */
import { createInterface } from 'node:readline';

export const [endpoint = '', name = '', mode = ''] = process.argv.slice(2);
export const keys = [name];
export const ttlMs = Number(process.argv[5]) * 1_000;

/** Redlock's usual work, which the port leaves as it is. */
export async function work(signal: { aborted: boolean; error?: Error }): Promise<void> {
  console.log('holding');
  for await (const line of createInterface({ input: process.stdin })) {
    if (line !== 'step') return;
    if (signal.aborted) {
      console.log('stopped');
      throw signal.error;
    }
    console.log('wrote');
  }
}

export function sayEnd(block: Promise<unknown>): Promise<void> {
  return block.then(
    () => console.log('released'),
    (error) => console.log(error instanceof Error ? 'failed' : `threw ${error}`),
  );
}
