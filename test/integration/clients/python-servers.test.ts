/** The Python client in servers that fork their workers after the master has used it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import path from 'node:path';
import t, { type Test } from 'tap';
import { TestClock } from '../../cluster/harness/test-clock.js';
import { Hopeless, waitFor } from '../../cluster/harness/wait-for.js';
import { LONG, Sharded } from '../../cluster/shards/sharded.js';
import { projectFile } from '../../repo/paths.js';
import { run, scratchDirectory } from '../package/project.js';
import { celeryTicketExample } from './guide-examples.js';

const PYTHON = '/usr/bin/python3';
const PROGRAMS = 'test/integration/clients/python-servers';
const CALLS = 24;
const PATIENCE_MS = 120_000;
const PATIENT = { deadlineMs: LONG.deadlineMs };
const SOCKET = 'http.sock';

const UWSGI = `uwsgi-core --plugin python3 --master --processes 3 --enable-threads --need-app
  --http-socket ./${SOCKET} --module counter`;
// The end of a worker must not cost the master its lease either, so workers are replaced.
const GUNICORN = `${PYTHON} -m gunicorn --preload --workers 3 --timeout 0 --bind unix:${SOCKET}`;
const SERVERS = {
  uWSGI: UWSGI,
  'gunicorn with sync workers': `${GUNICORN} --max-requests 5 counter`,
  'gunicorn with gevent workers': `${GUNICORN} --worker-class gevent counter`,
  'gunicorn with gevent in the master': `${GUNICORN} --worker-class gevent patched_counter`,
  Celery: `${PYTHON} -m celery --app tasks worker --pool prefork --concurrency 3
    --max-tasks-per-child 5 --without-gossip --without-mingle --without-heartbeat`,
};

t.setTimeout(0);
const clock = new TestClock(true);
const settings = { sessionTtlMsDefault: LONG.ttlMs };
const shards = await Sharded.start({ test: t, settings, ...clock.clusterOptions }, 1);

function get(directory: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const options = { socketPath: path.join(directory, SOCKET), agent: false };
    http
      .get(options, (response) => {
        response.resume();
        if (response.statusCode === 200) resolve();
        else reject(new Error(`the server answered ${response.statusCode}`));
      })
      .on('error', reject);
  });
}

/** Rejects until the server listens. The socket's file exists a moment earlier. */
async function accepts(directory: string): Promise<true> {
  const socket = net.connect(path.join(directory, SOCKET));
  await once(socket, 'connect');
  socket.destroy();
  return true;
}

/** Celery's file broker also reads a message that is half written, so it gets only whole ones. */
function deliverMessages(directory: string, count = Infinity): void {
  for (const message of readdirSync(path.join(directory, 'sent')).slice(0, count)) {
    renameSync(path.join(directory, 'sent', message), path.join(directory, 'queue', message));
  }
}

/** Starts a server in a process group of its own, which ends with the test. */
function start(t: Test, command: string, files: Record<string, string> = {}) {
  const cwd = scratchDirectory(t);
  for (const [file, text] of Object.entries(files)) writeFileSync(path.join(cwd, file), text);
  for (const folder of ['sent', 'queue']) mkdirSync(path.join(cwd, folder));
  writeFileSync(path.join(cwd, 'counter'), '0');
  writeFileSync(path.join(cwd, 'writes'), '');
  const sources = ['src/clients/python', 'test/clients/adapters', PROGRAMS];
  const environment = {
    ...clock.environment,
    PYTHONPATH: sources.map((source) => projectFile(source)).join(':'),
    PYTHONDONTWRITEBYTECODE: '1',
    ENDPOINTS: shards.main.httpUrl(1),
    LOCK_PREFIX: `${t.name}/`,
  };
  const [program = '', ...words] = command.split(/\s+/);
  const env = { PATH: '/usr/bin:/bin', ...environment };
  const server = spawn(program, words, { cwd, env, detached: true });
  let output = '';
  for (const stream of [server.stdout, server.stderr]) {
    stream.on('data', (text) => {
      output += text;
    });
  }
  t.teardown(() => {
    if (server.exitCode === null) process.kill(-server.pid!, 'SIGKILL');
    if (!t.passing()) console.error(output.slice(-6_000));
  });
  const until = <T>(what: string, look: () => T | Promise<T>) => {
    const unlessFailed = () => {
      if (server.exitCode === null && !output.includes('Traceback')) return look();
      throw new Hopeless(`the server failed before ${what}`);
    };
    return waitFor(what, unlessFailed, PATIENCE_MS);
  };
  return { cwd, environment, until, output: () => output };
}

