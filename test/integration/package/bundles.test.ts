/** The packed client and its guards, from bundles of esbuild and webpack that stand alone. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import t, { type Test } from 'tap';
import * as client from '../../../src/client/index.js';
import * as guards from '../../../src/guards/index.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { addressOf, PostgresServer } from '../../guards/servers/postgres-server.js';
import { RedisServer } from '../../guards/servers/redis-server.js';
import { projectFile, projectRoot } from '../../repo/paths.js';
import { MockS3 } from '../../unit/guards/mock-s3.js';
import { PRINTED, programUsing, tracedProgram } from './bundled-program.js';
import { projectWith, run, scratchDirectory } from './project.js';

const BUNDLERS = ['esbuild@0.28.2', 'webpack@5.114.4'];
const TRACING = ['@opentelemetry/api@1.9.1', '@opentelemetry/sdk-trace@2.12.1'];
type Format = 'mjs' | 'cjs';

const scratch = scratchDirectory(t);
const packing = ['npm', 'run', '--silent', 'pack:client', '--', '--json', '--pack-destination'];
const tarball = JSON.parse(await run(projectRoot, [...packing, scratch]))[0].filename;
const project = await projectWith(t, [path.join(scratch, tarball), ...BUNDLERS]);
const fromProject = createRequire(path.join(project, 'package.json'));

const stores = mkdtempSync(path.join(tmpdir(), 'holdfast-bundles-'));
for (const name of ['postgres', 'redis']) mkdirSync(path.join(stores, name));
const [cluster, postgres, redis, s3] = await Promise.all([
  Cluster.start({ test: t, nodes: 1 }),
  PostgresServer.start(path.join(stores, 'postgres')),
  RedisServer.start(path.join(stores, 'redis')),
  MockS3.start(t),
]);
t.teardown(async () => {
  await Promise.all([postgres.close(), redis.close()]);
  rmSync(stores, { recursive: true, force: true });
});

/** Each resolves with the bundler's errors and warnings. Minifying is slow in webpack. */
const BUNDLE = {
  async esbuild(entry: string, outfile: string, format: Format): Promise<unknown[]> {
    const options = { bundle: true, platform: 'node', minify: true, entryPoints: [entry], outfile };
    const esbuild = fromProject('esbuild');
    return esbuild.buildSync({ ...options, format: format === 'mjs' ? 'esm' : 'cjs' }).warnings;
  },
  async webpack(entry: string, outfile: string, format: Format): Promise<unknown[]> {
    const { dir, base: filename } = path.parse(outfile);
    const module = format === 'mjs';
    const output = { path: dir, filename, module, ...(module && { chunkFormat: 'module' }) };
    const options = { mode: 'production', target: 'node', context: project, entry, output };
    const webpack = promisify(fromProject('webpack'));
    const optimization = { minimize: module && entry.endsWith('.cjs') };
    const stats = await webpack({
      ...options,
      optimization,
      experiments: { outputModule: module },
    });
    const { errors, warnings } = stats.toJson({ all: false, errors: true, warnings: true });
    return [...errors, ...warnings].map(({ message }) => message);
  },
};

/** Bundles `program`, and resolves with its output in a directory that has nothing else. */
async function runBundled(
  t: Test,
  [bundler, source, format]: readonly [keyof typeof BUNDLE, Format, Format],
  modules: Record<string, string>,
  program: string,
): Promise<string> {
  const imports = Object.entries(modules).map(([name, from]) =>
    source === 'mjs'
      ? `import * as ${name} from '${from}';`
      : `const ${name} = require('${from}');`,
  );
  const entry = path.join(project, `program.${source}`);
  writeFileSync(entry, [...imports, program].join('\n'));
  const alone = scratchDirectory(t);
  const bundle = `bundle.${format}`;
  t.strictSame(await BUNDLE[bundler](entry, path.join(alone, bundle), format), [], 'no warning');
  rmSync(path.join(alone, `${bundle}.LICENSE.txt`), { force: true });
  t.strictSame(readdirSync(alone), [bundle]);
  const words = [process.execPath, bundle, `${bundler}-${source}-${format}`];
  return run(alone, words, { OTEL_TRACES_EXPORTER: 'otlp' });
}

const FORMATS = ['mjs', 'cjs'] as const;
const WAYS = (['esbuild', 'webpack'] as const).flatMap((bundler) =>
  FORMATS.flatMap((source) => FORMATS.map((format) => [bundler, source, format] as const)),
);

for (const way of WAYS) {
  t.test(`${way[0]}, from ${way[1]} to ${way[2]}: a lock and guarded writes`, async (t) => {
    const program = programUsing({
      endpoints: cluster.endpoints,
      postgres: addressOf(postgres.port),
      redisPort: redis.port,
      s3: { endpoint: s3.endpoint, bucket: 'guarded', accessKeyId: 'id', secretAccessKey: 's' },
      driversFrom: projectFile('package.json'),
    });
    const modules = { holdfast: 'holdfast-client', guards: 'holdfast-client/guards' };
    const exported = [client, guards].flatMap((module) => Object.keys(module).sort());
    t.strictSame(JSON.parse(await runBundled(t, way, modules, program)), { ...PRINTED, exported });
  });
}

t.test('a bundle that contains OpenTelemetry records the client’s spans', async (t) => {
  await run(project, ['npm', 'install', '--no-audit', '--no-fund', ...TRACING]);
  const [api, sdk] = ['@opentelemetry/api', '@opentelemetry/sdk-trace'];
  const modules = { holdfast: 'holdfast-client', api, sdk };
  for (const way of [
    ['esbuild', 'cjs', 'cjs'],
    ['webpack', 'mjs', 'mjs'],
  ] as const) {
    t.equal(await runBundled(t, way, modules, tracedProgram(cluster.endpoints)), 'client get\n');
  }
});
