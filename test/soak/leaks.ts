/**
 * Planted leaks, which show that the soak can fail. A process that preloads this file leaks the
 * resource that its environment names, a little in every second.
 */
import { appendFileSync, openSync } from 'node:fs';
import path from 'node:path';
import { isMainThread } from 'node:worker_threads';

const VARIABLE = 'HOLDFAST_TEST_LEAK';
const BYTES_PER_SECOND = 512 << 10;
const kept: unknown[] = [];

const LEAKS = {
  memory: () => kept.push(Buffer.alloc(BYTES_PER_SECOND, 1)),
  descriptors: () => openSync('/dev/null', 'r'),
  disk: () => {
    const directory = process.argv[process.argv.indexOf('--data') + 1] ?? '';
    appendFileSync(path.join(directory, 'leak'), Buffer.alloc(BYTES_PER_SECOND, 1));
  },
};
export type Leak = keyof typeof LEAKS;

export function leakEnvironment(leak: Leak | undefined): Record<string, string> {
  return leak === undefined
    ? {}
    : { NODE_OPTIONS: `--import=${import.meta.url}`, [VARIABLE]: leak };
}

const planted = process.env[VARIABLE] as Leak | undefined;
/** The node must have created its data directory first. */
const START_MS = 20_000;
if (planted !== undefined && isMainThread) {
  setTimeout(() => setInterval(LEAKS[planted], 1_000).unref(), START_MS).unref();
}
