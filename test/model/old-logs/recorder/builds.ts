/** Loads the lock machines of earlier releases, and their replicas that run in this process. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import ts from 'typescript';
import type * as Lone from '../../../unit/replica/access/lone-leader.js';
import type * as Linked from '../../../unit/replica/sync/linked-shards.js';
import type * as Revived from '../../../unit/replica/sync/revived-grants.js';
import { buildOldCommit, fileAt } from '../../older-build.js';
import type { Build } from '../trace.js';

export type Release = Build & typeof Lone & typeof Linked & typeof Revived & { commit: string };

/** The release that reads each feature level. */
export const COMMITS: Record<number, string> = {
  1: '1effd87e83d24b1ca5871f5a6a362b2780c3d957',
  2: '37d15af9ef5a14175ce05637d5fdb9c2a647f92e',
  3: '37d15af9ef5a14175ce05637d5fdb9c2a647f92e',
  4: 'e650fc3edf55e3a906b9254cf484ca44867f4ac9',
  5: '3388afb9d8f14089e0efcb92de45286c97a0a7cf',
  6: 'cf2fba9a48f48ecbd3d642962ef1224f6dbe0d96',
  7: 'caccd11ca8f96d03789e87e453c131c9b50ac836',
  8: '012176bed906dc985cd54d6ad9ee856adfa866a4',
  9: '1c37c9bbe1ea2551f7180011f860c7a45f147bcb',
  10: '2f325566642897f7281c95feec2879be83d55d1b',
  11: '54b58bfb4969f143518bd21de6c0dd68c6ccdcd2',
  12: '587fc54be27316ccc91dfa028585ab3b811976f2',
};
export const VERSION_0_5 = '2d579cda8cdc292cb29fe11588bce9f8077026ca';

/** What the old test harnesses have as constants. */
export const harness = {
  level: null as number | null,
  client: 'c:1',
  /** The default takes longer to allocate than a log takes to replay. */
  settings: { endedLeasesMax: 256 },
};
Reflect.set(globalThis, 'harness', harness);

/** Each file with the first level whose release has it. */
const HARNESS_FILES = [
  [4, 'test/unit/replica/access/lone-leader'],
  [10, 'test/unit/replica/sync/linked-shards'],
  [12, 'test/unit/core/locks/sync/changes'],
  [12, 'test/unit/replica/sync/revived-grants'],
] as const;
const PRODUCT_FILES = [
  'src/core/locks/lock-machine',
  'src/core/locks/snapshot-restorer',
  'src/core/locks/snapshot/restorer',
  'src/replica/replay',
  'src/replica/snapshot/replay',
];

function addHarness(root: string, source: string, file: string): void {
  const text = source
    .replace(/(?<=[:<=] )FEATURE_LEVEL_MAX/g, '(harness.level ?? FEATURE_LEVEL_MAX)')
    .replace('...defaultSettings(),', '...defaultSettings(), ...harness.settings,')
    .replace("client: 'c:1'", 'client: harness.client')
    .replace('ROOT = newToken().token', "ROOT = 'the token of root'");
  const compilerOptions = { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ESNext };
  const output = path.join(root, `${file}.js`);
  mkdirSync(path.dirname(output), { recursive: true });
  writeFileSync(output, ts.transpileModule(text, { compilerOptions }).outputText);
}

/** The first releases have no harness, so that of level 4 runs their replicas. */
async function borrowHarness(root: string, commit: string): Promise<object> {
  const [lender, [, file]] = [COMMITS[4]!, HARNESS_FILES[0]];
  const source = fileAt(lender, `${file}.ts`)
    .replaceAll(/[./]+(?=\/src\/replica\/(replica|connection)\.js)/g, pathToFileURL(root).href)
    .replace('this.replica.featureLevel <', '(this.replica.featureLevel ?? 1) <');
  const lenderRoot = buildOldCommit('whole', lender);
  addHarness(lenderRoot, source, `${file}-${commit}`);
  return import(pathToFileURL(path.join(lenderRoot, `${file}-${commit}.js`)).href);
}

export async function load(level: number, commit = COMMITS[level]!): Promise<Release> {
  const root = buildOldCommit('whole', commit);
  const files = HARNESS_FILES.filter(([first]) => level >= first).map(([, file]) => file);
  for (const file of files) addHarness(root, fileAt(commit, `${file}.ts`), file);
  const release = { commit };
  for (const file of [...PRODUCT_FILES, ...files]) {
    const output = path.join(root, `${file}.js`);
    if (existsSync(output)) Object.assign(release, await import(pathToFileURL(output).href));
  }
  if (level < 4) Object.assign(release, await borrowHarness(root, commit));
  return release as Release;
}
