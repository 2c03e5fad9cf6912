/** A clone that has never been installed or built gives a working package, both ways. */
import { cpSync, existsSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { projectFile, projectRoot } from '../../repo/paths.js';
import { projectWith, run, scratchDirectory, useInstalled } from './project.js';

// A repository of the working tree, so that uncommitted changes are tested too.
const clone = scratchDirectory(t);
const listed = await run(projectRoot, ['git', 'ls-files', '-z', '-co', '--exclude-standard']);
for (const file of listed.split('\0').filter((name) => name && existsSync(projectFile(name)))) {
  cpSync(projectFile(file), path.join(clone, file));
}
const git = ['git', '-c', 'user.name=test', '-c', 'user.email=test@example.com'];
await run(clone, [...git, 'init', '-q']);
await run(clone, [...git, 'add', '-A']);
await run(clone, [...git, '-c', 'commit.gpgsign=false', 'commit', '-q', '-m', 'test']);

t.jobs = 2;

t.test('npm pack; uWebSockets.js, which is optional, is then removed', async (t) => {
  const [{ filename }] = JSON.parse(await run(clone, ['npm', 'pack', '--json']));
  const directory = await projectWith(t, [path.join(clone, filename)]);
  await run(directory, ['rm', '-r', 'node_modules/uWebSockets.js']);
  await useInstalled(t, directory);
});

t.test('npm install git+file://', async (t) => {
  await useInstalled(t, await projectWith(t, [`git+${pathToFileURL(clone)}`]));
});
