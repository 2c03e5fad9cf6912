/** Leases that are passed to another process. */
import assert from 'node:assert/strict';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { WHY } from '../../cluster/shards/sharded.js';
import type { Adapter } from '../adapter.js';
import { type Grant, LONG_MS, PATIENCE_MS, PATIENT, type Scenario, type Scene } from '../scene.js';
import { createTenant } from '../tenant.js';

const STALE = { code: 'STALE_TICKET' };
const BAD = { code: 'BAD_REQUEST' };

async function detach(scene: Scene, sender: Adapter, fields: object = {}) {
  const grant = await scene.acquire(sender, { detachable: true, ...fields });
  const { ticket } = await sender.call('detach', { lease: grant.lease });
  assert.equal(await scene.claim(grant), 0, 'the sender still claims the lease');
  return { ...grant, ticket };
}

async function resume(scene: Scene, client: Adapter, ticket: string): Promise<Grant> {
  const grant = await scene.granted(client, client.start('resume', { ticket }));
  assert.ok(await scene.claim(grant), 'the client does not hold the lease that it resumed');
  return grant;
}

function force(scene: Scene): Promise<unknown> {
  return scene.direct.admin.forceRelease(scene.name, { any: true }, { ...WHY, ...PATIENT });
}

/** Starts a resume, and returns once the cluster has carried it out. The relay has the reply. */
async function resumeUnheard(scene: Scene) {
  const client = await scene.connect();
  const { ticket } = await detach(scene, client);
  const replies = scene.traffic.hold('reply', 'take-over');
  const request = client.start('resume', { ticket });
  await scene.reached(replies);
  return { client, request, replies };
}