for (const [name, command] of Object.entries(SERVERS)) {
  t.test(name, { timeout: 0 }, async (t) => {
    const direct = await shards.connect();
    const holderOf = async (lock: string) => (await direct.get(`${name}/${lock}`, PATIENT)).holder;
    const { cwd, environment, until } = start(t, command);
    const master = await until("the master's lease", () => holderOf('master'));
    const writes = () =>
      readFileSync(path.join(cwd, 'writes'), 'utf8')
        .split('\n')
        .slice(0, -1)
        .map((line) => line.split(' ').map(Number));
    let calls = 0;
    const callMany = async (): Promise<void> => {
      calls += CALLS;
      if (name === 'Celery') {
        await run(cwd, [PYTHON, '-m', 'tasks', `${CALLS}`], environment);
        deliverMessages(cwd);
      } else {
        await until('its socket', () => accepts(cwd));
        await Promise.all(Array.from({ length: CALLS }, () => get(cwd)));
      }
      await until(`${calls} writes`, () => writes().length === calls);
    };
    // The first worker that starts may take a whole batch.
    do await callMany();
    while (new Set(writes().map(([, pid]) => pid)).size < 2);

    // A worker's copy of the master's session would now count as idle, or be due for a renewal.
    await clock.pass(0.4 * LONG.ttlMs);
    const isRenewed = async () => ((await holderOf('master'))?.deadlineMs ?? 0) > master.deadlineMs;
    await until("a renewal of the master's lease", isRenewed);
    await callMany();

    const values = writes()
      .map(([value = 0]) => value)
      .sort((one, other) => one - other);
    t.strictSame(
      values,
      Array.from({ length: calls }, (_, at) => at + 1),
      'no two calls overlapped',
    );
    t.equal(await holderOf('counter'), null, 'no lock stays held');
    t.equal((await holderOf('master'))?.token, master.token, 'the master has its lease');
  });
}

t.test("the guide's Celery task resumes a lock, and skips a second delivery", async (t) => {
  const example = celeryTicketExample();
  const folders = '{"data_folder_in": "queue", "data_folder_out": "sent"}';
  const text = example
    .replace('http://127.0.0.1:7501', shards.main.httpUrl(1))
    .replace('"redis://localhost"', `"filesystem://", broker_transport_options=${folders}`);
  const supplied = `
def is_exported(order_id):
    import os
    is_done = os.path.exists("exported")
    if is_done:
        print(f"skipping order {order_id}")
    return is_done

def write_export(order_id, lease):
    print(f"exporting order {order_id}")
    open("exported", "x").close()
`;
  const worker = `${PYTHON} -m celery --app exports worker --concurrency 2 --loglevel INFO
    --without-gossip --without-mingle --without-heartbeat`;
  const { cwd, environment, until, output } = start(t, worker, { 'exports.py': text + supplied });
  const caller = `import exports
send = exports.export.apply_async
exports.export.apply_async = lambda *given, **named: [send(*given, **named) for _ in "12"]
exports.start_export(7)
exports.client.close()`;
  await run(cwd, [PYTHON, '-c', caller], environment);
  // Deliveries that overlap cause a retry, which celery-tickets.ts covers.
  for (const turn of [1, 2]) {
    deliverMessages(cwd, 1);
    await until(`delivery ${turn}`, () => output().match(/succeeded in/g)?.length === turn);
  }
  t.strictSame(
    output()
      .match(/(exporting|skipping) order 7/g)
      ?.sort(),
    ['exporting order 7', 'skipping order 7'],
  );
  t.notMatch(output(), /hft1/, 'the log does not have the ticket');
  const direct = await shards.connect();
  t.equal(
    (await direct.get('exports/7', PATIENT)).holder,
    null,
    'the worker has released the lock',
  );
});
