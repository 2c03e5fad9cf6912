/**
 * A process that writes to a log until it is killed, for the tests of crashes and of bad disks.
 *
 * Arguments: directory, bytes of an entry, append requests in flight, [segment bytes, [silence
 * ms]]. Prints `open <last index>` and then `durable <last index>` for each notice. It uses the
 * write-ahead tail unless LOG_WRITER_TAIL is `off`, and falls silent at the index LOG_WRITER_LAST.
 */
import { writeSync } from 'node:fs';
import { openLog } from '../../../../src/storage/log/log.js';
import { LogError } from '../../../../src/storage/log/log-error.js';
import { makeEntry } from '../../../conformance/log-driver.js';

const [directory, entryBytes, inFlight, segmentBytes, silenceMs] = process.argv.slice(2);
const LAST = Number(process.env['LOG_WRITER_LAST']);

/** Returns when the line has left. The pipe does not block, and is full after some 280 lines. */
function say(line: string): void {
  for (;;) {
    try {
      writeSync(1, `${line}\n`);
      return;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
    }
  }
}

async function main(): Promise<void> {
  const { log, state } = await openLog({
    directory: directory!,
    nodeId: 1,
    onFatal: (reason) => say(`fatal ${reason}`),
    onNote: (text) => say(`note ${text}`),
    segmentBytesMax: Number(segmentBytes ?? 64 << 20),
    silenceMsMax: Number(silenceMs ?? 20_000),
  });
  if (process.env['LOG_WRITER_TAIL'] !== 'off') await log.useTail();
  let last = state.lastIndex;
  let appendId = last;
  const give = () => {
    last += 1;
    appendId += 1;
    const entries = [makeEntry(last, 1, Number(entryBytes))];
    // A killed predecessor may have stored a term whose entry was lost, and terms never fall.
    const isNewTerm = last % 10 === 0 && last > state.hardState.term;
    const hardState = isNewTerm ? { term: last, votedFor: 1 } : null;
    log.append({ appendId, resetTo: 0, truncateFrom: 0, entries, hardState, commitIndex: 0 });
  };
  say(`open ${last}`);
  log.setEvents({
    onRead: () => undefined,
    onDurable: (id) => {
      // The process may be killed at any instant after this line has left it.
      say(`durable ${id}`);
      while (appendId - id < Number(inFlight) && last !== LAST) give();
    },
  });
  for (let sent = 0; sent < Number(inFlight); sent++) give();
}

main().catch((error: unknown) => {
  say(error instanceof LogError ? `refused ${error.code} ${error.message}` : String(error));
  process.exit(3);
});
