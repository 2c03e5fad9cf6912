/** A change that can widen access expires with its call, in the time of each shard. */
import t from 'tap';
import type { Client } from '../../../../src/client/client.js';
import { ShardLink } from '../../../../src/ops/shards/link.js';
import { COMMAND_ROWS, Commands, isConfigChange } from '../../../../src/schema/commands.js';
import type { CommandRow } from '../../../../src/schema/define.js';
import { HEAD_ROWS } from '../../../../src/schema/fields.js';
import { NOT_AFTER } from '../../../../src/schema/not-after.js';
import type { PackValue } from '../../../../src/wire/msgpack/writer.js';
import { outcomeOf } from '../../replica/access/lone-leader.js';
import type { FakeRequest } from '../fake-network.js';
import { type LoneShard, loneShards, WHO } from './lone-shards.js';

const { RoleGrant } = Commands;
const RULE = { verbs: ['lock'], prefix: 'a/' } as const;
const FORGOTTEN_MS = 61_000;

function sentTo({ requests }: LoneShard, row: CommandRow): PackValue[][] {
  return requests
    .filter(({ command }) => command === row.number)
    .map(({ elements }) => elements as PackValue[]);
}

function notAfterOf(elements: readonly unknown[], row: CommandRow = RoleGrant): unknown {
  return elements[HEAD_ROWS.length + row.fields.indexOf(NOT_AFTER)];
}

function timesAt(shard: LoneShard, row: CommandRow = RoleGrant): unknown[] {
  return sentTo(shard, row).map((elements) => notAfterOf(elements, row));
}

/** Lets `handle` deliver the first grant that can take effect. */
function intercept(shard: LoneShard, handle: (request: FakeRequest) => void): void {
  const deliver = shard.onRequest.bind(shard);
  shard.onRequest = (request) => {
    if (request.command !== RoleGrant.number || notAfterOf(request.elements) === 0)
      return deliver(request);
    shard.onRequest = deliver;
    handle(request);
  };
}

async function connected(
  prepare: (shards: ReturnType<typeof loneShards>) => void = () => undefined,
) {
  const shards = loneShards();
  prepare(shards);
  const client = await shards.connect();
  return {
    ...shards,
    client,
    grant: (more = {}) => client.auth.grant('app', RULE, { ...WHO, ...more }),
  };
}

const ISSUER = { issuer: 'i', audience: 'a', jwksUrl: 'https://127.0.0.1/keys' };
const WIDENINGS: readonly [CommandRow, (client: Client) => Promise<unknown>][] = [
  [RoleGrant, ({ auth }) => auth.grant('app', RULE, WHO)],
  [Commands.PrincipalSet, ({ auth }) => auth.setPrincipal('ann', { roles: ['admin'] }, WHO)],
  [Commands.TokenAdd, ({ auth }) => auth.createToken('ann', {}, WHO)],
  [Commands.IssuerSet, ({ auth }) => auth.setIssuer('ci', ISSUER, WHO)],
  [
    Commands.BindingSet,
    ({ auth }) => auth.bind('ann', { issuerName: 'ci', value: 'v', wide: true }, WHO),
  ],
  [Commands.AuthEnable, ({ auth }) => auth.enable({ anonymousRole: 'admin' }, WHO)],
  [Commands.AuthDisable, ({ auth }) => auth.disable(WHO)],
  [Commands.Enable, ({ admin }) => admin.enable({ name: 'x' }, WHO)],
  [
    Commands.QuotaSet,
    ({ quotas }) => quotas.set({ scope: 'principal', subject: 'ann' }, { leases: 9 }, WHO),
  ],
  [Commands.PolicySet, ({ policies }) => policies.set('a/', { holdMsMax: 5_000 }, WHO)],
  [Commands.SettingsSet, ({ settings }) => settings.set({ tls: 'optional' }, WHO)],
];

t.test('every change of the configuration expires, unless it only takes away', async (t) => {
  const covered = WIDENINGS.map(([row]) => row);
  const others = COMMAND_ROWS.filter(
    (row) => isConfigChange(row) && row.isLogged && !row.isInternal && !covered.includes(row),
  );
  t.strictSame(
    others.map(({ name }) => name),
    [
      'disable',
      'principal_remove',
      'token_revoke',
      'role_revoke',
      'role_remove',
      'issuer_remove',
      'binding_remove',
    ],
  );
  t.notOk(others.some(({ fields }) => fields.includes(NOT_AFTER)));
  const { client, main, run } = await connected();
  for (const [, change] of WIDENINGS) await run(change(client));
  main.node.pass(FORGOTTEN_MS);
  for (const row of covered) {
    const late = main.node.root.burst(sentTo(main, row)).map(outcomeOf);
    t.strictSame(late, ['DEADLINE_PASSED', 'DEADLINE_PASSED'], row.name);
  }
});

