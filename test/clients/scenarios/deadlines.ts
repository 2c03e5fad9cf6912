/** The safety rules about how long a client may rely on a lease. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { uptime } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { WHY } from '../../cluster/shards/sharded.js';
import { orNull } from '../adapter.js';
import type { Action } from '../relay/traffic.js';
import {
  BRIEF_MS,
  type Grant,
  LONG_MS,
  NotApplicable,
  PATIENT,
  ROUNDING_MS,
  type Scenario,
  type Scene,
} from '../scene.js';

/** What is left of a TTL after the margin for clock drift. */
const SAFE_SHARE = 0.975;
const SUSPEND_SECONDS = 1_000_000;

/**
 * As `scene.claim`, and checks it against the times at which the relay received the requests. After
 * a wait, a TTL may also count from the grant, which has happened by `grantedByMs`.
 */
async function checkDeadline(
  scene: Scene,
  grant: Grant,
  ttlMs: number,
  grantedByMs = 0,
): Promise<number> {
  const claimedUntilMs = await scene.claim(grant);
  if (claimedUntilMs === 0) return 0;
  const requests = [...scene.traffic.answered('acquire'), ...scene.traffic.answered('renew')];
  const sentAtMs = Math.max(grantedByMs, ...requests.map((call) => call.receivedAtMs));
  const excessMs = Math.floor(claimedUntilMs - (sentAtMs + ttlMs * SAFE_SHARE));
  assert.ok(excessMs <= ROUNDING_MS, `the safe deadline is ${excessMs} ms too late`);
  return claimedUntilMs;
}

/** Acquires while the relay delays the grant by a second, and then passes or drops it. */
async function acquireSlowly(scene: Scene, action: Action) {
  const client = await scene.connect();
  const replies = scene.traffic.hold('reply', 'acquire');
  const request = scene.request(client);
  await scene.until('the grant', (lock) => lock.holderCount === 1);
  const grantedByMs = scene.nowMs();
  await delay(1_000);
  replies.open(action);
  return { grant: await scene.granted(client, request), grantedByMs };
}

/** Checks the client's claims until the maximum hold has ended the lease. */
async function outlastHold(scene: Scene, grant: Grant): Promise<void> {
  await scene.renewed(grant);
  while (await scene.claim(grant)) await scene.pass(scene.shortMs / 20);
  await scene.lost(grant);
}

