/** A user's project outside the checkout, which installs packages from the npm registry. */
import { execFile, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import type { Test } from 'tap';
import { reserveBasePort } from '../../cluster/harness/ports.js';
import { Hopeless, waitFor } from '../../cluster/harness/wait-for.js';
import { toolPath } from '../cluster/programs.js';

/** Without what `npm test` tells its children about this checkout. */
const ENVIRONMENT = Object.fromEntries(
  Object.entries(process.env).filter(
    ([name]) => !/^npm_(package|lifecycle|config_local)/.test(name),
  ),
);

/** Resolves with standard output. Rejects with all output when the program fails. */
export async function run(
  cwd: string,
  [program = '', ...words]: readonly string[],
  environment: Record<string, string> = {},
): Promise<string> {
  const options = {
    cwd,
    env: { ...ENVIRONMENT, npm_config_prefer_offline: 'true', ...environment },
  };
  try {
    return (await promisify(execFile)(program, words, options)).stdout;
  } catch (error) {
    const { message, stdout } = error as { message: string; stdout: string };
    throw new Error(`${message}\n${stdout}`);
  }
}

/** Deleted at the end of the test. */
export function scratchDirectory(t: Test): string {
  const directory = mkdtempSync(path.join(tmpdir(), 'holdfast package-'));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/** Resolves with the directory of a new CommonJS project that has installed `specs`. */
export async function projectWith(t: Test, specs: readonly string[]): Promise<string> {
  const directory = scratchDirectory(t);
  writeFileSync(path.join(directory, 'package.json'), '{ "name": "user", "private": true }');
  await run(directory, ['npm', 'install', '--no-audit', '--no-fund', '--prefer-offline', ...specs]);
  return directory;
}

/** Resolves with the Python of a new virtual environment that has exactly these requirements. */
export async function pythonWith(directory: string, requirements: string): Promise<string> {
  await run(directory, [toolPath('python3.14'), '-m', 'venv', 'venv']);
  const python = path.join(directory, 'venv/bin/python');
  const pinned = ['--no-deps', '--requirement', requirements];
  await run(directory, [python, '-m', 'pip', 'install', '--no-compile', ...pinned]);
  return python;
}

/** The body of an async function that takes a lock; `connect` and `endpoints` are in scope. */
export const TAKE_LOCK = `
  const client = await connect({ endpoints });
  const token = await client.withLock('a', { ttlMs: 600000 }, async (lease) => lease.token);
  await client.close();
  if (!(token > 0)) throw new Error('no token');`;

/** The installed `holdfast dev`, `holdfast lock`, dashboard and `import` work. */
export async function useInstalled(
  t: Test,
  directory: string,
  holdfast = path.join(directory, 'node_modules/.bin/holdfast'),
): Promise<void> {
  const port = await reserveBasePort();
  const dev = spawn(holdfast, ['dev', '--nodes', '1', '--base-port', `${port}`], {
    cwd: directory,
  });
  const ended = new Promise((resolve) => dev.once('exit', resolve));
  t.teardown(() => dev.kill('SIGKILL'));
  let output = '';
  for (const stream of [dev.stdout, dev.stderr]) {
    stream.on('data', (text) => {
      output += text;
    });
  }
  const isReady = (): boolean => {
    if (dev.exitCode !== null) throw new Hopeless(output);
    return output.includes('cluster ready');
  };
  await waitFor('the cluster', isReady, 120_000);
  const endpoint = `127.0.0.1:${port + 1}`;
  const lock = [holdfast, 'lock', 'a', '--endpoints', endpoint, '--', 'printenv', 'HOLDFAST_TOKEN'];
  t.match(await run(directory, lock), /^\d+\n$/);
  t.equal((await fetch(`http://127.0.0.1:${port + 101}/ui/preact.js`)).status, 200);
  const program = `import { connect } from 'holdfast'; const endpoints = ['${endpoint}'];`;
  writeFileSync(path.join(directory, 'lock.mjs'), program + TAKE_LOCK);
  await t.resolves(run(directory, [process.execPath, 'lock.mjs']));
  dev.kill('SIGINT');
  t.equal(await ended, 0, output);
}
