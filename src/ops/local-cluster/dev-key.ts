/** The master key of `holdfast dev --encrypt`, which lies beside the nodes' data directories. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { KEYS_FILE } from '../../storage/encryption/keys-file.js';
import { generateKeyFile } from '../../storage/encryption/master-key.js';
import type { LocalNode } from './layout.js';

/**
 * The key flags for the nodes. A cluster that has a key file uses it without --encrypt too. One
 * that is encrypted with some other key gets no new one.
 */
export function devKeyFlags(
  directory: string,
  nodes: readonly LocalNode[],
  isWanted: boolean,
): string[] {
  const file = path.join(directory, 'master.key');
  if (!existsSync(file)) {
    const isEncrypted = nodes.some(({ dataDirectory }) =>
      existsSync(path.join(dataDirectory, KEYS_FILE)),
    );
    if (!isWanted || isEncrypted) return [];
    generateKeyFile(file);
  }
  return [`--encryption-key-file=${file}`];
}
