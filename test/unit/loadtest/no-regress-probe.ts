/** Prints, as JSON, the bytes that an operation takes on the heap, on the wire and in the log. */
import { bytesOf } from '../../../native-bench/apply.js';
import { ApplyLoop } from '../../../native-bench/apply-loop.js';

const VIRTUAL_CLIENTS = 2_048;
const NAMES = 20_000;
const OPERATIONS = 512;
const WARM_UP_ENTRIES = 528;

const loop = new ApplyLoop(VIRTUAL_CLIENTS, NAMES, OPERATIONS);
for (let i = 0; i < WARM_UP_ENTRIES; i += 1) loop.step();
const found = { heapBytes: bytesOf(loop), requestBytes: 0, entryBytes: 0, replyBytes: 0 };
// Each virtual client acquires once and releases once.
const CYCLE_OPERATIONS = 2 * VIRTUAL_CLIENTS;
for (let done = 0; done < CYCLE_OPERATIONS; done += OPERATIONS) {
  loop.step();
  found.requestBytes += loop.requestBytes / CYCLE_OPERATIONS;
  found.entryBytes += loop.entryBytes / CYCLE_OPERATIONS;
  found.replyBytes += loop.replyBytes / CYCLE_OPERATIONS;
}
console.log(JSON.stringify(found));
