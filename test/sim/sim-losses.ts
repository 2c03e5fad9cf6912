/** A node's record of lost entries, as a file of its simulated disk, so a revert undoes it. */
import type { LossPort } from '../../src/replica/ports.js';
import { type SimDirectory, SimFile } from './devices/files.js';
import type { Media } from './devices/media.js';

export function simLosses({ files }: Media, directory: string): LossPort {
  const path = `${directory}/lost-entries.json`;
  const found = files.find(path);
  return {
    stored: found instanceof SimFile ? JSON.parse(Buffer.from(found.bytes).toString()) : undefined,
    store: (loss) => {
      const file = files.truncate(path);
      file.bytes = new TextEncoder().encode(JSON.stringify(loss));
      file.sync();
      (files.find(directory) as SimDirectory).sync();
    },
  };
}
