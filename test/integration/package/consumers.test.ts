/** Both packages, installed outside the checkout, from ESM, CommonJS, TypeScript and jest. */
import { existsSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { Cluster } from '../../cluster/harness/cluster.js';
import { diskBytesOf } from '../../cluster/harness/dev-run.js';
import { projectFile, projectRoot } from '../../repo/paths.js';
import { projectWith, run, scratchDirectory, TAKE_LOCK } from './project.js';

const JEST = 'jest@29.7.0';
const NODE = process.execPath;
const TSC = [
  NODE,
  projectFile('node_modules/typescript/bin/tsc'),
  '--strict',
  '--skipDefaultLibCheck',
  '--target',
  'es2022',
];
/** Node before 20.19 and 22.12 cannot require() an ES module. */
const AS_OLDER_NODE = process.allowedNodeEnvironmentFlags.has('--no-experimental-require-module')
  ? ['--no-experimental-require-module']
  : [];

const tarballs = scratchDirectory(t);

async function pack(command: readonly string[]): Promise<string> {
  const out = await run(projectRoot, [...command, '--json', '--pack-destination', tarballs]);
  return path.join(tarballs, JSON.parse(out)[0].filename);
}

const [cluster, jestProject] = await Promise.all([
  Cluster.start({ test: t, nodes: 1 }),
  projectWith(t, [JEST]),
]);
const ENDPOINTS = `const endpoints = ${JSON.stringify(cluster.endpoints)};`;

function writer(directory: string): (file: string, text: string) => string {
  return (file, text) => {
    writeFileSync(path.join(directory, file), text);
    return file;
  };
}

function jest(directory: string): Promise<string> {
  return run(directory, [NODE, path.join(jestProject, 'node_modules/jest/bin/jest.js'), '-i']);
}

/** `types`: more TypeScript that must compile. */
async function useEveryWay(t: Test, directory: string, name: string, types: string): Promise<void> {
  const write = writer(directory);
  const imported = `import { connect } from '${name}'; ${ENDPOINTS}`;
  const required = `const { connect } = require('${name}'); ${ENDPOINTS}`;
  const main = `void (async () => { ${TAKE_LOCK} })();`;
  await t.resolves(run(directory, [NODE, write('esm.mjs', imported + main)]), 'import');
  write('cjs.js', required + main);
  await t.resolves(run(directory, [NODE, 'cjs.js']), 'require');
  await t.resolves(run(directory, [NODE, ...AS_OLDER_NODE, 'cjs.js']), 'require, CommonJS build');
  if (AS_OLDER_NODE.length > 0) {
    const same = `import('${name}').then((m) => console.log(m.Lease === require('${name}').Lease))`;
    t.equal(await run(directory, [NODE, '-e', same]), 'true\n', 'one copy for import and require');
  }
  const source = `${imported}\n${types}\n// @ts-${'expect-error'} the types are not any
    const wrong = () => connect({ endpoints: 1 }); ${main}`;
  write('typed.ts', source);
  await t.resolves(run(directory, [...TSC, '--module', 'commonjs', 'typed.ts']), 'tsc commonjs');
  await t.resolves(run(directory, [NODE, 'typed.js']), 'what tsc wrote runs');
  const node16 = [...TSC, '--module', 'node16', '--noEmit', 'typed.ts', write('typed.mts', source)];
  await t.resolves(run(directory, node16), 'tsc node16, as CommonJS and as ESM');
  write('lock.test.js', `${required} test('a lock', async () => { ${TAKE_LOCK} }, 120000);`);
  await t.resolves(jest(directory), 'jest');
}

/** The guards compile and find their SQL and Lua files, as ESM and as CommonJS. */
async function useClientGuards(t: Test, directory: string): Promise<void> {
  const write = writer(directory);
  const source = `import { marksSql, RedisGuard } from 'holdfast-client/guards';
    // @ts-${'expect-error'} the types are not any
    const wrong: number = marksSql();
    console.log(marksSql());
    const call = async (words: readonly unknown[]): Promise<never> => {
      if (words[0] === 'EVALSHA') throw new Error('NOSCRIPT');
      console.log(words.join(' '));
      throw new Error('no Redis');
    };
    new RedisGuard(call).raise('a', 1).catch(() => undefined);`;
  const nodeTypes = ['--typeRoots', projectFile('node_modules/@types'), '--types', 'node'];
  const sources = [write('guards.cts', source), write('guards.mts', source)];
  await run(directory, [...TSC, ...nodeTypes, '--module', 'node16', ...sources]);
  for (const args of [['guards.mjs'], ['guards.cjs'], [...AS_OLDER_NODE, 'guards.cjs']]) {
    t.match(await run(directory, [NODE, ...args]), /create schema.*redis\.call/is, args.join(' '));
  }
}

t.test('holdfast-client', async (t) => {
  const tarball = await pack(['npm', 'run', '--silent', 'pack:client', '--']);
  const directory = await projectWith(t, [tarball]);
  const bytes = diskBytesOf(path.join(directory, 'node_modules'));
  t.ok(bytes < 5e6, `${bytes} bytes installed`);
  t.equal(await run(directory, ['find', 'node_modules', '-name', '*.node']), '', 'no native code');
  await useEveryWay(t, directory, 'holdfast-client', '');
  t.notOk(existsSync(path.join(directory, 'node_modules/@opentelemetry')));
  for (const flags of [[], AS_OLDER_NODE]) {
    const traced = run(directory, [NODE, ...flags, 'cjs.js'], { OTEL_TRACES_EXPORTER: 'otlp' });
    await t.resolves(traced, 'tracing variables without OpenTelemetry');
  }
  await useClientGuards(t, directory);
});

t.test('holdfast', async (t) => {
  const directory = await projectWith(t, [await pack(['npm', 'pack']), '@types/node@20.19.43']);
  const write = writer(directory);
  write(
    'entries.test.js',
    `const { connect } = require('holdfast');
    const { marksSql } = require('holdfast/guards');
    const { startCluster } = require('holdfast/testing');
    test('a guard finds its SQL', () => expect(marksSql()).toMatch(/create schema/i));
    test('a cluster of the test', async () => {
      const cluster = await startCluster();
      const { endpoints } = cluster; ${TAKE_LOCK}
      await cluster.stop();
    }, 120000);`,
  );
  const types = `import { fenceOf } from 'holdfast/guards';
    import { startCluster } from 'holdfast/testing';
    export const entries = [fenceOf, startCluster];
    export async function fences(client: import('holdfast').Client) {
      const permits = await client.acquire('a', { mode: 'semaphore', capacity: 2 });
      // @ts-${'expect-error'} a semaphore has no fence
      fenceOf(permits);
      return [await client.acquire('a', { mode: 'shared' })].map(fenceOf);
    }`;
  await useEveryWay(t, directory, 'holdfast', types);
});
