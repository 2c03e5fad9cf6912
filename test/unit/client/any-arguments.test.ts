/**
 * Every public method, called with arbitrary values: it works or fails with a HoldfastError. What
 * it refuses it has not sent, what it sends a real node's decoder accepts, and nothing stays held.
 */

import t from 'tap';
import { Admin } from '../../../src/client/admin.js';
import { connectWith } from '../../../src/client/connect.js';
import * as api from '../../../src/client/index.js';
import { ACQUIRE_OPTIONS } from '../../../src/client/options.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { fc } from '../../repo/fast-check.js';
import { sized } from '../../repo/size.js';
import { advanced, connected, watchRejections } from './fixture.js';

const unhandled = watchRejections();
const ID = 'ab'.repeat(16);
const SAID = { actor: 'me', reason: 'why', requestId: 'r', deadlineMs: 500 };
const CALL = { deadlineMs: 500 };
const ACQUIRE = {
  ...Object.fromEntries(ACQUIRE_OPTIONS.map((name) => [name, undefined])),
  waitMs: 0,
};
const WATCH = { fromRevision: 1, snapshot: false, recovers: true, signal: undefined };
const PAGES = { pageSize: 5, ...CALL };
const work = (): string => 'done';

/** A valid call of each method; the property replaces one argument or one option of it. */
const CALLS: Record<string, Record<string, unknown[]>> = {
  Namespace: {
    acquire: ['a', ACQUIRE],
    tryAcquire: ['a', { ...ACQUIRE, session: null }],
    withLock: ['a', ACQUIRE, work],
    acquireAll: [['a', 'b'], ACQUIRE],
    withLocks: [['a', 'b'], ACQUIRE, work],
    withOwner: ['me', work],
    acquireInOrder: [['a', 'b'], { ttlMs: 5_000, session: undefined, signal: undefined, ...CALL }],
    get: ['a', { stale: true, atLeastRevision: 1, ...CALL }],
    list: ['a', { stale: true, after: 'a', ...PAGES }],
    check: ['a', 1, CALL],
    watch: ['a', WATCH],
    watchPrefix: ['a', WATCH],
    elect: ['a', 'me', ACQUIRE],
    observe: ['a', { signal: undefined }],
    namespace: ['a/'],
    resume: [`hft1.${ID}.${ID}`, CALL],
  },
  Client: {
    takeOverSession: [{ id: ID, secret: ID }, CALL],
    openSession: [{ ttlMs: 5_000, metadata: 'm', ...CALL }],
    lookup: [{ session: ID, sequence: 1 }, CALL],
    explain: [{ name: 'a', request: 'r', lease: undefined, session: undefined, ...CALL }],
    history: [
      {
        name: 'a',
        prefix: undefined,
        at: undefined,
        since: 0,
        until: 'now',
        limit: 1,
        after: null,
        ...CALL,
      },
    ],
    audit: [
      { prefix: 'a', from: 1, checkpoint: undefined, follows: false, signal: null, ...PAGES },
    ],
    status: [CALL],
    members: [CALL],
    ping: [CALL],
    shard: ['main'],
    shards: [CALL],
    shardOf: ['a', CALL],
    transferLeadership: [2, CALL],
    close: [CALL],
  },
  Admin: {
    forceRelease: ['a', { lease: ID, token: 1, any: false }, SAID],
    disable: [{ name: 'a', prefix: undefined }, SAID],
    enable: [{ prefix: 'a' }, SAID],
    expireSession: [ID, SAID],
    shortenGrace: [0, SAID],
    reportRefusal: ['a', { token: 1, mark: 2, refusals: 1, guard: 'g' }, CALL],
    sessions: [PAGES],
    waits: [PAGES],
    connections: [PAGES],
    watches: [PAGES],
  },
  Lease: {
    ready: [undefined],
    renew: [{ ttlMs: 5_000, metadata: 'm', ...CALL }],
    release: [{ unfinished: true, ...CALL }],
    detach: [CALL],
    upgrade: [CALL],
    downgrade: [CALL],
    dispose: [undefined],
    remainingMs: [undefined],
  },
  Session: { ready: [undefined], close: [CALL], detach: [undefined], remainingMs: [undefined] },
  Leadership: { proclaim: ['me'], resign: [CALL], ready: [undefined], remainingMs: [undefined] },
  LeaseSet: { get: ['held'], release: [CALL], ready: [undefined], remainingMs: [undefined] },
};

/** Every second view is the client itself. */
let views = 0;
const OWNERS: Record<string, (client: api.Client) => Promise<object>> = {
  Client: async (client) => client,
  Namespace: async (client) => (views++ % 2 === 0 ? client : client.namespace('n/')),
  Admin: async (client) => client.admin,
  Lease: (client) => client.acquire('held', { detachable: true }),
  Session: (client) => client.openSession(),
  Leadership: (client) => client.elect('held', 'me'),
  LeaseSet: (client) => client.acquireInOrder(['held']),
};

function fail(): never {
  throw new Error('from the caller');
}