t.test(
  'turning authentication on without a role for anonymous callers never expires',
  async (t) => {
    const { client, main, run } = await connected(({ main }) =>
      main.node.principal('root', 'admin'),
    );
    await run(client.auth.enable({}, WHO));
    t.strictSame(timesAt(main, Commands.AuthEnable), [undefined]);
  },
);

t.test('a late copy does not undo a revocation, and a retry keeps its time', async (t) => {
  const { client, main, run, grant } = await connected();
  intercept(main, (request) => {
    main.loses = request.command;
    main.onRequest(request);
    main.node.pass(500);
  });
  await run(grant());
  t.strictSame(sentTo(main, RoleGrant).slice(-2), [main.lost, main.lost]);
  await run(client.auth.removeRole('app', WHO));
  main.node.pass(FORGOTTEN_MS);
  t.equal(outcomeOf(main.node.root.call(main.lost)), 'DEADLINE_PASSED');
  t.equal(outcomeOf(main.node.ask(Commands.RoleRemove, { subject: 'app' })), 'BAD_REQUEST role');
});

t.test('a new call with the same request id gets the first result', async (t) => {
  const { client, main, run, fails, grant } = await connected();
  const policy = () => client.policies.set('a/', { holdMsMax: 5_000 }, { ...WHO, requestId: 'p' });
  for (const change of [() => grant({ requestId: 'g' }), policy]) {
    const first = await run(change());
    main.node.pass(20_000);
    t.strictSame(await run(change()), first);
  }
  await fails(grant({ requestId: 'g', reason: 'another' }), 'REQUEST_MISMATCH');
});

t.test('a change works in an idle cluster, and with the least notAfterMsAhead', async (t) => {
  const { client, main, run, grant } = await connected(({ main }) => main.node.pass(FORGOTTEN_MS));
  await run(client.settings.set({ notAfterMsAhead: 1_000 }, WHO));
  t.ok((await run(grant({ deadlineMs: 60_000 }))).revision);
  const far = main.node.ask(Commands.AuthDisable, { notAfter: 1e9 });
  t.equal(outcomeOf(far), 'BAD_REQUEST not_after');
});

t.test('an expired change says so, and whether an attempt may have taken effect', async (t) => {
  const { main, fails, grant } = await connected();
  intercept(main, (request) => {
    main.node.pass(10_000);
    main.onRequest(request);
  });
  const { message, outcome } = await fails(grant(), 'DEADLINE_PASSED');
  t.match(message, /^the change arrived too late: not_after is \d+, and the cluster time is \d+/);
  t.equal(outcome, 'none');
  intercept(main, ({ elements, wire }) => {
    main.node.root.call(elements as PackValue[]);
    main.node.pass(FORGOTTEN_MS);
    wire.reset();
  });
  t.equal((await fails(grant(), 'UNKNOWN_OUTCOME')).outcome, 'unknown');
});

t.test('each shard gets its own time', async (t) => {
  const { client, all, main, a, run, grant } = await connected(({ a, join }) => {
    a.node.pass(30_000);
    join();
  });
  await run(grant());
  t.ok(Number(timesAt(a)[1]) - Number(timesAt(main)[1]) > 30_000);
  for (const { node } of all) node.change(Commands.RoleRemove, { subject: 'app' });
  await run(client.shard('a').auth.grant('app', RULE, WHO));
  t.ok(Number(timesAt(a)[3]) > 30_000, 'a client of one shard does the same');
});

t.test('a grant that the shard commands copy expires too', async (t) => {
  const { clock, network, main, run } = loneShards();
  const link = new ShardLink({ ...WHO, clock, dial: network.dial, deadlineMs: 5_000 }, [
    main.address,
  ]);
  await run(link.change(RoleGrant, { subject: 'app', verbs: 'lock' }));
  link.close();
  main.node.pass(FORGOTTEN_MS);
  t.equal(outcomeOf(main.node.root.call(sentTo(main, RoleGrant).at(-1)!)), 'DEADLINE_PASSED');
});

t.test('a revocation does not overtake a grant that was not awaited', async (t) => {
  const { client, main, run, grant } = await connected();
  await run(grant());
  await run(Promise.all([grant(), client.auth.removeRole('app', WHO)]));
  t.equal(outcomeOf(main.node.ask(Commands.RoleRemove, { subject: 'app' })), 'BAD_REQUEST role');
});

t.test('a grant that gets no answer does not keep a revocation from being sent', async (t) => {
  const { client, main, run, grant } = await connected();
  await run(grant());
  const deliver = main.onRequest.bind(main);
  main.onRequest = (request) => void (request.command === RoleGrant.number || deliver(request));
  grant({ deadlineMs: 60_000 }).catch(() => undefined);
  t.ok((await run(client.auth.removeRole('app', WHO))).revision);
});
