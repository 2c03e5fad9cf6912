/** The key of `--redact-names`. It is kept in the data directory, so hashes survive a restart. */
import fs from 'node:fs';
import path from 'node:path';
import { readMasterKey } from '../../storage/encryption/key-source.js';
import { generateKeyFile } from '../../storage/encryption/master-key.js';
import { syncDirectory } from '../../storage/sync-directory.js';

/** The key gets its name last, because a node does not start with a part of one. */
function createKey(file: string): Uint8Array {
  const draft = `${file}.new`;
  fs.rmSync(draft, { force: true });
  const { secret } = generateKeyFile(draft);
  fs.renameSync(draft, file);
  syncDirectory(path.dirname(file));
  return secret;
}

/** Creates the key if there is none. Rejects with LogError KEY_UNUSABLE. */
export async function openRedactionKey(dataDirectory: string): Promise<Uint8Array> {
  const file = path.join(dataDirectory, 'redaction.key');
  // Version 0.2.0 wrote the key in place, so a crash could leave an empty file.
  if (fs.statSync(file, { throwIfNoEntry: false })?.size === 0) fs.rmSync(file);
  if (!fs.existsSync(file)) return createKey(file);
  return (await readMasterKey({ kind: 'file', value: file, origin: '--redact-names' })).secret;
}
