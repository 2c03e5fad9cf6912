/** The standard output of a command. */
import { fstatSync, writeFileSync } from 'node:fs';
import type { TextSink } from '../ops/terminal/output.js';
import { requestStop } from '../ops/terminal/shutdown.js';

/** A reader may fall this far behind before a stream waits for it. */
const UNREAD_BYTES_MAX = 4 << 20;

/** process.stdout is created at the first write, so `lock` leaves the job's output untouched. */
export function standardOutputOf(onFailure: (error: Error) => void): TextSink {
  let outputState: 'unused' | 'open' | 'failed' = 'unused';
  let isFile = false;

  // A reader such as `head` may exit early, which is not a failure. A full disk is a failure.
  const onOutputError = (error: NodeJS.ErrnoException): void => {
    if (outputState === 'failed') return;
    outputState = 'failed';
    if (error.code !== 'EPIPE' && error.code !== 'ECONNRESET') onFailure(error);
    requestStop();
  };

  return {
    write(text: string): void {
      if (outputState === 'unused') {
        outputState = 'open';
        isFile = fstatSync(1).isFile();
        process.stdout.on('error', onOutputError);
      }
      if (outputState !== 'open') return;
      try {
        // Node's stream ignores a short write to a file, which is how a full disk first shows.
        if (isFile) writeFileSync(1, text);
        else process.stdout.write(text);
      } catch (error) {
        onOutputError(error as NodeJS.ErrnoException);
      }
    },
    get isPipe(): boolean {
      const stats = fstatSync(1);
      return stats.isFIFO() || stats.isSocket();
    },
    async whenWritable(): Promise<boolean> {
      if (outputState === 'open' && process.stdout.writableLength > UNREAD_BYTES_MAX) {
        await new Promise((resolve) => process.stdout.write('', resolve));
      }
      return outputState !== 'failed';
    },
  };
}
