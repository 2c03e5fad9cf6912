import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { COMMANDS } from '../../src/cli/commands/table.js';
import {
  CLI_CODES,
  EXIT_MEANINGS,
  ExitCode,
  exitCodeOf,
} from '../../src/ops/terminal/exit-codes.js';
import { ERROR_ROWS } from '../../src/schema/errors.js';
import { LogErrorCode } from '../../src/storage/log/log-error.js';
import { projectFile } from '../repo/paths.js';

t.test('every command has an example, and no option twice', async (t) => {
  for (const { path, examples, options } of COMMANDS) {
    t.ok(examples.length > 0, path.join(' '));
    for (const { args } of examples) t.ok(args.startsWith(path.join(' ')), args);
    const names = options.map((option) => option.name);
    t.equal(new Set(names).size, names.length, path.join(' '));
  }
});

t.test('exit statuses differ and keep clear of the shell’s own', async (t) => {
  const statuses = Object.values(ExitCode);
  t.equal(new Set(statuses).size, statuses.length);
  t.same(Object.keys(EXIT_MEANINGS).map(Number).sort(), [...statuses].map(Number).sort());
  for (const status of statuses) t.ok(status <= 1 || (status >= 64 && status < 128), `${status}`);
});

/** The text of every source file that can raise a CLI error. */
function sources(): string[] {
  const files = ['src/cli', 'src/ops', 'src/server'].flatMap((directory) =>
    readdirSync(projectFile(directory), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.ts'))
      .map((name) => path.join(directory, name)),
  );
  return files.map((file) => readFileSync(projectFile(file), 'utf8'));
}

t.test('every CLI error code is both listed and used', async (t) => {
  const pattern =
    /(?:new (?:CliError|RestoreRefused)\(|\.failure\(|run\.fail\(|exitCodeOf\()\s*'([A-Z_]+)'/g;
  const used = new Set<string>(['USAGE']);
  // The storage layer raises these for every command that takes a key.
  for (const code of Object.values(LogErrorCode)) if (code.startsWith('KEY')) used.add(code);
  for (const text of sources()) {
    for (const [, code = ''] of text.matchAll(pattern)) used.add(code);
  }
  const ofErrors = new Set(ERROR_ROWS.map((row) => row.code));
  for (const code of used) t.ok(Object.hasOwn(CLI_CODES, code) || ofErrors.has(code), code);
  for (const [code, { status }] of Object.entries(CLI_CODES)) {
    t.ok(used.has(code), `${code} is used`);
    t.notOk(ofErrors.has(code), `${code} is no code of the cluster`);
    t.equal(exitCodeOf(code), status);
  }
});
