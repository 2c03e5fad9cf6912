/** Preloaded into a node. The first SIGUSR2 starts counting, and the second prints the count. */
import { isMainThread } from 'node:worker_threads';
import { countOldBytes } from './old-generation.js';

if (isMainThread) {
  process.once('SIGUSR2', () => {
    const stop = countOldBytes();
    process.on('SIGUSR2', () => console.log(`old generation: ${stop()} bytes`));
    console.log('old generation: counting');
  });
}
