/** The server archive of a release works outside the checkout. */
import { readdirSync, readFileSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { projectFile } from '../../repo/paths.js';
import { run, scratchDirectory, useInstalled } from './project.js';

const { packServer } = await import(pathToFileURL(projectFile('src/tools/pack-server.mjs')).href);
const { version, dependencies } = JSON.parse(readFileSync(projectFile('package.json'), 'utf8'));
const SERVER = `holdfast-server-${version}-linux-${process.arch}`;

t.test('the server archive runs without an installation, also through a link', async (t) => {
  const parent = scratchDirectory(t);
  await run(parent, ['tar', '-xzf', packServer(parent)]);
  const directory = path.join(parent, SERVER);
  const holdfast = path.join(parent, 'holdfast');
  symlinkSync(path.join(directory, 'bin/holdfast'), holdfast);
  t.equal(await run(parent, [holdfast, '--version']), `${version}\n`);
  await useInstalled(t, directory, holdfast);

  // `dev` does not load all of the dependencies.
  const imports = ['reflect-metadata', 'koffi', ...Object.keys(dependencies)]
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
