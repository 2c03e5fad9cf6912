/**
 * One tenant sends ten times its rate, two never acknowledge their results and one leaves lock
 * delays behind, while another stays in its quota. The full size goes on for two minutes after all
 * four were refused, with the default bounds.
 */

import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { anonymousMibOf } from '../../../loadtest/meters/gauges.js';
import { connectWith } from '../../../src/client/connect.js';
import { dialWith } from '../../../src/client/connection/tcp.js';
import { connect } from '../../../src/client/index.js';
import { SystemClock } from '../../../src/client/time/clock.js';
import { Commands } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { Mode } from '../../../src/schema/primitives.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import type { Reply } from '../../../src/wire/client/reply-decoder.js';
import type { Dial } from '../../../src/wire/client/transport.js';
import { sized } from '../../repo/size.js';
import { Cluster } from '../harness/cluster.js';
import { TERMS, TestIssuer } from '../harness/issuer.js';
import { waitFor } from '../harness/wait-for.js';
import { HttpSession } from '../http/wait-routes.js';
import { NoisyTenant } from './noisy-tenant.js';
import { bearer, Operator } from './operator.js';
import { replyReader, Wire } from './wire.js';

const RUN_MS = sized(2_000, 120_000);
const RATE = sized(100, 2_000);
const PATIENT = { deadlineMs: 60_000 };
const TICK_MS = 20;
const DELAYS_QUOTA = 10;
const RESULTS_QUOTA = sized(1_000, 50_000);
const SESSION_RESULTS_MAX = sized(10_000, 1_000_000);
/** Each stored refusal holds this much of the holder's metadata, and so counts five times. */
const METADATA = 'x'.repeat(1_024);

const settings = sized({ leaseTtlMsDefault: 600_000, sessionTtlMsDefault: 600_000 }, {});
const cluster = await Cluster.start({ test: t, nodes: 3, settings, hasSteadyLeader: true });
const operator = await Operator.of(t, cluster);
const leader = await cluster.leader();
await operator.grant('app', 'lock,watch');
await operator.enable();
await operator.change('/v1/settings', { changes: `sessionResultsMax=${SESSION_RESULTS_MAX}` });

/** These tenants log in with JSON Web Tokens. */
const WORKLOADS = ['flood', 'linger', 'polite'];
const issuer = new TestIssuer();
await operator.change('/v1/auth/issuers/ci', { ...TERMS, jwks: issuer.jwks });

async function tenant(subject: string, quota: object): Promise<string> {
  await operator.change('/v1/quotas', { scope: 'tenant', subject, ...quota });
  const token = await operator.principal(subject, 'app', subject);
  if (!WORKLOADS.includes(subject)) return token;
  await operator.change(`/v1/auth/principals/${subject}/bind`, {
    issuer_name: 'ci',
    value: subject,
  });
  return issuer.token(subject);
}

/** A connection that counts its replies, and keeps none. */
class Abuser {
  served = 0;
  limited = 0;
  readonly wire: Wire;

  constructor(nodeId = leader) {
    this.wire = Wire.tcp(cluster.endpoint(nodeId));
  }

  async count(replies: Promise<Reply>[]): Promise<void> {
    for (const { code } of await Promise.all(replies)) {
      if (code === ErrorCode.Limit) this.limited += 1;
      else this.served += 1;
    }
    this.wire.replies.length = 0;
  }
}

let isOver = false;

/** It comes over a relay that an administrator has opened, which must not lift its quota. */
async function flood(abuser: Abuser): Promise<void> {
  await abuser.wire.hello(operator.token);
  const { code } = await abuser.wire.relay();
  if (code !== ErrorCode.Ok) throw new Error(`the relay was refused with ${code}`);
  await abuser.wire.hello(await tenant('flood', { rate: RATE }));
  const startedMs = performance.now();
  for (let sent = 0; !isOver; await delay(TICK_MS)) {
    const due = Math.min(10 * RATE, (10 * RATE * (performance.now() - startedMs)) / 1_000 - sent);
    const requests = Array.from({ length: due }, () => `flood-${++sent}`);
    const acquire = (request: string) =>
      operationOf(Commands.Acquire, { name: 'busy' }, { request });
    await abuser.count(requests.map((request) => abuser.wire.call(acquire(request))));
  }
}

/** Fills the window of one session after another, and keeps all of them alive. */
async function hoard(abuser: Abuser, name: string, quota: object): Promise<void> {
  const { wire } = abuser;
  await wire.hello(await tenant(name, quota));
  for (let round = 0; !isOver; round += 1, await delay(5 * TICK_MS)) {
    const open = operationOf(Commands.SessionOpen, { ttlMs: 600_000 }, { request: `s-${round}` });
    const session = (await wire.call(open)).fields[0];
    const head = (request: number) =>
      session instanceof Uint8Array ? { request, session } : { request: `${round}-${request}` };
    const acquire = (at: number) => operationOf(Commands.Acquire, { name: 'busy' }, head(at + 1));
    await abuser.count(Array.from({ length: 500 }, (_, at) => wire.call(acquire(at))));
  }
}

