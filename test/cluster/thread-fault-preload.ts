/** Loaded into a node. SIGUSR2 makes its I/O threads throw, or with THREAD_FAULT=hang hang. */
import { BroadcastChannel, isMainThread, workerData } from 'node:worker_threads';

const channel = new BroadcastChannel('thread-fault');
if (isMainThread) process.on('SIGUSR2', () => channel.postMessage(null));
channel.onmessage = () => {
  if (workerData?.backlogs === undefined) return;
  const never = new Int32Array(new SharedArrayBuffer(4));
  if (process.env['THREAD_FAULT'] === 'hang') Atomics.wait(never, 0, 0);
  throw new Error('planted fault');
};
channel.unref();