const SCENARIOS: readonly Scenario[] = [
  {
    id: 'ticket',
    rule: 'a ticket outlasts its sender, and passes the lock on ahead of a waiter',
    async run(scene) {
      const [sender, worker] = await Promise.all([scene.connect(), scene.connect()]);
      const names = [scene.name, `${scene.name}-2`];
      const sent = await detach(scene, sender, { names, lock_delay_ms: LONG_MS });
      assert.match(sent.ticket, /^[\w.]{1,100}$/);
      const rival = scene.rival();
      await scene.queued();
      await scene.release(sent);
      await sender.call('close');
      assert.equal((await scene.lock()).holder?.token, sent.token, 'the sender has released it');
      const request = worker.start('resume', { ticket: sent.ticket, namespace: [scene.prefix] });
      const grant = await scene.granted(worker, request);
      assert.ok(grant.token > sent.token);
      assert.deepEqual((await request.result).names, names);
      assert.deepEqual((await request.result).relative_names, ['lock', 'lock-2']);
      await assert.rejects(worker.call('resume', { ticket: sent.ticket }), STALE);
      assert.ok(await scene.claim(grant), 'a second resume has ended the first');
      const { ticket } = await worker.call('detach', { lease: grant.lease });
      const last = await resume(scene, worker, ticket);
      assert.equal((await scene.lock()).waiters, 1);
      await scene.release(last);
      assert.ok((await rival).token > last.token);
    },
  },
  {
    id: 'ticket-twice',
    rule: 'of two resumes at once, exactly one gets the lock',
    async run(scene) {
      const workers = await Promise.all([scene.connect(), scene.connect()]);
      const { ticket } = await detach(scene, workers[0]!);
      const gate = scene.traffic.hold('request', 'take-over');
      const results = workers.map((worker) => worker.call('resume', { ticket }));
      const ends = Promise.all(results.map((each) => each.then(() => 'OK').catch((e) => e.code)));
      const keys = () => new Set(gate.calls.map(({ key }) => key));
      await waitFor('two request ids', () => keys().size > 1, PATIENCE_MS);
      gate.open();
      assert.deepEqual((await ends).sort(), ['OK', 'STALE_TICKET']);
    },
  },
  {
    id: 'ticket-replay',
    rule: 'a resume whose reply is lost gets its lease, unless that has ended since',
    async run(scene) {
      const kept = await resumeUnheard(scene);
      kept.replies.open('drop');
      await scene.release(await scene.granted(kept.client, kept.request));
      const ended = await resumeUnheard(scene);
      await force(scene);
      ended.replies.open('drop');
      await assert.rejects(ended.request.result, STALE);
    },
  },
  {
    id: 'ticket-refusals',
    rule: 'lost leases give no ticket, and bad or forced tickets no lease; no error has the secret',
    async run(scene) {
      const client = await scene.connect();
      const plain = await scene.acquire(client);
      await assert.rejects(client.call('detach', { lease: plain.lease }), BAD);
      await scene.release(plain);
      const lost = await scene.acquire(client, { detachable: true });
      await force(scene);
      const isLoss = { code: /^(STALE_LEASE|LEASE_EXPIRED)$/ };
      await assert.rejects(client.call('detach', { lease: lost.lease }), isLoss);
      const { ticket } = await detach(scene, client);
      const refuse = async (given: string, code: string) => {
        const error = await client.call('resume', { ticket: given }).catch((thrown) => thrown);
        assert.equal(error.code, code);
        assert.ok(!error.message.includes(ticket.slice(-30, -2)), 'the error shows the secret');
      };
      const malformed = ['', ticket.slice(0, -1), `${ticket}\n`, ` ${ticket}`, `x${ticket}`];
      for (const given of malformed) await refuse(given, 'BAD_REQUEST');
      await refuse(ticket.slice(0, -1) + (ticket.endsWith('0') ? '1' : '0'), 'FORBIDDEN');
      await force(scene);
      await refuse(ticket, 'STALE_TICKET');
    },
  },
  {
    id: 'ticket-ttl',
    rule: 'a ticket lasts one TTL from the detach, and a resumed lease is renewed',
    passesTime: true,
    async run(scene) {
      const client = await scene.connect();
      const long = await detach(scene, client, { ttl_ms: 3 * LONG_MS });
      const { holder, clusterTimeMs } = await scene.lock();
      assert.ok(holder!.deadlineMs - clusterTimeMs > 2 * LONG_MS, 'its session ends first');
      await scene.release(await resume(scene, client, long.ticket));
      const { ticket } = await detach(scene, client, { ttl_ms: scene.shortMs });
      const grant = await resume(scene, client, ticket);
      for (let round = 0; round < 3; round += 1) await scene.renewed(grant);
      const left = await client.call('detach', { lease: grant.lease });
      for (let round = 0; round < 3; round += 1) await scene.passRenewal();
      await scene.free();
      await assert.rejects(client.call('resume', { ticket: left.ticket }), STALE);
    },
  },
  {
    id: 'ticket-hold',
    rule: 'a maximum hold counts from the first grant',
    passesTime: true,
    async run(scene) {
      const client = await scene.connect();
      const fields = { ttl_ms: scene.shortMs, hold_ms_max: 1.25 * scene.shortMs };
      const { ticket } = await detach(scene, client, fields);
      await scene.passRenewal();
      const grant = await resume(scene, client, ticket);
      while (await scene.claim(grant)) await scene.pass(scene.shortMs / 10);
      await scene.lost(grant);
    },
  },
  {
    id: 'ticket-failover',
    rule: 'a resume survives the leader that carried it out',
    isExclusive: true,
    async run(scene) {
      const cluster = scene.shards.main;
      const { client, request, replies } = await resumeUnheard(scene);
      const { token } = (await scene.lock()).holder!;
      const leader = await cluster.leader();
      await cluster.kill(leader);
      try {
        replies.open('drop');
        const grant = await scene.granted(client, request);
        assert.equal(grant.token, token);
        assert.ok(await scene.claim(grant));
      } finally {
        await cluster.restart(leader);
      }
    },
  },
  {
    id: 'ticket-shards',
    rule: 'a ticket finds its shard, serves only its own principal, and leaves no session behind',
    isSecured: true,
    isExclusive: true,
    async run(scene) {
      const { shards, direct, prefix, name } = scene;
      const tenant = await createTenant(shards, direct, prefix);
      const other = await scene.connect((await createTenant(shards, direct, prefix)).withToken);
      const sender = await scene.connect(tenant.withToken);
      await shards.json('shard', 'move', name, '--to', 's1');
      for (const login of [tenant.withToken, tenant.withCertificate]) {
        const worker = await scene.connect(login);
        const { ticket } = await detach(scene, sender);
        await assert.rejects(scene.acquire(sender, { detachable: true }), { code: 'LOCK_BUSY' });
        const isRefused = { code: /^(STALE_TICKET|FORBIDDEN)$/ };
        await assert.rejects(other.call('resume', { ticket }), isRefused);
        await scene.release(await resume(scene, worker, ticket));
        const forced = await detach(scene, sender);
        await force(scene);
        await assert.rejects(worker.call('resume', { ticket: forced.ticket }), STALE);
      }
      const hasNone = async () => {
        for await (const { name, usage } of direct.shard('s1').auth.principals(PATIENT)) {
          if (name === tenant.principal) return usage.sessions === 0;
        }
        return false;
      };
      await waitFor('the sessions to be closed', hasNone, PATIENCE_MS / 2);
    },
  },
];

export const TICKETS = SCENARIOS.map(
  (scenario): Scenario => ({
    ...scenario,
    run: async (scene) => {
      scene.needs('tickets');
      await scenario.run(scene);
    },
  }),
);
