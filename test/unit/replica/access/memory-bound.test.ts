/** The bound on the lock state: what is refused at it, and what goes on. */
import t from 'tap';
import { Commands } from '../../../../src/schema/commands.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import type { PackValue } from '../../../../src/wire/msgpack/writer.js';
import { type Caller, LoneLeader, outcomeOf, tally, times } from './lone-leader.js';

const BOUND = 1 << 19;
const metadata = new Uint8Array(1_024);

function bounded(): LoneLeader {
  return new LoneLeader({ resultRetentionMs: 1_000 }, Infinity, null, 1, BOUND);
}

const stateBytes = (node: LoneLeader) => node.replica.summary().counters['state_bytes']!;
const longName = (name: string) => name.padEnd(512, '.');
const release = (lease: unknown) => operationOf(Commands.Release, { lease: lease as Uint8Array });

/** Asks for about twice what fits, in one frame. */
function fill(node: LoneLeader, caller: Caller, prefix: string) {
  const acquires = times(500, (at) => node.acquire(longName(`${prefix}${at}`), { metadata }));
  const replies = caller.burst(acquires);
  return { acquires, replies, leases: replies.filter(({ code }) => code === 0) };
}

t.test('one burst cannot pass the bound, whatever it asks for', async (t) => {
  const more = (at: number) => times(31, (each) => longName(`${at}/${each}`));
  const kinds = {
    leases: (node, at) => node.acquire(longName(`${at}`), { metadata }),
    owned: (node, at) => node.acquire(`${at}`, { owner: `${at}`.padEnd(128, '.'), metadata }),
    waits: (node) => node.acquire('busy', { metadata, waitMs: 60_000 }),
    shares: (node) => node.acquire('shared', { metadata, mode: 1 }),
    sets: (node, at) => node.acquire(`${at}`, { moreNames: at < 30 ? more(at) : ['busy'] }),
    sessions: (node) => operationOf(Commands.SessionOpen, { metadata }, { request: node.id() }),
  } satisfies Record<string, (node: LoneLeader, at: number) => unknown>;
  for (const [kind, make] of Object.entries(kinds)) {
    const node = bounded();
    const replies = node.root.burst(times(500, (at) => make(node, at)));
    t.equal(outcomeOf(replies.at(-1)!), 'LIMIT memory', kind);
    const share = stateBytes(node) / BOUND;
    t.ok(share > 0.7 && share < 1.05, `${kind} take ${share} of the bound`);
  }
});

t.test('at the bound, holders and operators go on, and a release makes room', async (t) => {
  const node = bounded();
  const { acquires, replies, leases } = fill(node, node.root, '');
  t.match(replies.at(-1)?.message, /^the cluster has reached its limit of \d+ MiB.*memory-max/);
  t.equal(outcomeOf(node.root.call(node.acquire('more'))), 'LIMIT memory');
  t.strictSame(node.root.call(acquires[0]!).fields, replies[0]!.fields, 'a retry has its grant');
  const lease = leases[0]!.fields[0] as Uint8Array;
  t.equal(outcomeOf(node.root.call(operationOf(Commands.Renew, { lease }))), 'OK');
  t.equal(outcomeOf(node.ask(Commands.Disable, { name: 'stuck' })), 'OK');
  const released = node.root.burst(leases.slice(0, 50).map(({ fields }) => release(fields[0])));
  t.strictSame(tally(released), { OK: 50 });
  t.equal(outcomeOf(node.root.call(node.acquire('more'))), 'OK');
});

t.test('idle locks never stop the cluster', async (t) => {
  const node = bounded();
  for (let round = 0; round < 12; round += 1) {
    const { leases } = fill(node, node.root, `${round}/`);
    t.ok(leases.length > 100, `${leases.length} leases in round ${round}`);
    node.root.burst(leases.map(({ fields }) => release(fields[0])));
    node.pass(2_000);
  }
});

