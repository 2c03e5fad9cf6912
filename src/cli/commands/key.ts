/** `holdfast key`: creates and identifies master keys for encryption at rest. */

import type { CommandInput, CommandSpec } from '../../ops/terminal/command.js';
import { CliError, ExitCode } from '../../ops/terminal/exit-codes.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { generateKeyFile } from '../../storage/encryption/master-key.js';
import { KEY_FLAGS, readKeyFlags } from '../encryption-flags.js';

async function generate(input: CommandInput): Promise<number> {
  const [file = ''] = input.args;
  try {
    const { fingerprint } = generateKeyFile(file);
    input.output.result({ file, key_fingerprint: fingerprint }, [
      `${file} has a new key of fingerprint ${fingerprint}`,
      'Keep a copy apart from the data: without the key, data and backups cannot be read.',
    ]);
    return ExitCode.Ok;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    throw new CliError('KEY_EXISTS', `${file} exists and is never overwritten. Name another file.`);
  }
}

async function fingerprint(input: CommandInput): Promise<number> {
  const keys = await readKeyFlags(input);
  if (keys === null) {
    throw new OptionError('--encryption-key-file', 'is required, or --encryption-key-command');
  }
  input.output.result({ key_fingerprint: keys.current.fingerprint }, [keys.current.fingerprint]);
  return ExitCode.Ok;
}

export const keyCommands: readonly CommandSpec[] = [
  {
    path: ['key', 'generate'],
    scope: 'local',
    summary: 'write a new master key to a file',
    details:
      'The key is 32 random bytes in hexadecimal. Only the owner can read the file, and an ' +
      'existing file is never overwritten. See docs/operations/security.md.',
    arguments: [{ name: 'FILE', summary: 'the file to create', isRequired: true }],
    options: [],
    examples: [{ args: 'key generate master.key', description: 'a key for --encryption-key-file' }],
    run: generate,
  },
  {
    path: ['key', 'fingerprint'],
    scope: 'local',
    summary: 'check a master key and print its fingerprint',
    details: 'Logs, metrics, backups and error messages name a key by this fingerprint.',
    arguments: [],
    options: KEY_FLAGS,
    examples: [
      { args: 'key fingerprint --encryption-key-file master.key', description: 'a key in a file' },
    ],
    run: fingerprint,
  },
];
