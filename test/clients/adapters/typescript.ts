/** The conformance adapter of the TypeScript client. */
import { EventEmitter, once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import type pg from 'pg';
import { optionOfField } from '../../../src/client/field-options.js';
import {
  type Client,
  connect,
  type HoldfastError,
  type Lease,
  type Namespace,
} from '../../../src/client/index.js';
import { SystemClock } from '../../../src/client/time/clock.js';

interface Request {
  readonly id: number;
  readonly op: string;
  readonly endpoints: string[];
  readonly deadline_ms: number;
  readonly ca_file?: string;
  readonly cert_file?: string;
  readonly key_file?: string;
  readonly token_file?: string;
  readonly hung_hook?: boolean;
  readonly forever?: boolean;
  readonly release_all?: boolean;
  readonly names: string[];
  readonly name: string;
  readonly value: string;
  readonly lease: number;
  readonly target: number;
  readonly revision: number;
  readonly database: string;
  readonly sql: string;
  readonly namespace?: string[];
  readonly ticket: string;
}

const OPTION_FIELDS = /^(.*_ms.*|mode|permits|capacity|metadata|detachable)$/;
const FEATURES = [
  'namespaces',
  'prefix_watches',
  'tickets',
  'standby',
  'blocks',
  'proclaims',
  'warnings',
  'callbacks',
  'token_function',
];
const leases = new Map<number, Lease>();
const aborts = new Map<number, AbortController>();
const blocks = new EventEmitter();
let client: Client;
let deadlineMs: number;
let isTokenHung = false;
let pool: pg.Pool | undefined;

const send = (message: object) => console.log(JSON.stringify(message));
const hang = () => new Promise<never>(() => undefined);
const read = (file?: string) => file && readFileSync(file, 'utf8').trim();
const isHeld = ({ state }: Lease) => state !== 'lost' && state !== 'released';

function viewOf({ namespace = [] }: Request) {
  return namespace.reduce((view: Namespace, prefix) => view.namespace(prefix), client);
}

function optionsOf(request: Request) {
  const fields = Object.entries(request).filter(([field]) => OPTION_FIELDS.test(field));
  const options = fields.map(([field, value]) => [optionOfField(field), value]);
  if (request.forever) options.push(['waitMs', Number.POSITIVE_INFINITY]);
  return { ...Object.fromEntries(options), deadlineMs, signal: aborts.get(request.id)?.signal };
}

function keep({ id }: Request, lease: Lease) {
  leases.set(id, lease);
  return { token: lease.token, names: lease.names, relative_names: lease.relativeNames };
}

const OPERATIONS: Record<string, (request: Request, lease: Lease, view: Namespace) => unknown> = {
  hello: () => ({ protocol: 'binary', features: FEATURES }),
  clock: () => ({ clock_ms: new SystemClock().read().uptimeMs }),
  async connect({ endpoints, deadline_ms, ca_file, cert_file, key_file, token_file, hung_hook }) {
    deadlineMs = deadline_ms;
    const tls = ca_file ? { ca: read(ca_file), cert: read(cert_file), key: read(key_file) } : false;
    const authToken = token_file && (() => (isTokenHung ? hang() : read(token_file)!));
    const hook = hung_hook && { onActivity: hang };
    client = await connect({ endpoints, deadlineMs, tls, authToken, ...hook });
  },
  hang_token() {
    isTokenHung = true;
  },
  warnings({ id }) {
    process.on('warning', ({ name, message }) => {
      if (name === 'HoldfastWarning') send({ id, item: { message } });
    });
    return hang();
  },
  hang_on_lost({ id }, { signal }) {
    const tell = () => {
      send({ id, item: {} });
      return hang();
    };
    signal.addEventListener('abort', tell);
    return tell();
  },
  async acquire(request, _, view) {
    const { names } = request;
    if (names.length === 1) return keep(request, await view.acquire(names[0]!, optionsOf(request)));
    return keep(request, await view.acquireAll(names, optionsOf(request)));
  },
  async elect(request, _, view) {
    const { lease } = await view.elect(request.name, request.value, optionsOf(request));
    return keep(request, lease);
  },
  block(request, _, view) {
    return view.withLock(request.name, optionsOf(request), async ({ token, signal }) => {
      const end = once(blocks, 'end');
      signal.addEventListener('abort', () => send({ id: request.id, item: { token: 0 } }));
      send({ id: request.id, item: { token } });
      await end;
    });
  },
  end_blocks: () => void blocks.emit('end'),
  abort: ({ target }) => aborts.get(target)?.abort(),
  state: (_, lease) => ({ held: isHeld(lease), remaining_ms: lease.remainingMs() }),
  spin({ id }, lease) {
    const startMs = performance.now();
    let heldAtMs = startMs;
    send({ id, item: {} });
    for (let nowMs = startMs; isHeld(lease); nowMs = performance.now()) heldAtMs = nowMs;
    return { held_for_ms: heldAtMs - startMs };
  },
  async on_lost({ id }, { signal }) {
    if (!signal.aborted) await once(signal, 'abort');
    send({ id, item: {} });
  },
  async release(_, lease) {
    await lease.release({ deadlineMs });
  },
  async get(request, _, view) {
    const { name, holders, waiters } = await view.get(request.name, { deadlineMs });
    return { name, tokens: holders.map(({ token }) => token), waiters };
  },
  async watch({ id, name, revision }, _, view) {
    for await (const item of view.watch(name, { fromRevision: revision })) {
      if ('token' in item) send({ id, item });
    }
  },
  async watch_prefix({ id, name }, _, view) {
    for await (const item of view.watchPrefix(name, { snapshot: true })) {
      const names = item.type === 'snapshot' ? item.locks.map((lock) => lock.name) : [];
      if (item.type !== 'progress') send({ id, item: { ...item, names } });
    }
  },
  detach: async (_, lease) => ({ ticket: await lease.detach({ deadlineMs }) }),
  async resume(request, _, view) {
    return keep(request, await view.resume(request.ticket, { deadlineMs }));
  },
  async observe({ id, name }, _, locks) {
    for await (const view of locks.observe(name)) {
      send({ id, item: view.type === 'leader' ? view : { token: 0, value: '' } });
    }
  },
  async guarded({ database, sql }, lease) {
    // Only the contention run needs these, and loading them would slow every scenario.
    const { Pool } = (await import('pg')).default;
    const { fenceOf, PostgresGuard } = await import('../../../src/guards/index.js');
    pool ??= new Pool({ connectionString: database }).on('error', () => undefined);
    const guard = new PostgresGuard<pg.PoolClient>(pool);
    const { rows } = await guard.transaction(fenceOf(lease), (each) => each.query(sql));
    return { value: rows[0].value };
  },
  close: ({ release_all }) =>
    client.close({ deadlineMs, ...(release_all && { releaseAll: true }) }),
  proclaim: ({ value }, lease) => lease.renew({ metadata: value, deadlineMs }),
};

async function serve(request: Request): Promise<void> {
  const { id, op } = request;
  aborts.set(id, new AbortController());
  try {
    const result = await OPERATIONS[op]!(request, leases.get(request.lease)!, viewOf(request));
    send({ id, result: result ?? {} });
  } catch (error) {
    const { code, message, details } = error as Partial<HoldfastError>;
    send({ id, error: { code, message, field: details?.field ?? '' } });
  }
  aborts.delete(id);
}

for await (const line of createInterface(process.stdin)) void serve(JSON.parse(line));
process.exit();
