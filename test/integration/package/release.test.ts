/** The files of `npm run release` work outside the checkout, with the locked dependencies. */
import { readdirSync, readFileSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { projectFile, projectRoot } from '../../repo/paths.js';
import { toolPath } from '../cluster/programs.js';
import { run, scratchDirectory, useInstalled } from './project.js';

const readJson = (file: string) => JSON.parse(readFileSync(file, 'utf8'));
const { version } = readJson(projectFile('package.json'));
const CLIENT = `holdfast-client-${version}`;
const SERVER = `holdfast-server-${version}-linux-${process.arch}`;

const release = scratchDirectory(t);
await run(projectRoot, ['npm', 'run', '--silent', 'release', '--', release]);

t.test('the checksums cover all artifacts', async (t) => {
  t.strictSame((await run(release, ['sha256sum', '-c', 'SHA256SUMS'])).match(/^[^:\n]+/gm), [
    `${SERVER}.tar.gz`,
    `holdfast-${version}.tgz`,
    `holdfast-client-${version}.tgz`,
    `holdfast-${version}-py3-none-any.whl`,
    `holdfast-${version}.tar.gz`,
    `holdfast-go-${version}.tar.gz`,
    ...['.jar', '-sources.jar', '-javadoc.jar', '.pom'].map((end) => `${CLIENT}${end}`),
    `holdfast-chart-${version}.tgz`,
  ]);
});

t.test('the packed chart gives the same objects as its directory', async (t) => {
  const render = (chart: string) =>
    run(release, [toolPath('helm'), 'template', chart, '--set=image=a,alerts.enabled=true']);
  const packed = await render(`./holdfast-chart-${version}.tgz`);
  t.match(packed, 'kind: StatefulSet');
  t.equal(packed, await render(projectFile('docs/deploy/chart')));
});

t.test('the server archive runs without an installation, also through a link', async (t) => {
  const parent = scratchDirectory(t);
  await run(parent, ['tar', '-xzf', path.join(release, `${SERVER}.tar.gz`)]);
  const directory = path.join(parent, SERVER);
  const holdfast = path.join(parent, 'holdfast');
  symlinkSync(path.join(directory, 'bin/holdfast'), holdfast);
  t.equal(await run(parent, [holdfast, '--version']), `${version}\n`);
  await useInstalled(t, directory, holdfast);

  // `dev` does not load all of the dependencies.
  const names = Object.keys(readJson(projectFile('package.json')).dependencies);
  const imports = ['reflect-metadata', 'koffi', ...names]
    .map((name) => `await import('${name}');`)
    .join('');
  await t.resolves(run(directory, [process.execPath, '--input-type=module', '-e', imports]));

  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  t.strictSame(
    files.filter((file) => file.endsWith('node_modules/ws')),
    ['node_modules/ws'],
    'it lacks the old ws that uWebSockets.js asks for',
  );
  const binaries = files.filter((file) => /\.(node|bare)$/.test(file));
  const isForeign = (file: string): boolean =>
    /darwin|win32|android|musl|\.bare$/.test(file) || !file.includes(process.arch);
  t.strictSame(binaries.filter(isForeign), []);
  const glibcMinors = binaries.flatMap((file) => {
    const symbols = readFileSync(path.join(directory, file), 'latin1').matchAll(/GLIBC_2\.(\d+)/g);
    return [...symbols].map(([, minor]) => Number(minor));
  });
  t.equal(Math.max(...glibcMinors), 34, 'the binaries need the glibc that the manual names');
  t.strictSame(
    binaries.filter((file) => file.includes('uws_')),
    [`node_modules/uWebSockets.js/binaries/uws_linux_${process.arch}_115.node`],
  );
});

t.test('the tarball brings the locked dependencies, and installs globally', async (t) => {
  const prefix = scratchDirectory(t);
  const tarball = path.join(release, `holdfast-${version}.tgz`);
  const install = ['npm', 'install', '-g', '--no-audit', '--prefer-offline', '--prefix', prefix];
  await run(prefix, [...install, tarball]);
  const directory = path.join(prefix, 'lib/node_modules/holdfast');
  const packed = await run(prefix, ['tar', '-tzf', tarball, '--wildcards', '*/package.json']);
  const locked = Object.entries<{ version: string; dev?: true; optional?: true }>(
    readJson(projectFile('package-lock.json')).packages,
  );
  for (const [place, entry] of locked.filter(([, { dev, optional }]) => !dev && !optional)) {
    const file = path.join(place, 'package.json');
    const isPacked = packed.includes(`package/${file}\n`);
    const found = { isPacked, version: readJson(path.join(directory, file)).version };
    t.strictSame(found, { isPacked: true, version: entry.version }, file);
  }
  await useInstalled(t, directory, path.join(prefix, 'bin/holdfast'));
});
