/** Prepares the adapter of each client in this repository. */
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import ts from 'typescript';
import type { TestClock } from '../../cluster/harness/test-clock.js';
import { toolPath } from '../../integration/cluster/programs.js';
import { buildOldCommit, fileAt } from '../../model/older-build.js';
import { compiledFile, projectFile, projectRoot } from '../../repo/paths.js';
import { JAVA_SKIPS, javaCommand } from './java.js';

export const LANGUAGES = ['typescript', 'python', 'go', 'java'] as const;
export type Language = (typeof LANGUAGES)[number];
/** `go` is built with the Go on PATH, which in CI is the oldest that the client supports. */
export const CLIENTS = [
  ...LANGUAGES,
  'python-gevent',
  'python-eventlet',
  'python-newest',
  'go-newest',
  'go-race',
  'go-sequences',
  'java-newest',
] as const;
export type ClientName = (typeof CLIENTS)[number];

const run = promisify(execFile);
const filter = (file: string) => !/^(\.|__pycache__|target$)/.test(path.basename(file));

/** A file of a client, a text that occurs in it exactly once, and its replacement. */
export type Patch = readonly [file: string, text: string, replacement: string];

interface BuildOptions {
  readonly patches?: readonly Patch[];
  /** Includes the operation `guarded`, which needs Debian's PostgreSQL drivers. */
  readonly hasPostgres?: boolean;
  /** The client is to follow this clock. By default it keeps its own. */
  readonly clock?: TestClock;
  /** Takes the client and its adapter from this commit. They follow no clock. */
  readonly commit?: string;
}

/** Makes the Go client add the skipped time, with a function of adapters/go-clock. */
export const GO_SKIPS: Patch = [
  'clock_linux.go',
  'instant(ts.Nano())',
  'instant(ts.Nano()) + skipped()',
];

/** Copies the source of a client, and patches the copy. Throws if a patch does not apply. */
export function copyClient(language: Language, to: string, patches: readonly Patch[]): void {
  cpSync(projectFile(`src/clients/${language}`), to, { recursive: true, filter });
  for (const [file, text, replacement] of patches) {
    const parts = readFileSync(path.join(to, file), 'utf8').split(text);
    if (parts.length !== 2) {
      throw new Error(`${file} has this text ${parts.length - 1} times instead of once: ${text}`);
    }
    writeFileSync(path.join(to, file), parts.join(replacement));
  }
}

/** Copies a directory of the repository, or of `commit`. */
export async function copyDirectory(from: string, to: string, commit?: string): Promise<void> {
  if (commit === undefined) return cpSync(projectFile(from), to, { recursive: true, filter });
  const archive = `${to}.tar`;
  mkdirSync(to, { recursive: true });
  await run('git', ['archive', `--output=${archive}`, `${commit}:${from}`], { cwd: projectRoot });
  await run('tar', ['-x', '-f', archive, '-C', to]);
}

/** Puts the TypeScript adapter of `commit` beside the build of that commit, which it imports. */
function typescriptAdapterOf(commit: string, directory: string): string {
  const adapter = 'test/clients/adapters/typescript';
  const program = path.join(directory, `${adapter}.mjs`);
  mkdirSync(path.dirname(program), { recursive: true });
  symlinkSync(path.join(buildOldCommit('whole', commit), 'src'), path.join(directory, 'src'));
  const compilerOptions = { module: ts.ModuleKind.ESNext, target: ts.ScriptTarget.ES2022 };
  const { outputText } = ts.transpileModule(fileAt(commit, `${adapter}.ts`), { compilerOptions });
  writeFileSync(program, outputText);
  return program;
}

/** Every scenario starts Python anew, so this avoids a version manager's shim and a compilation. */
async function pythonCommand(name: ClientName, directory: string, options: BuildOptions) {
  const isNewest = name === 'python-newest';
  const green = isNewest ? [] : name.split('-').slice(1);
  const needsPackages = green.length > 0 || options.hasPostgres === true;
  const interpreter = isNewest ? toolPath('python3.14') : 'python3';
  const found = await run(interpreter, ['-c', 'import sys; print(sys.executable)']);
  const python = needsPackages ? '/usr/bin/python3' : found.stdout.trim();
  await run(python, ['-m', 'compileall', '-q', '-x', '/tests/', directory]);
  const program = path.join(directory, 'src/adapters/python_main.py');
  const words = [...(needsPackages ? [] : ['-S']), program];
  return ['env', `PYTHONPATH=${directory}/src/holdfast`, python, ...words, ...green];
}

async function goCommand(name: ClientName, directory: string, { hasPostgres }: BuildOptions) {
  const cwd = path.join(directory, 'src/adapters/go');
  // GOPATH mode finds Debian's lib/pq, and never uses the network.
  const paths = { GO111MODULE: 'off', GOPATH: `${directory}:/usr/share/gocode` };
  const tags = hasPostgres ? ['-tags=postgres'] : [];
  const go = name === 'go-newest' ? toolPath('go') : 'go';
  const hasSequences = name === 'go-sequences';
  const isRace = name === 'go-race' || hasSequences;
  const env = { ...process.env, ...paths, ...(isRace && { CGO_ENABLED: '1', CC: 'gcc' }) };
  await run(go, ['build', ...tags, `-race=${isRace}`, '-o', 'adapter'], { cwd, env });
  // The first data race ends the adapter, which fails its scenario.
  const variables = ['env', 'GORACE=halt_on_error=1', `ADAPTER_SEQUENCES=${hasSequences}`];
  return [...(isRace ? variables : []), path.join(cwd, 'adapter')];
}

/** Returns the command of an adapter. `directory` is an empty scratch directory. */
export async function buildAdapter(
  name: ClientName,
  directory: string,
  options: BuildOptions = {},
): Promise<string[]> {
  const { patches = [], clock, commit } = options;
  if (name === 'typescript') {
    const program =
      commit === undefined
        ? compiledFile('test/clients/adapters/typescript.ts')
        : typescriptAdapterOf(commit, directory);
    return [process.execPath, ...(clock?.nodeFlags ?? []), program];
  }
  const client = path.join(directory, 'src/holdfast');
  if (name.startsWith('java')) {
    if (commit !== undefined) await copyDirectory('src/clients/java', client, commit);
    else copyClient('java', client, clock?.isSkipping ? [...patches, JAVA_SKIPS] : patches);
    return javaCommand(client, name === 'java-newest', options.hasPostgres === true);
  }
  const language = name.startsWith('go') ? 'go' : 'python';
  const isGoSkipping = language === 'go' && clock?.isSkipping === true;
  if (commit !== undefined) await copyDirectory(`src/clients/${language}`, client, commit);
  else copyClient(language, client, isGoSkipping ? [...patches, GO_SKIPS] : patches);
  if (isGoSkipping) await copyDirectory('test/clients/adapters/go-clock', client);
  await copyDirectory('test/clients/adapters', path.join(directory, 'src/adapters'), commit);
  return (language === 'go' ? goCommand : pythonCommand)(name, directory, options);
}
