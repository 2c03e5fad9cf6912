/** The key of `--redact-names`. It is kept in the data directory, so hashes survive a restart. */
import fs from 'node:fs';
import path from 'node:path';
import { readMasterKey } from '../../storage/encryption/key-source.js';
import { generateKeyFile } from '../../storage/encryption/master-key.js';

/** Creates the key if there is none. Rejects with LogError KEY_UNUSABLE. */
export async function openRedactionKey(dataDirectory: string): Promise<Uint8Array> {
  const file = path.join(dataDirectory, 'redaction.key');
  // A crash during its creation leaves an empty file.
  if (fs.statSync(file, { throwIfNoEntry: false })?.size === 0) fs.rmSync(file);
  if (!fs.existsSync(file)) return generateKeyFile(file).secret;
  return (await readMasterKey({ kind: 'file', value: file, origin: '--redact-names' })).secret;
}
