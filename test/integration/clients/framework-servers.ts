/** Runs an example of the Python guide in the real Django, FastAPI or Celery, from PyPI. */
import fs from 'node:fs';
import path from 'node:path';
import type { Test } from 'tap';
import type { Teardown } from '../../clients/teardown.js';
import { reservePorts } from '../../cluster/harness/ports.js';
import { Hopeless, waitFor } from '../../cluster/harness/wait-for.js';
import { Daemon } from '../../guards/servers/daemon.js';
import { projectFile } from '../../repo/paths.js';
import { pythonWith, run } from '../package/project.js';

export type Framework = 'django' | 'fastapi' | 'celery';

export interface Server {
  /** Sends that many deposits for account 7 at once. Rejects if one of them is refused. */
  deposit(count: number): Promise<unknown>;
  /** Runs a program with the server's packages, and resolves with its output. */
  python(program: string): Promise<string>;
  /** What the server has printed. */
  output(): string;
  /** Sends SIGTERM, and resolves when the process has ended. */
  terminate(): Promise<void>;
}

const SITES = projectFile('test/integration/clients/frameworks');
export const PATIENCE_MS = 180_000;

/** Each server has several threads, tasks or processes. Two fork after making the client. */
const COMMANDS: Readonly<Record<Framework, string>> = {
  django: `gunicorn --preload --workers 2 --threads 4 --timeout 0 --bind 127.0.0.1:PORT
    --env DJANGO_SETTINGS_MODULE=django_site.settings django.core.wsgi:get_wsgi_application()`,
  fastapi: 'uvicorn --host 127.0.0.1 --port PORT fastapi_site.example:app',
  celery: `celery --app celery_site.example worker --pool prefork --concurrency 3 --loglevel info
    --without-gossip --without-mingle --without-heartbeat`,
};
const READY = /Listening at|Uvicorn running|celery@\S+ ready/;
const SEND_TASKS = `import sys
from celery_site.example import deposit
for _ in range(int(sys.argv[1])):
    deposit.delay(7)`;

/** Resolves with the Python of a new virtual environment that has the pinned frameworks. */
export function installFrameworks(directory: string): Promise<string> {
  return pythonWith(directory, path.join(SITES, 'requirements.txt'));
}

async function post(port: number): Promise<void> {
  const response = await fetch(`http://127.0.0.1:${port}/accounts/7/deposit`, { method: 'POST' });
  await response.arrayBuffer();
  if (!response.ok) throw new Error(`the server answered ${response.status}`);
}

export interface Setting {
  readonly teardown: Teardown;
  readonly python: string;
  readonly postgresPort: number;
}

/** Starts a server with `example` as its application. It ends with the test. */
export async function startServer(
  t: Test,
  { teardown, python, postgresPort }: Setting,
  framework: Framework,
  example: string,
  flags: readonly string[] = [],
): Promise<Server> {
  const directory = teardown.directory();
  fs.cpSync(SITES, directory, { recursive: true });
  fs.cpSync(projectFile('src/clients/python/holdfast'), `${directory}/holdfast`, {
    recursive: true,
  });
  fs.mkdirSync(`${directory}/${framework}_site`, { recursive: true });
  fs.writeFileSync(`${directory}/${framework}_site/example.py`, example);
  const [port = 0] = await reservePorts(1);
  const words = [...COMMANDS[framework].replace('PORT', `${port}`).split(/\s+/), ...flags];
  const daemon = new Daemon(framework, directory);
  t.teardown(async () => {
    await daemon.end('SIGTERM');
    if (!t.passing()) console.error(daemon.output.slice(-6_000));
  });
  daemon.start('env', [`PGPORT=${postgresPort}`, `HOME=${directory}`, python, '-m', ...words]);
  const isReady = (): boolean => {
    if (daemon.output.includes('Traceback')) throw new Hopeless(daemon.output);
    daemon.checkAlive();
    return READY.test(daemon.output);
  };
  await waitFor(`${framework} to start`, isReady, PATIENCE_MS);
  const deposit = (count: number): Promise<unknown> =>
    framework === 'celery'
      ? run(directory, [python, '-c', SEND_TASKS, `${count}`])
      : Promise.all(Array.from({ length: count }, () => post(port)));
  return {
    deposit,
    python: (program) => run(directory, [python, '-c', program]),
    output: () => daemon.output,
    terminate: () => daemon.end('SIGTERM'),
  };
}
