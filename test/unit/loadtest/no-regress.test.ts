/**
 * Budgets for the bytes that an operation takes. `npm run native-bench -- ratio` bounds its CPU.
 *
 * A change that makes an operation cheaper lowers the bounds; a change that raises one says why.
 */
import t from 'tap';
import { runProbe } from '../run-probe.js';

/** Heap that an operation leaves to the collector, the entry's own bytes not counted. */
const HEAP_BYTES_MAX = 160;
/** Bytes an operation with names of ten bytes, half acquires and half releases. */
const REQUEST_BYTES_MAX = 40;
const ENTRY_BYTES_MAX = 46;
const REPLY_BYTES_MAX = 29;

t.test('an operation stays within its byte budgets', async (t) => {
  const found = runProbe('test/unit/loadtest/no-regress-probe.ts');
  const { heapBytes, requestBytes, entryBytes, replyBytes } = found;
  t.ok(heapBytes! < HEAP_BYTES_MAX, `heap: ${heapBytes} bytes`);
  t.ok(requestBytes! < REQUEST_BYTES_MAX, `request: ${requestBytes} bytes`);
  t.ok(entryBytes! < ENTRY_BYTES_MAX, `log: ${entryBytes} bytes`);
  t.ok(replyBytes! < REPLY_BYTES_MAX, `reply: ${replyBytes} bytes`);
});
