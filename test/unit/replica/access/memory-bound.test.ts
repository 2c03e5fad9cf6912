/** The bound on the lock state: what is refused at it, and what goes on. */
import t from 'tap';
import { Commands } from '../../../../src/schema/commands.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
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
