/** An upgrade replaces the files under running processes, so these load everything at the start. */

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import t from 'tap';
import { compiledFile } from '../../repo/paths.js';
import { reservePorts } from '../harness/ports.js';
import { waitFor } from '../harness/wait-for.js';

const PROGRAM = [
  '--import',
  compiledFile('test/repo/record-loads.ts'),
  compiledFile('src/cli/main.ts'),
];

t.test('a node loads no file once it serves, and lock none once its job runs', async (t) => {
  const cwd = t.testdir();
  const recording = (name: string) => ({
    cwd,
    env: { ...process.env, HOLDFAST_PROFILE: 'none', HOLDFAST_TEST_LOADS: path.join(cwd, name) },
  });
  const loadsOf = (name: string): string => readFileSync(path.join(cwd, name), 'utf8');
  const [client, peer, http] = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
  const flags = ['--client', client!, '--peer', peer!, '--http', http!, '--no-ballast'];
  const serve = [
    ...PROGRAM,
    'serve',
    '--data',
    'data',
    '--bootstrap',
    '--unsafe-storage',
    ...flags,
  ];
  const node = spawn(process.execPath, serve, { ...recording('serve'), stdio: 'ignore' });
  t.teardown(() => void node.kill('SIGKILL'));
  const ended = once(node, 'exit');
  const get = (route: string) => fetch(`http://${http}${route}`).catch(() => null);
  await waitFor('a ready node', async () => (await get('/readyz'))?.ok || null);
  const atStart = loadsOf('serve');

  const lock = [...PROGRAM, 'lock', '--endpoints', client!, 'a', '--', 'cp', 'lock', 'at-job'];
  await promisify(execFile)(process.execPath, lock, recording('lock'));
  t.match(loadsOf('at-job'), /^client\/client\.js$/m);
  t.equal(loadsOf('lock'), loadsOf('at-job'));

  for (const route of ['/metrics', '/v1/locks/a']) t.equal((await get(route))?.status, 200, route);
  node.kill('SIGTERM');
  await ended;
  t.equal(loadsOf('serve'), atStart);
});
