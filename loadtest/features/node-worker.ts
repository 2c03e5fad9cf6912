/** The worker for TypeScript, HTTP and the command. workers.ts describes its input and output. */
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { Agent, type IncomingMessage, request } from 'node:http';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import type * as Holdfast from '../../src/client/index.js';
import { guardedWrites } from './guarded-writes.js';

type Operations = Record<string, (name: string, text: string, caller: number) => Promise<unknown>>;

const WAIT_MS = 60_000;
const CAPACITY = 16;
const [client = '', root = '', endpoints = ''] = process.argv.slice(2);
const othersOf = (name: string): string[] => ['b', 'c', 'd'].map((end) => name + end);
const built = (file: string): Promise<unknown> =>
  import(pathToFileURL(path.join(root, 'dist', file)).href);
let close = async (): Promise<void> => undefined;

async function throughClient(): Promise<Operations> {
  const { connect } = (await built('client/index.js')) as typeof Holdfast;
  const locks = await connect({ endpoints: endpoints.split(',') });
  close = () => locks.close();
  const wait = { waitMs: WAIT_MS };
  const cycle = async (name: string, options: Holdfast.AcquireOptions): Promise<void> =>
    void (await (await locks.acquire(name, options)).release());
  const operations: Operations = {
    lock: (name) => cycle(name, wait),
    shared: (name) => cycle(name, { ...wait, mode: 'shared' }),
    semaphore: (name) => cycle(name, { ...wait, mode: 'semaphore', capacity: CAPACITY }),
    set: async (name) => (await locks.acquireAll([name, ...othersOf(name)], wait)).release(),
    metadata: (name, metadata) => cycle(name, { ...wait, metadata }),
    owner: (name, _, caller) => cycle(name, { ...wait, owner: `caller-${caller}` }),
    block: (name) => locks.withLock(name, wait, async () => undefined),
    get: (name) => locks.get(name),
    async election(name, text) {
      const leadership = await locks.elect(name, 'starting', wait);
      await leadership.proclaim(text);
      await leadership.resign();
    },
    async ticket(name) {
      const lease = await locks.acquire(name, { ...wait, detachable: true });
      await (await locks.resume(await lease.detach())).release();
    },
    async watch(name) {
      const lease = await locks.acquire(name, wait);
      await lease.release();
      for await (const { type } of locks.watch(name, { fromRevision: lease.token })) {
        if (type === 'ended') return;
      }
    },
  };
  const writes = await guardedWrites(await built('guards/index.js'));
  for (const [guard, write] of Object.entries(writes)) {
    operations[guard] = (name, text) => locks.withLock(name, wait, (lease) => write(lease, text));
  }
  return operations;
}

function throughHttp(): Operations {
  const agent = new Agent({ keepAlive: true });
  const headers = { 'content-type': 'application/json' };
  const call = async (method: string, route: string, body?: object): Promise<unknown> => {
    const url = `${endpoints.split(',')[0]}/v1/${route}`;
    const reply = await new Promise<IncomingMessage>((resolve, reject) => {
      const sent = request(url, { method, agent, headers }, resolve).on('error', reject);
      sent.end(body && JSON.stringify(body));
    });
    const answer = await json(reply);
    if (reply.statusCode !== 200) throw new Error(`${route}: ${JSON.stringify(answer)}`);
    return answer;
  };
  const cycle = async (name: string, fields: object = {}): Promise<void> => {
    const body = { request_id: randomUUID(), wait_ms: WAIT_MS, ...fields };
    const grant = await call('POST', `locks/${encodeURIComponent(name)}/acquire`, body);
    await call('DELETE', `leases/${(grant as { lease_id: string }).lease_id}`);
  };
  return {
    lock: (name) => cycle(name),
    shared: (name) => cycle(name, { mode: 'shared' }),
    semaphore: (name) => cycle(name, { mode: 'semaphore', permits: 1, capacity: CAPACITY }),
    set: (name) => cycle(name, { more_names: othersOf(name) }),
    metadata: (name, metadata) => cycle(name, { metadata }),
    owner: (name, _, caller) => cycle(name, { owner: `caller-${caller}` }),
    get: (name) => call('GET', `locks/${encodeURIComponent(name)}`),
  };
}

function throughCommand(): Operations {
  const env = { ...process.env, HOLDFAST_ENDPOINTS: endpoints };
  const run = (...words: string[]): Promise<unknown> =>
    promisify(execFile)(process.execPath, [path.join(root, 'dist/cli/main.js'), ...words], { env });
  const lock = (...words: string[]): Promise<unknown> =>
    run('lock', ...words, `--wait=${WAIT_MS}ms`, '--', 'true');
  return {
    lock: (name) => lock(name),
    shared: (name) => lock(name, '--shared'),
    semaphore: (name) => lock(name, `--permits=1/${CAPACITY}`),
    set: (name) => lock(name, ...othersOf(name).map((other) => `--and=${other}`)),
    get: (name) => run('get', name),
  };
}

const start = { http: throughHttp, command: throughCommand }[client] ?? throughClient;
const operations = await start();
for await (const line of createInterface({ input: process.stdin })) {
  const [operation = '', ms, text = '', ...names] = line.split('\t');
  const cycle = operations[operation] as Operations[string];
  const endMs = performance.now() + Number(ms);
  let cycles = 0;
  const repeat = async (name: string, caller: number): Promise<void> => {
    do {
      await cycle(name, text, caller);
      cycles += 1;
    } while (performance.now() < endMs);
  };
  await Promise.all(names.map(repeat));
  process.stdout.write(`${cycles}\n`);
}
await close();
process.exit(0); // The guards' connections are still open.