const PRIMITIVES = [
  { mode: Mode.Shared, owner: 'linger' },
  { mode: Mode.Semaphore, capacity: 2, holdMsMin: 600_000 },
  { moreNames: ['linger/other'], holdMsMax: 600_000, acceptsHoldMax: true },
];

/** Takes locks with each primitive, and releases them as unfinished so that their delays stay. */
async function linger(abuser: Abuser): Promise<void> {
  const { wire } = abuser;
  await wire.hello(await tenant('linger', { leases: DELAYS_QUOTA }));
  for (let round = 0; !isOver; round += 1, await delay(TICK_MS)) {
    const fields = {
      name: `linger/${round}`,
      ttlMs: 600_000,
      lockDelayMs: 600_000,
      ...PRIMITIVES[round],
    };
    const reply = wire.call(operationOf(Commands.Acquire, fields, { request: `l-${round}` }));
    const [lease] = (await reply).fields;
    if (lease instanceof Uint8Array) {
      await wire.call(operationOf(Commands.Upgrade, { lease }, { request: `u-${round}` }));
      await wire.call(operationOf(Commands.Release, { lease, unfinished: true }));
    }
    await abuser.count([reply]);
  }
}

/** The shipped client. It hides the refusals that it retries, so they are read from its sockets. */
function connectWatched(authToken: string, onReply: (reply: Reply) => void) {
  const dialNode = dialWith({ authToken });
  const dial: Dial = (endpoint, events) => {
    const read = replyReader(onReply);
    return dialNode(endpoint, {
      onOpen: (credential, source) => events.onOpen(credential, source),
      onBytes: (bytes) => {
        read(bytes);
        events.onBytes(bytes);
      },
      onDrain: () => events.onDrain(),
      onClose: (error) => events.onClose(error),
    });
  };
  const options = { endpoints: cluster.endpoints, deadlineMs: PATIENT.deadlineMs };
  return connectWith(options, { clock: new SystemClock(), dial });
}

t.test('a tenant in its quota gets no refusal and loses no lease', async (t) => {
  const authToken = await tenant('polite', { rate: 1_000, leases: 200, results: 1_000 });
  const codes: number[] = [];
  await using client = await connectWatched(authToken, ({ code }) => codes.push(code));
  const held = [await client.acquire('busy', { metadata: METADATA, ...PATIENT })];
  for (let at = 0; at < 100; at += 1)
    held.push(await client.acquire(`held/${at}`, sized<object>(PATIENT, { ttlMs: 5_000 })));
  const relayed = new Abuser(await cluster.follower());
  const abusers = [relayed, new Abuser(), new Abuser(), new Abuser()] as const;
  const running = Promise.all([
    flood(abusers[0]),
    hoard(abusers[1], 'with-quota', { results: RESULTS_QUOTA }),
    hoard(abusers[2], 'without-quota', {}),
    linger(abusers[3]),
  ]);
  const memoryMib: number[] = [];
  let rounds = 0;
  const workUntil = async (isDone: () => boolean): Promise<void> => {
    for (; !isDone(); rounds += 1, await delay(5))
      await client.withLock('work', PATIENT, () => undefined);
    memoryMib.push(anonymousMibOf(cluster.pid(leader)));
  };
  await workUntil(() => abusers.every(({ limited }) => limited > 0));
  for (let quarter = 0; quarter < 4; quarter += 1) {
    const endMs = performance.now() + RUN_MS / 4;
    await workUntil(() => performance.now() > endMs);
  }
  isOver = true;
  await running;
  for (const { wire } of abusers) wire.close();

  t.ok(codes.length > 2 * rounds, `${codes.length} replies in ${rounds} rounds`);
  t.notOk(codes.includes(ErrorCode.Limit), 'no quota or share refused it');
  // A machine that is too slow for the load refuses everybody with OVERLOADED.
  if (sized(false, true)) t.equal(client.counters.retries, 0, 'nothing else refused it');
  t.equal(held.filter(({ signal }) => signal.aborted).length, 0);
  t.equal(abusers[3].served, DELAYS_QUOTA - 1, 'each name of a delay counts as a lease');
  await Promise.all(held.map((lease) => lease.renew(PATIENT)));
  const { principals } = (await operator.get('/v1/auth/principals', leader)).json;
  const results = (name: string) =>
    principals.find((each: { principal: string }) => each.principal === name).usage.results;
  // A result is counted in full only when it is stored, so each one in flight may count five times.
  const slack = 5 * 500;
  t.ok(
    results('with-quota') <= 1.25 * RESULTS_QUOTA + slack,
    `${results('with-quota')} with a quota`,
  );
  t.ok(
    results('without-quota') <= 0.8 * SESSION_RESULTS_MAX + slack,
    `${results('without-quota')} without`,
  );
  for (const { served, limited } of abusers) t.comment(`${served} served, ${limited} refused`);
  t.comment(`the leader's memory at each quarter of the run, MiB: ${memoryMib.join(' ')}`);
  if (sized(false, true)) t.ok(memoryMib[4]! < 1.1 * memoryMib[2]!, 'memory has stopped growing');
});

