/** Callers that use modes, sets, owners, hold limits, yield requests, take-over and policies. */
import type { Lease } from '../../../src/client/lease/lease.js';
import type { AcquireOptions } from '../../../src/client/options.js';
import { AMPLE_MS, type Caller } from './caller.js';
import { LOSS_CODES } from './checkers/calls.js';
import { updateGuarded } from './guarded-work.js';
import {
  type Attempt,
  drawAttempt,
  hold,
  lossCodes,
  type OwnSession,
  release,
  take,
  withLock,
} from './lock-workload.js';
import { LOCK_PREFIX, pick } from './plan.js';
import { OPERATOR } from './read-workload.js';

const POLICY_PREFIX = `${LOCK_PREFIX}policy/`;
const SEMAPHORES = [`${LOCK_PREFIX}pool/0`, `${POLICY_PREFIX}pool`];
const CAPACITY = 4;
/** By handle, the number of upgrades and downgrades that were called. */
const conversionsAsked = new WeakMap<Lease, number>();

function drawName(caller: Caller): string {
  return caller.world.chance(0.2) ? `${POLICY_PREFIX}0` : caller.sharedLock();
}

/** Now and then a name or a capacity that others use differently. */
function drawMode(caller: Caller): { names: string[]; options: AcquireOptions } {
  const { world } = caller;
  if (world.chance(0.25)) {
    const name = world.chance(0.1) ? caller.sharedLock() : pick(world, SEMAPHORES);
    const capacity = world.chance(0.3) ? CAPACITY + 2 : CAPACITY;
    const permits = pick(world, [1, 1, 2, 3, CAPACITY]);
    return { names: [name], options: { mode: 'semaphore', permits, capacity } };
  }
  const names = new Set([drawName(caller)]);
  while (world.chance(0.3)) names.add(drawName(caller));
  return { names: [...names], options: { mode: world.chance(0.6) ? 'shared' : 'exclusive' } };
}

function drawPrimitive(caller: Caller, own?: OwnSession, owner?: string): Attempt {
  const { world } = caller;
  const plain = drawAttempt(caller, own);
  const { names, options: mode } = drawMode(caller);
  const waitMs = owner === undefined ? plain.options.waitMs : pick(world, [600, 2_500]);
  const options = {
    ...plain.options,
    ...mode,
    // A lease on a shared name must not outlast the run.
    ttlMs: Math.min(plain.options.ttlMs ?? 0, 2_500),
    waitMs,
    ...(owner !== undefined && { owner }),
    ...(world.chance(0.2) && { lockDelayMs: pick(world, [50, 400]) }),
    ...(world.chance(0.2) && { holdMsMax: pick(world, [400, 900, 2_000]) }),
    ...(world.chance(0.15) && { holdMsMin: pick(world, [30, 300]) }),
    ...(waitMs > 0 && world.chance(0.2) && { askYield: true }),
  };
  const hasPolicy = names.some((name) => name.startsWith(POLICY_PREFIX));
  const codes = [
    ...(owner === undefined ? [] : ['DEADLOCK']),
    ...(hasPolicy ? ['LIMIT', 'BAD_REQUEST'] : []),
  ];
  const mayEnd = hasPolicy || options.holdMsMax !== undefined;
  return { name: names[0] as string, names, tag: plain.tag, options, own, codes, mayEnd };
}

/** Resolves with the code of the call. */
export async function convert(
  caller: Caller,
  attempt: Attempt,
  lease: Lease,
  method: 'upgrade' | 'downgrade',
  deadlineMs = AMPLE_MS,
): Promise<string> {
  const ownCodes = (): string[] => [
    ...(method === 'upgrade' ? ['LOCK_BUSY'] : []),
    // Another reentrant handle may rely on exclusivity.
    ...(method === 'downgrade' && attempt.outer !== undefined ? ['BAD_REQUEST'] : []),
    ...(lease.state === 'released' ? LOSS_CODES : lossCodes(caller, attempt)),
  ];
  const what = `${method} ${lease.name} token ${lease.token} (deadline ${deadlineMs})`;
  const settle = caller.calls.begin({ what, deadlineMs, ownCodes });
  const calls = (conversionsAsked.get(lease) ?? 0) + 1;
  conversionsAsked.set(lease, calls);
  try {
    await lease[method]({ deadlineMs });
    // A later downgrade of the same handle makes the lease shared at once.
    const isLast = conversionsAsked.get(lease) === calls;
    if (method === 'upgrade' && isLast) caller.claim(lease, { kind: 'upgrade', mode: lease.mode });
    return settle();
  } catch (error) {
    return settle(error);
  } finally {
    caller.watch(lease);
  }
}