t.test('a tenant leaves a quarter to the others, also after a restart', async (t) => {
  const node = bounded().enable();
  const [noisy, quiet] = [node.principal('noisy'), node.principal('quiet')];
  const { replies } = fill(node, node.connect(noisy), 'n');
  t.match(replies.at(-1)?.message, /^the principal noisy has reached its share of .* memory/);
  node.start(true);
  node.lead();
  t.equal(outcomeOf(node.connect(noisy).call(node.acquire('more'))), 'LIMIT memory');
  t.ok(fill(node, node.connect(quiet), 'q').leases.length > 25);
});

t.test('renewals with longer metadata count against the share of their tenant', async (t) => {
  const node = bounded().enable();
  const noisy = node.connect(node.principal('noisy'));
  const quiet = node.connect(node.principal('quiet'));
  const leases = noisy
    .burst(times(600, (at) => node.acquire(`${at}`, { ttlMs: 60_000 })))
    .map(({ fields }) => fields[0] as Uint8Array);
  node.pass(2_000);
  const renew = (lease: Uint8Array, bytes: number) =>
    operationOf(Commands.Renew, { lease, metadata: new Uint8Array(bytes) });
  const outcomes = leases.map((lease) => outcomeOf(noisy.call(renew(lease, 1_024))));
  t.strictSame([outcomes[0], outcomes.at(-1)], ['OK', 'LIMIT memory']);
  t.equal(outcomeOf(quiet.call(node.acquire('quiet'))), 'OK');
  t.equal(outcomeOf(noisy.call(renew(leases[0]!, 1_024))), 'OK', 'metadata of the same length');
  t.equal(outcomeOf(noisy.call(renew(leases.at(-1)!, 64))), 'OK', 'short metadata');
});

t.test('a take-over works at the bound, but repeating it cannot outgrow it', async (t) => {
  const node = new LoneLeader({}, Infinity, null, 1, BOUND);
  let reply = node.root.call(
    operationOf(Commands.SessionOpen, { metadata }, { request: node.id() }),
  );
  fill(node, node.root, '');
  let count = 0;
  for (; count < 500 && reply.code === 0; count += 1) {
    const [session, secret] = reply.fields as [Uint8Array, Uint8Array];
    const envelope = { session, request: node.id() };
    reply = node.root.call(operationOf(Commands.SessionTakeOver, { secret }, envelope));
  }
  t.ok(count > 10, `${count} take-overs`);
  t.equal(outcomeOf(reply), 'LIMIT memory');
  t.ok(stateBytes(node) < 1.15 * BOUND);
});

t.test('a few leases that are left of many count for no more than their size', async (t) => {
  const node = new LoneLeader({ resultRetentionMs: 1_000 }, Infinity, null, 1, 12 << 20);
  const send = (operations: PackValue[][]) =>
    times(Math.ceil(operations.length / 500), (at) =>
      node.root.burst(operations.slice(500 * at, 500 * (at + 1))),
    ).flat();
  const kept: Uint8Array[] = [];
  let busy = send(times(4_000, (at) => node.acquire(`${at}`, { metadata, ttlMs: 600_000 }))).map(
    ({ fields }) => fields[0] as Uint8Array,
  );
  for (const length of [890, 760, 630, 510, 440, 380]) {
    kept.push(...busy.filter((_, at) => at % 200 === 0));
    busy = busy.filter((_, at) => at % 200 !== 0);
    const shorter = metadata.subarray(0, length);
    send(busy.map((lease) => operationOf(Commands.Renew, { lease, metadata: shorter })));
  }
  send(busy.map(release));
  node.pass(2_000);
  t.ok(stateBytes(node) < 1 << 20, `${kept.length} leases count as ${stateBytes(node)} bytes`);
  t.same(tally(send(kept.map(release))), { OK: kept.length });
});

type Flood = (node: LoneLeader, caller: Caller) => void;

