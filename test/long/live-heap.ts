/**
 * Loaded into a node before its program: at SIGUSR2 it collects its heap and prints what lives.
 * What the metrics say of the heap has garbage in it, up to twice as much again. Used by: churn.ts.
 */
import { writeSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

process.on('SIGUSR2', () => {
  setFlagsFromString('--expose-gc');
  runInNewContext('gc()');
  writeSync(1, `live heap ${process.memoryUsage().heapUsed}\n`);
});
