/** Prepares the adapter of each client in this repository. */
import { execFile } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import type { TestClock } from '../../cluster/harness/test-clock.js';
import { compiledFile, projectFile } from '../../repo/paths.js';

export const LANGUAGES = ['typescript', 'python', 'go'] as const;
export type Language = (typeof LANGUAGES)[number];

/** A file of a client, a text that occurs in it exactly once, and its replacement. */
export type Patch = readonly [file: string, text: string, replacement: string];

interface BuildOptions {
  readonly patches?: readonly Patch[];
  /** Includes the operation `guarded`, which needs Debian's PostgreSQL drivers. */
  readonly hasPostgres?: boolean;
  /** The client is to follow this clock. By default it keeps its own. */
  readonly clock?: TestClock;
}

/** Makes the Go client add the skipped time, with a function of adapters/go-clock. */
const GO_SKIPS: Patch = ['clock_linux.go', 'instant(ts.Nano())', 'instant(ts.Nano()) + skipped()'];

/** Copies the source of a client, and patches the copy. Throws if a patch does not apply. */
export function copyClient(language: Language, to: string, patches: readonly Patch[]): void {
  const filter = (file: string) => !/^(\.|__pycache__)/.test(path.basename(file));
  cpSync(projectFile(`src/clients/${language}`), to, { recursive: true, filter });
  for (const [file, text, replacement] of patches) {
    const parts = readFileSync(path.join(to, file), 'utf8').split(text);
    if (parts.length !== 2) {
      throw new Error(`${file} has this text ${parts.length - 1} times instead of once: ${text}`);
    }
    writeFileSync(path.join(to, file), parts.join(replacement));
  }
}

/** Returns the command of an adapter. `directory` is an empty scratch directory. */
export async function buildAdapter(
  language: Language,
  directory: string,
  { patches = [], hasPostgres = false, clock }: BuildOptions = {},
): Promise<string[]> {
  if (language === 'typescript') {
    return [
      process.execPath,
      ...(clock?.nodeFlags ?? []),
      compiledFile('test/clients/adapters/typescript.ts'),
    ];
  }
  const client = path.join(directory, 'src/holdfast');
  const isGoSkipping = language === 'go' && clock?.isSkipping === true;
  copyClient(language, client, isGoSkipping ? [...patches, GO_SKIPS] : patches);
  if (isGoSkipping)
    cpSync(projectFile('test/clients/adapters/go-clock'), client, { recursive: true });
  if (language === 'python') {
    const python = hasPostgres ? '/usr/bin/python3' : 'python3';
    return ['env', `PYTHONPATH=${client}`, python, projectFile('test/clients/adapters/python.py')];
  }
  const cwd = path.join(directory, 'src/adapter');
  cpSync(projectFile('test/clients/adapters/go'), cwd, { recursive: true });
  // GOPATH mode finds Debian's lib/pq, and never uses the network.
  const env = { ...process.env, GO111MODULE: 'off', GOPATH: `${directory}:/usr/share/gocode` };
  const tags = hasPostgres ? ['-tags=postgres'] : [];
  await promisify(execFile)('go', ['build', ...tags, '-o', 'adapter'], { cwd, env });
  return [path.join(cwd, 'adapter')];
}