export const DEADLINES: readonly Scenario[] = [
  {
    id: 'margin',
    rule: 'the safe deadline leaves 2.5 % of the TTL for clock drift',
    async run(scene) {
      assert.ok(await checkDeadline(scene, await scene.acquire(await scene.connect()), LONG_MS));
    },
  },
  {
    id: 'slow-grant',
    rule: 'the safe deadline counts from when the acquire was sent',
    async run(scene) {
      const { grant } = await acquireSlowly(scene, 'pass');
      assert.ok(await checkDeadline(scene, grant, LONG_MS));
    },
  },
  {
    id: 'slow-replay',
    rule: 'a replayed grant is renewed, or counts from the first attempt',
    async run(scene) {
      const { grant, grantedByMs } = await acquireSlowly(scene, 'drop');
      assert.ok(await checkDeadline(scene, grant, LONG_MS));
      const fromMs = (await scene.claim(grant)) - LONG_MS * SAFE_SHARE;
      const isRenewed = scene.traffic.answered('renew').length > 0;
      assert.ok(isRenewed || fromMs <= grantedByMs + ROUNDING_MS, 'it counts from the retry');
    },
  },
  {
    id: 'slow-renewal',
    rule: 'the safe deadline counts from when the renewal was sent',
    passesTime: true,
    async run(scene) {
      const grant = await scene.acquireShort(await scene.connect());
      scene.traffic.faults.add((stage, { kind }) =>
        stage === 'reply' && kind === 'renew' ? delay(150, 'pass' as const) : 'pass',
      );
      for (let round = 0; round < 3; round += 1) {
        await scene.renewed(grant, () => checkDeadline(scene, grant, scene.shortMs));
      }
    },
  },
  {
    id: 'long-wait',
    rule: 'a grant after a wait longer than its TTL is renewed before it is used',
    passesTime: true,
    async run(scene) {
      const client = await scene.connect();
      const rival = await scene.rival();
      const request = scene.request(client, { ttl_ms: scene.shortMs, wait_ms: LONG_MS });
      await scene.queued();
      // Time passes one renewal at a time, because the wait ends with its session.
      const other = await scene.acquire(client, { ttl_ms: scene.shortMs }, `${scene.name}-other`);
      for (let round = 0; round < 3; round += 1) await scene.renewed(other);
      await rival.release(PATIENT);
      const grantedByMs = scene.nowMs();
      await assert.doesNotReject(request.result, 'expected a lease after the wait');
      const keys = new Set(scene.traffic.of('acquire').map(({ key }) => key));
      assert.equal(keys.size, 2, 'expected a lease after the wait, but it queued again');
      const grant = await scene.granted(client, request);
      const untilMs = await checkDeadline(scene, grant, scene.shortMs, grantedByMs);
      assert.ok(untilMs, 'the lease cannot be used');
    },
  },
  {
    id: 'late-grant',
    rule: 'a grant after a wait that expired on its way is not trusted',
    async run(scene) {
      const client = await scene.connect();
      const rival = await scene.rival();
      const replies = scene.traffic.hold('reply', 'acquire');
      const request = scene.request(client, { ttl_ms: BRIEF_MS, wait_ms: LONG_MS });
      await scene.queued();
      const renewals = scene.traffic.hold('request', 'renew');
      await rival.release(PATIENT);
      await scene.free();
      replies.open();
      renewals.open();
      await scene.granted(client, request).catch(orNull);
    },
  },
  {
    id: 'long-ttl',
    rule: 'a lease with a longer TTL than its session is not trusted beyond the session',
    async run(scene) {
      const client = await scene.connect();
      await scene.acquire(client, {}, `${scene.name}-first`);
      await scene.acquire(client, { ttl_ms: 3 * LONG_MS });
    },
  },
  {
    id: 'maximum-hold',
    rule: 'no renewal extends the safe deadline past the maximum hold',
    passesTime: true,
    async run(scene) {
      const fields = { hold_ms_max: scene.shortMs * 1.25 };
      await outlastHold(scene, await scene.acquireShort(await scene.connect(), fields));
    },
  },
  {
    id: 'policy-hold',
    rule: 'a maximum hold that a policy imposes is accepted and observed',
    passesTime: true,
    async run(scene) {
      const limits = { holdMsMax: scene.shortMs * 1.25 };
      await scene.direct.policies.set(scene.prefix, limits, { ...WHY, ...PATIENT });
      await outlastHold(scene, await scene.acquireShort(await scene.connect()));
    },
  },
  {
    id: 'paused',
    rule: 'the state reads the clock, so a client that was paused never sees a stale `held`',
    passesTime: true,
    async run(scene) {
      // After the pause, a timer may mark the lease as lost before the state is read. That would
      // hide the fault in one process, but rarely in all of them.
      const clients = await Promise.all(Array.from({ length: 4 }, () => scene.connect()));
      const paused = [];
      for (const client of clients) {
        const grant = await scene.acquireShort(client, { mode: 'shared' });
        const askedAtMs = performance.now();
        const spin = client.start('spin', { lease: grant.lease });
        await waitFor('the client to read its state', () => spin.items.length > 0);
        await delay(50);
        client.signal('SIGSTOP');
        paused.push({ grant, askedAtMs, spin });
      }
      await scene.pass(scene.shortMs);
      await scene.rival();
      const takenByMs = performance.now();
      await delay(300);
      for (const { grant, askedAtMs, spin } of paused) {
        grant.client.signal('SIGCONT');
        const heldAtMs = askedAtMs + (await spin.result).held_for_ms;
        assert.ok(heldAtMs <= takenByMs, 'the state was `held` while another client had the lock');
        await scene.lost(grant);
      }
    },
  },
  {
    id: 'suspend',
    rule: 'the clock of safe deadlines includes the time for which the machine was suspended',
    async run(scene) {
      // In this namespace the clocks are those of a machine that has been suspended for so long.
      const flags = ['--map-root-user', '--time', `--boottime=${SUSPEND_SECONDS}`, '--kill-child'];
      if (spawnSync('unshare', [...flags, 'true']).status !== 0) {
        throw new NotApplicable('unshare cannot create a time namespace');
      }
      const fromMs = (uptime() + SUSPEND_SECONDS - 1) * 1_000;
      const reading = await scene
        .spawn(['unshare', ...flags], {})
        .call('clock')
        .catch(orNull);
      if (reading === null) throw new NotApplicable('the adapter cannot read the clock');
      const toMs = (uptime() + SUSPEND_SECONDS + 1) * 1_000;
      const isBootTime = fromMs <= reading.clock_ms && reading.clock_ms <= toMs;
      assert.ok(isBootTime, `the clock shows ${reading.clock_ms} ms and omits the suspend`);
    },
  },
];