/** Requests that the bound itself lets pass. Each leaves a stored result or longer metadata. */
const FLOODS: Record<string, Flood> = {
  cancels: (node, caller) => {
    const cancel = () => operationOf(Commands.Cancel, { target: node.id().padEnd(64, '.') });
    for (let round = 0; round < 6; round += 1) caller.burst(times(500, cancel));
  },
  'take-overs': (node, caller) => {
    const open = operationOf(Commands.SessionOpen, { metadata }, { request: node.id() });
    let [session, secret] = caller.call(open).fields as [Uint8Array, Uint8Array];
    for (let round = 0; round < 600; round += 1) {
      const head = { request: node.id(), session };
      const reply = caller.call(operationOf(Commands.SessionTakeOver, { secret }, head));
      if (reply.code !== 0) return;
      [session, secret] = reply.fields as [Uint8Array, Uint8Array];
    }
  },
  'leases, then cancels, then short metadata': (node, caller) => {
    const leases: Uint8Array[] = [];
    for (let round = 0; round < 8; round += 1) {
      const replies = caller.burst(times(500, () => node.acquire(node.id(), { ttlMs: 600_000 })));
      for (const { code, fields } of replies) if (code === 0) leases.push(fields[0] as Uint8Array);
      node.pass(1_500);
    }
    FLOODS['cancels']?.(node, caller);
    const short = { metadata: new Uint8Array(64) };
    const renewals = leases.map((lease) => operationOf(Commands.Renew, { lease, ...short }));
    if (caller.burst(renewals).some(({ code }) => code !== 0)) throw new Error('a renewal failed');
  },
};

for (const [name, flood] of Object.entries(FLOODS)) {
  t.test(`a tenant cannot fill the bound with ${name}`, async (t) => {
    const node = bounded().enable();
    const [noisy, quiet] = ['noisy', 'quiet'].map((each) => node.connect(node.principal(each)));
    flood(node, noisy as Caller);
    t.ok(stateBytes(node) > BOUND / 2, `${stateBytes(node) / BOUND} of the bound`);
    const { code, fields } = (quiet as Caller).call(node.acquire('quiet'));
    t.equal(code, 0);
    const head = { request: node.id() };
    const lease = fields[0] as Uint8Array;
    t.equal(quiet?.call(operationOf(Commands.Release, { lease }, head)).code, 0);
  });
}

/** A tenant with leases and sessions, whose results others have left no room for. */
function crowdedOut() {
  const node = new LoneLeader({}, Infinity, null, 1, BOUND).enable();
  const tenant = node.connect(node.principal('tenant'));
  const leases = tenant.burst(times(200, () => node.acquire(node.id(), { ttlMs: 600_000 })));
  const open = () => operationOf(Commands.SessionOpen, {}, { request: node.id() });
  const sessions = tenant.burst(times(5, open));
  for (const name of ['b', 'c', 'd', 'e']) fill(node, node.connect(node.principal(name)), name);
  const idsOf = (replies: typeof leases) => replies.map(({ fields }) => fields[0] as Uint8Array);
  const end = (lease: Uint8Array) =>
    operationOf(Commands.Release, { lease }, { request: node.id() });
  return { node, tenant, leases: idsOf(leases), sessions: idsOf(sessions), end };
}

t.test('a tenant can release and close what it has, however much the others hold', async (t) => {
  const { node, tenant, leases, sessions, end } = crowdedOut();
  const close = (session: Uint8Array) =>
    operationOf(Commands.SessionClose, {}, { session, request: node.id() });
  t.same(tally(tenant.burst([...sessions.map(close), ...leases.map(end)])), { OK: 205 });
});

t.test('repeated releases of one lease cannot fill the bound', async (t) => {
  const { tenant, leases, end } = crowdedOut();
  const repeat = () => tally(tenant.burst(times(100, () => end(leases[0] as Uint8Array))));
  t.same(repeat(), { OK: 1, 'LIMIT results': 99 });
  t.same(repeat(), { 'LIMIT results': 100 });
});
