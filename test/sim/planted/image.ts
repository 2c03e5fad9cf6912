/**
 * Builds a patched copy of the product and simulator in dist-test/images. Each patch must match its
 * source exactly once.
 */
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import ts from 'typescript';
import { projectFile } from '../../repo/paths.js';

/** One change to one source file. */
export interface Patch {
  /** Below src. */
  readonly file: string;
  /** A piece of it that stands there exactly once. */
  readonly find: string;
  readonly replace: string;
}

const COPIED = ['src', 'test/sim', 'test/model', 'test/unit/replica/access/lone-leader.js'];
/** The directories below src that run in the programs of the client simulation. */
const LIBRARY = ['client', 'guards'];

/**
 * Bounds so small that windows close, appends split, entries leave memory and tables grow, which
 * takes hours and gigabytes otherwise.
 */
export const TIGHT_LIMITS: readonly Patch[] = [
  limit('INFLIGHT_APPENDS_MAX', '64', '3', 'core/limits.ts'),
  limit('APPEND_ENTRIES_MAX', '256', '4'),
  limit('LOG_WINDOW_ENTRIES', '4_096', '24'),
  limit('BATCHES_IN_FLIGHT_MAX', '64', '12', 'replica/limits.ts'),
  limit('BATCH_OPERATIONS_MAX', '4_096', '6', 'replica/limits.ts'),
  limit('APPLY_OPERATIONS_MAX', '16_384', '8', 'replica/limits.ts'),
  limit('APPLY_EVENTS_MAX', '32', '2', 'replica/limits.ts'),
  limit('RUN_OPERATIONS_MAX', '64', '3', 'core/locks/runs/run.ts'),
  limit('READ_ROUNDS_MAX', '64', '2', 'replica/limits.ts'),
  limit('CAPACITY_INITIAL', '1_024', '4', 'core/locks/tables/table.ts'),
  limit('PAGE_BYTES', '1 << 18', '1 << 13', 'collections/byte-store.ts'),
  limit('SHORT_JOURNAL_CHANGES', '512', '8', 'core/locks/sync/records.ts'),
  limit('PAGE_REQUESTS_MAX', '128', '4', 'core/locks/sync/records.ts'),
];

function limit(name: string, value: string, tight: string, file = 'limits.ts'): Patch {
  const find = `export const ${name} = ${value};`;
  return { file, find, replace: `export const ${name} = ${tight};` };
}

function transpile(text: string): string {
  const { outputText } = ts.transpileModule(text, {
    compilerOptions: {
      target: ts.ScriptTarget.ES2022,
      module: ts.ModuleKind.ESNext,
      verbatimModuleSyntax: true,
      useDefineForClassFields: true,
    },
  });
  return outputText;
}

function patched(text: string, { file, find, replace }: Patch): string {
  const pieces = text.split(find);
  if (pieces.length !== 2) {
    throw new Error(`patch anew: src/${file} has ${pieces.length - 1} times ${find}`);
  }
  return pieces.join(replace);
}

/** The sources that `patches` change, by file, as they are then. Throws when one does not fit. */
export function changedSources(patches: readonly Patch[]): Map<string, string> {
  const texts = new Map<string, string>();
  for (const patch of patches) {
    const { file } = patch;
    const text = texts.get(file) ?? readFileSync(projectFile(`src/${file}`), 'utf8');
    texts.set(file, patched(text, patch));
  }
  return texts;
}

/** Builds the image `name` anew. Returns its directory. */
export function buildImage(name: string, patches: readonly Patch[]): string {
  const directory = projectFile(`dist-test/images/${name}`);
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  const options = { recursive: true, filter: (file: string) => !file.endsWith('.map') };
  for (const part of COPIED) {
    cpSync(projectFile(`dist-test/${part}`), path.join(directory, part), options);
  }
  writeChanged(directory, patches);
  return directory;
}

/**
 * Builds an image in which only the library is a copy. The rest links to the compiled product, so
 * that several clients can be loaded into one process beside one simulator. Returns its directory.
 */
export function buildClientImage(name: string, patches: readonly Patch[]): string {
  const directory = projectFile(`dist-test/images/${name}`);
  const compiled = projectFile('dist-test/src');
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(path.join(directory, 'src'), { recursive: true });
  for (const part of readdirSync(compiled)) {
    const [from, to] = [path.join(compiled, part), path.join(directory, 'src', part)];
    if (LIBRARY.includes(part)) cpSync(from, to, { recursive: true });
    else symlinkSync(from, to);
  }
  const outside = patches.find(({ file }) => !LIBRARY.includes(file.split('/')[0] ?? ''));
  if (outside !== undefined) throw new Error(`src/${outside.file} is not part of the library`);
  writeChanged(directory, patches);
  return directory;
}

function writeChanged(directory: string, patches: readonly Patch[]): void {
  for (const [file, text] of changedSources(patches)) {
    writeFileSync(path.join(directory, 'src', file.replace(/\.ts$/, '.js')), transpile(text));
  }
}

/** Adds `patches` to an image that was built with `base`, until `use` has settled. */
export async function withPatches<T>(
  image: string,
  base: readonly Patch[],
  patches: readonly Patch[],
  use: () => Promise<T>,
): Promise<T> {
  const files = new Set(patches.map(({ file }) => file));
  const outputs = [...files].map((file) => path.join(image, 'src', file.replace(/\.ts$/, '.js')));
  const originals = outputs.map((output) => ({ output, bytes: readFileSync(output) }));
  try {
    writeChanged(image, [...base.filter(({ file }) => files.has(file)), ...patches]);
    return await use();
  } finally {
    for (const { output, bytes } of originals) writeFileSync(output, bytes);
  }
}

/** What `use` makes of an image with TIGHT_LIMITS, which is gone afterwards. */
export async function withTightImage<T>(use: (image: string) => Promise<T>): Promise<T> {
  const image = buildImage(`tight-${process.pid}`, TIGHT_LIMITS);
  try {
    return await use(image);
  } finally {
    rmSync(image, { recursive: true, force: true });
  }
}