async function use(caller: Caller, attempt: Attempt, lease: Lease): Promise<void> {
  const { world, calls } = caller;
  if (world.chance(0.15)) {
    lease.yieldSignal.addEventListener('abort', () =>
      calls.note(`is asked to yield ${lease.name}`),
    );
  }
  while (lease.mode !== 'semaphore' && world.chance(0.35)) {
    await caller.process.sleep(world.between(0, 60));
    const method = lease.mode === 'shared' || world.chance(0.2) ? 'upgrade' : 'downgrade';
    const done = convert(caller, attempt, lease, method, caller.drawDeadlineMs());
    // Now and then conversions overlap each other and the release.
    if (world.chance(0.8)) await done;
  }
  await hold(caller, attempt, lease);
  await release(caller, attempt, lease);
}

export async function usePrimitive(caller: Caller, attempt = drawPrimitive(caller)): Promise<void> {
  const lease = await take(caller, attempt);
  if (lease !== undefined) await use(caller, attempt, lease);
}

export function withPrimitive(caller: Caller): Promise<unknown> {
  return withLock(caller, drawPrimitive(caller));
}

/** One owner takes locks in any order, sometimes two at once, and keeps them until the end. */
export async function riskDeadlock(caller: Caller): Promise<void> {
  const { world } = caller;
  const owner = caller.newTag();
  const held: [Attempt, Lease][] = [];
  const takeOne = async (): Promise<void> => {
    const attempt = drawPrimitive(caller, undefined, owner);
    const lease = await take(caller, attempt);
    if (lease !== undefined) held.push([attempt, lease]);
  };
  for (let steps = world.between(2, 3); steps > 0; steps -= 1) {
    await (world.chance(0.2) ? Promise.all([takeOne(), takeOne()]) : takeOne());
    await caller.process.sleep(world.between(0, 150));
  }
  await Promise.all(held.map(([, lease]) => updateGuarded(caller, lease, 0)));
  await Promise.all(held.map(([attempt, lease]) => release(caller, attempt, lease)));
}

/** Uses a session, and lets any process take it over, meanwhile or after it is detached. */
export async function offerSession(caller: Caller): Promise<void> {
  const { world, client, calls, scene } = caller;
  const options = { ttlMs: pick(world, [1_000, 2_500]), deadlineMs: caller.drawDeadlineMs() };
  const session = await calls.call({ what: 'openSession', ...options }, () =>
    client.openSession(options),
  );
  if (session === undefined) return;
  const own: OwnSession = { session, isClosing: false };
  const attempts = Array.from({ length: world.between(1, 3) }, () => drawPrimitive(caller, own));
  const users = attempts.map((attempt) => usePrimitive(caller, attempt));
  await caller.process.sleep(world.between(0, 200));
  own.isClosing = true;
  // After a take-over whose answer is lost, nobody can release them.
  for (const { tag } of attempts) scene.abandonedTags.add(tag);
  const isDetached = world.chance(0.4) && session.remainingMs() > 0;
  if (isDetached) session.detach();
  scene.offeredSessions.push({ id: session.id, secret: session.secret });
  await Promise.all(users);
  if (isDetached) return;
  const spec = { what: `close of session ${session.id}`, ...options, joinsClose: true };
  await calls.call({ ...spec, ownCodes: () => LOSS_CODES }, () => session.close(spec.deadlineMs));
}

export async function takeOver(caller: Caller): Promise<void> {
  const { world, client, calls, scene } = caller;
  const credentials = scene.offeredSessions.pop();
  if (credentials === undefined) return;
  const deadlineMs = caller.drawDeadlineMs();
  const spec = { deadlineMs, ownCodes: () => LOSS_CODES };
  const taken = await calls.call({ ...spec, what: `takeOverSession ${credentials.id}` }, () =>
    client.takeOverSession(credentials, { deadlineMs }),
  );
  if (taken === undefined) return;
  const { session, leases } = taken;
  for (const lease of leases)
    caller.receive(lease, { session, mode: lease.mode } as AcquireOptions);
  const workMs = pick(world, [10, 300, 1_500]);
  await Promise.all(leases.map((lease) => updateGuarded(caller, lease, workMs)));
  for (const lease of leases) caller.forecast(lease);
  const what = `close of session ${session.id}`;
  await calls.call({ ...spec, what, joinsClose: true }, () => session.close(deadlineMs));
}

export async function changePolicy(caller: Caller): Promise<void> {
  const { world, client, calls } = caller;
  const options = { ...OPERATOR, deadlineMs: caller.drawDeadlineMs() };
  const limits = {
    waitMsMax: pick(world, [200, 5_000]),
    ...(world.chance(0.7) && { holdMsMax: pick(world, [500, 1_500]) }),
    ...(world.chance(0.3) && { ttlMsMin: 300, ttlMsMax: 2_000 }),
    ...(world.chance(0.3) && { waitersMax: world.between(0, 2) }),
    ...(world.chance(0.3) && { fencing: 'best-effort' as const }),
  };
  const isRemoved = world.chance(0.2);
  await calls.call({ what: 'policy', ...options }, () =>
    isRemoved
      ? client.policies.remove(POLICY_PREFIX, options)
      : client.policies.set(POLICY_PREFIX, limits, options),
  );
}
