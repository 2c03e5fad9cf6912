/** Loaded into a node. SIGUSR2 makes its I/O threads throw. */
import { BroadcastChannel, isMainThread, workerData } from 'node:worker_threads';

const channel = new BroadcastChannel('thread-fault');
if (isMainThread) process.on('SIGUSR2', () => channel.postMessage(null));
channel.onmessage = () => {
  if (workerData?.backlogs !== undefined) throw new Error('planted fault');
};
channel.unref();