t.test('a tenant can neither follow nor cancel the waits of another', async (t) => {
  const { http } = operator;
  const base = cluster.httpUrl(await cluster.follower());
  const token = await tenant('waiting', {});
  const other = bearer(await tenant('prying', { results: 16 }));
  await operator.applied();
  const session = await HttpSession.open(http, base, '', bearer(token));
  const stream = await session.watch();
  await session.acquire('private', 'first');
  await session.acquire('private', 'second');
  const pried = await session.watch(base, other);
  t.equal(pried.messages[0]?.data.error.code, 'SESSION_EXPIRED', 'not even with the secret');
  const request_ids = ['second', ...Array.from({ length: 255 }, (_, at) => `${at}`)];
  const { results } = (await http.post(`${base}/v1/requests/cancel`, { request_ids }, other)).json;
  t.equal(results.at(-1).error?.code, 'LIMIT', 'each cancel counts against the quota');
  await session.acquire('private', null, { sequence: 1 });
  const stolen = { ...session.headers, ...other };
  const cancel = `${base}/v1/sessions/${session.id}/cancel`;
  const [cancelled] = (await http.post(cancel, { sequences: [1] }, stolen)).json.results;
  t.equal(cancelled.error.code, 'SESSION_EXPIRED', 'nor can it cancel a sequence');
  const replay = { session_id: session.id, sequence: 1, acknowledged: [0, 2] };
  const replayed = await http.post(`${base}/v1/locks/private/acquire`, replay, stolen);
  t.equal(replayed.json.error.code, 'SESSION_EXPIRED', 'or repeat or acknowledge one');
  t.equal((await operator.get('/v1/locks/private')).json.waiters, 2);
  await operator.change('/v1/auth/principals/waiting/remove');
  await waitFor('the end of the stream', () => stream.isEnded);
  t.equal(stream.events.at(-1)?.data.error.code, 'UNAUTHENTICATED', 'it ends with its credential');
});

t.test('a batch gives a tenant neither more quota nor the leases of another', async (t) => {
  const { http } = operator;
  const base = cluster.httpUrl(await cluster.follower());
  const owner = bearer(await tenant('batch-owner', {}));
  const other = bearer(await tenant('batch-other', { leases: 3 }));
  await operator.applied();
  const send = async (login: Record<string, string>, requests: object[]) => {
    const { results } = (await http.post(`${base}/v1/batch`, { requests }, login)).json;
    return results as { lease_id: string; error?: { code: string } }[];
  };
  const session = await HttpSession.open(http, base, '', owner);
  const own = { name: 'batch/own', request_id: 'shared-id', session_id: session.id };
  const [{ lease_id }] = (await send(session.headers, [{ acquire: own }])) as [
    { lease_id: string },
  ];
  const session_secret = session.headers['holdfast-session-secret'];
  const pried = await send(other, [
    { release: { lease_id } },
    { acquire: { ...own, name: 'batch/in-session', request_id: 'new' }, session_secret },
    { acquire: { name: own.name, request_id: own.request_id } },
  ]);
  const alone = await http.delete(`${base}/v1/leases/${lease_id}`, other);
  const codes = pried.map(({ error }) => error?.code);
  t.strictSame(codes, [alone.json.error.code, 'SESSION_EXPIRED', 'LOCK_BUSY']);
  t.ok((await operator.get('/v1/locks/batch%2Fown')).json.holder, 'the lease is still held');
  const many = Array.from({ length: 20 }, (_, at) => ({ acquire: { name: `batch/${at}` } }));
  const outcomes = (await send(other, many)).map(({ error }) => error?.code ?? 'granted');
  t.strictSame(outcomes.sort(), [...Array(17).fill('LIMIT'), ...Array(3).fill('granted')]);
});

t.test('a watch resumes from the history on disk after take-overs of another tenant', async (t) => {
  const authToken = await tenant('watcher', { rate: 100 });
  const endpoints = [cluster.endpoint(leader)];
  await using client = await connect({ endpoints, authToken, deadlineMs: 60_000 });
  const grant = async (name: string) =>
    (await client.acquire(name, { session: null, ttlMs: 600_000 })).token;
  const before = await grant('watched/before');
  const [token, wire] = [await tenant('noisy', {}), Wire.tcp(cluster.endpoint(leader))];
  t.teardown(() => wire.close());
  await wire.hello(token);
  const noisy = new NoisyTenant({ token, call: (operation) => wire.call(operation), pause: delay });
  await noisy.prepare();
  await noisy.takeOver();
  await noisy.takeOver();
  const after = await grant('watched/after');
  t.ok((await cluster.status(leader)).counters['oldest_revision']! > before, 'it has left memory');
  const granted: number[] = [];
  for await (const item of client.watchPrefix('watched/', { fromRevision: before })) {
    if (item.type === 'granted') granted.push(item.revision);
    if (granted.includes(after)) break;
  }
  t.strictSame(granted, [before, after]);
});