const ODD = [
  ...[null, undefined, 0, -1, 1.5, Number.NaN, Number.POSITIVE_INFINITY, 2 ** 53, 5n, true],
  ...['', '5s', '\0', '\ud800', 'x'.repeat(2_000), Symbol('s'), work, Object.create(null)],
  ...[[], [null], [Symbol('s')], { length: 16 }, new Uint16Array(16), Promise.resolve(1)],
  ...[new AbortController(), { aborted: false }, { toString: fail }],
  new Proxy({}, { get: fail, has: fail, ownKeys: fail }),
];
const anyValue = fc.anything({
  withBigInt: true,
  withBoxedValues: true,
  withDate: true,
  withMap: true,
  withNullPrototype: true,
  withSet: true,
  withTypedArray: true,
  withUnicodeString: true,
});

/** Each way to put `value` into a valid call. */
function variants(valid: unknown[], value: unknown): unknown[][] {
  return valid.flatMap((argument, at) => {
    const names = typeof argument === 'object' ? Object.keys(argument ?? {}) : [];
    // An unlimited wait is valid, and would wait for the lease of an earlier call.
    const isEndless = (name: string) => name === 'waitMs' && value === Number.POSITIVE_INFINITY;
    const changed = names
      .filter((name) => !isEndless(name))
      .map((name) => Object.assign(Array.isArray(argument) ? [] : {}, argument, { [name]: value }));
    return [value, ...changed].map((other) => valid.with(at, other));
  });
}

/** Commands that the fake cluster does not have are refused with CONFLICT. */
const KNOWN: readonly number[] = [
  ...[CommandKind.Hello, CommandKind.Ping, CommandKind.Acquire, CommandKind.Renew],
  ...[CommandKind.Release, CommandKind.Cancel, CommandKind.SessionOpen, CommandKind.SessionRenew],
  ...[CommandKind.SessionClose, CommandKind.SessionAttach],
];

async function settled(call: () => unknown): Promise<unknown> {
  try {
    const result = await call();
    if (Symbol.asyncIterator in Object(result)) {
      for await (const _ of result as AsyncIterable<unknown>) break;
    }
    return undefined;
  } catch (error) {
    return error;
  }
}

/** Returns how many of the calls were refused. Throws when one breaks a rule. */
async function callWith(kind: string, method: string, calls: unknown[][]): Promise<number> {
  const { clock, cluster, client } = await connected(1);
  cluster.interfere = ({ command }) =>
    KNOWN.includes(command) ? undefined : { reply: cluster.refused(ErrorCode.Conflict) };
  const owner = await advanced(clock, OWNERS[kind]!(client));
  let refused = 0;
  for (const given of calls) {
    const sent = cluster.requests.length;
    const call = (): unknown => Reflect.apply(Reflect.get(owner, method), owner, given);
    const error = await advanced(clock, settled(call));
    if (error !== undefined && !api.isHoldfastError(error)) throw error;
    const isRefused = api.isHoldfastError(error, 'BAD_REQUEST') && error.details.field !== 'ttl_ms';
    if (isRefused && cluster.requests.length > sent) throw new Error(`sent: ${error.message}`);
    if (isRefused) refused += 1;
  }
  await advanced(clock, client.close({ releaseAll: true }));
  const malformed = cluster.requests.find(({ fault }) => fault !== '');
  if (malformed !== undefined) throw new Error(`a node refuses the field ${malformed.fault}`);
  const passedOn = kind === 'Lease' && method === 'detach' ? 1 : 0;
  if (cluster.live.length > passedOn || clock.timers > 0)
    throw new Error('something was left behind');
  return refused;
}

t.test('the table has every public method', async (t) => {
  for (const [kind, methods] of Object.entries(CALLS)) {
    const { prototype } = { ...api, Admin }[kind as 'Client'];
    const names = Object.entries(Object.getOwnPropertyDescriptors(prototype))
      .filter(([name, { value }]) => typeof value === 'function' && name !== 'constructor')
      .map(([name]) => name);
    t.strictSame(Object.keys(methods).sort(), names.sort());
  }
});

for (const [kind, methods] of Object.entries(CALLS)) {
  for (const [method, valid] of Object.entries(methods)) {
    t.test(`${kind}.${method} takes any arguments`, async (t) => {
      t.equal(await callWith(kind, method, [valid]), 0, 'the valid call is not refused');
      const odd = ODD.flatMap((value) => variants(valid, value));
      t.equal((await callWith(kind, method, odd)) > 0, valid[0] !== undefined);
      const property = fc.asyncProperty(anyValue, async (value) => {
        await callWith(kind, method, variants(valid, value));
      });
      await fc.assert(property, { numRuns: sized(8, 300) });
    });
  }
}

t.test('connect takes any arguments', async (t) => {
  const { clock, cluster } = await connected(1);
  const valid = { endpoints: cluster.endpoints, clientName: 'me', needs: 'node', ...CALL };
  const options = { ...valid, clusterId: undefined, tracerProvider: undefined };
  const fixture = { clock, dial: cluster.network.dial };
  const values = [...ODD, ...fc.sample(anyValue, sized(20, 500))];
  for (const [given] of values.flatMap((value) => variants([options], value))) {
    const connecting = connectWith(given as api.ConnectOptions, fixture);
    const error = await advanced(
      clock,
      settled(() => connecting.then((client) => client.close())),
    );
    if (error !== undefined && !api.isHoldfastError(error)) throw error;
  }
  t.strictSame(
    cluster.requests.map(({ fault }) => fault).filter((fault) => fault !== ''),
    [],
  );
});

t.test('no rejection went unhandled', async (t) => t.strictSame(unhandled, []));
