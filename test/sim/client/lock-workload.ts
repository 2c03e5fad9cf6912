/** Callers that take, hold, renew and release locks in every way that the public API offers. */
import type { HoldfastError } from '../../../src/client/errors.js';
import type { Lease } from '../../../src/client/lease/lease.js';
import type { AcquireOptions } from '../../../src/client/options.js';
import type { Session } from '../../../src/client/session/session.js';
import { AMPLE_MS, type Caller, type CallSpec, type Settle } from './caller.js';
import { LOSS_CODES, TIMEOUT_CODES } from './checkers/calls.js';
import { readGuarded, updateGuarded, writeGuarded } from './guarded-work.js';
import { pick } from './plan.js';
import { isBelieved } from './sampler.js';

const TTLS_MS = [600, 1_000, 1_000, 1_500, 2_500];
const RENEWED_TTLS_MS = [300, 300, 600, 1_000, 3_000];
/** Longer than a run and than the shared session's TTL: only a release ends such a lease. */
const LONG_TTL_MS = 90_000;
/** Beyond the cluster's greatest TTL. */
const REFUSED_TTL_MS = 100_000_000;
const DEFAULT_DEADLINE_MS = 10_000;
/** The session's window is 1,024 sequences. */
const LARGE_BURST = 1_100;
const STANDBY_WAIT_MS = 600_000;

/** An explicit session, and whether its owner has begun to close it. */
export interface OwnSession {
  readonly session: Session;
  isClosing: boolean;
}

/** One acquire that is about to be made. */
export interface Attempt {
  readonly name: string;
  /** With more than one, a set whose first name is `name`. */
  readonly names?: readonly string[];
  readonly tag: string;
  readonly options: AcquireOptions & { readonly deadlineMs: number; readonly waitMs: number };
  readonly own?: OwnSession | undefined;
  /** Its request id was used before, so it may be answered with any earlier result. */
  readonly isRepeat?: boolean;
  /** Further codes with which it may be refused. */
  readonly codes?: readonly string[];
  /** Its lease may have a maximum hold. */
  readonly mayEnd?: boolean;
  /** For a reentrant acquire, the one whose lease it may be given. */
  readonly outer?: Attempt;
}

/** An acquire with ample time, of a lock that nobody else uses unless `name` is given. */
export function plainAttempt(caller: Caller, name?: string, given: AcquireOptions = {}): Attempt {
  const tag = caller.newTag();
  const options = { metadata: tag, ttlMs: 2_500, waitMs: 2_500, deadlineMs: AMPLE_MS, ...given };
  return { name: name ?? `private/${tag}`, tag, options, mayEnd: given.holdMsMax !== undefined };
}

export function drawAttempt(caller: Caller, own?: OwnSession): Attempt {
  const { world } = caller;
  const tag = caller.newTag();
  const isPrivate = world.chance(0.15);
  const ttlMs = isPrivate && world.chance(0.5) ? LONG_TTL_MS : pick(world, TTLS_MS);
  const standsAlone = own === undefined && world.chance(0.4);
  const options = {
    metadata: tag,
    ttlMs: world.chance(0.03) ? REFUSED_TTL_MS : ttlMs,
    waitMs: pick(world, [0, 100, 600, 2_500]),
    deadlineMs: caller.drawDeadlineMs(),
    ...(own === undefined ? {} : { session: own.session }),
    ...(standsAlone ? { session: null } : {}),
    ...(world.chance(0.25) ? { signal: drawSignal(caller) } : {}),
  };
  // An acquire that arrives again after its result is forgotten gets a lease that nobody knows of.
  if (standsAlone && caller.scene.plan.lateRequestShare > 0) caller.scene.abandonedTags.add(tag);
  return { name: isPrivate ? `private/${tag}` : caller.sharedLock(), tag, options, own };
}

/** A signal that aborts at once, while the request is under way, or during a wait. */
function drawSignal({ world, process, scene }: Caller): AbortSignal {
  const controller = new AbortController();
  const latestUs = world.chance(0.6) ? 2 * scene.plan.delayUs[1] + 1_000 : 800_000;
  if (world.chance(0.05)) controller.abort();
  else process.after(world.between(0, latestUs) / 1_000, () => controller.abort());
  return controller.signal;
}

/** The codes with which the lease of `attempt` may end through nobody else's failure. */
export function lossCodes(caller: Caller, attempt: Attempt): readonly string[] {
  const { tag, own, mayEnd, outer } = attempt;
  const isForced = caller.scene.leases.forcedTags.has(tag);
  if (mayEnd === true || own?.isClosing === true || isForced) return LOSS_CODES;
  return outer === undefined ? [] : lossCodes(caller, outer);
}

function specOf(caller: Caller, method: string, attempt: Attempt): CallSpec {
  const { name, tag, options, own, isRepeat = false } = attempt;
  const { deadlineMs, waitMs, ttlMs, signal, session, requestId } = options;
  const kind = session === undefined ? 'shared session' : (requestId ?? (session && 'own session'));
  const times = `ttl ${ttlMs} wait ${waitMs} deadline ${deadlineMs}`;
  const ownCodes = (): string[] => [
    waitMs === 0 ? 'LOCK_BUSY' : 'WAIT_TIMEOUT',
    ...(ttlMs === REFUSED_TTL_MS ? ['BAD_REQUEST'] : []),
    ...(signal?.aborted === true || own?.isClosing === true ? ['CANCELLED'] : []),
    ...(isRepeat ? ['CANCELLED', 'STALE_LEASE', 'SESSION_EXPIRED'] : []),
    ...lossCodes(caller, attempt),
    ...(attempt.codes ?? []),
  ];
  const what = `${method} ${name} (${tag}, ${kind ?? 'no session'}, ${times})`;
  return { what, deadlineMs, waitMs, ownCodes };
}

/** Records the call `start` as the acquire of `attempt`. */
async function attemptCall<T>(
  caller: Caller,
  spec: CallSpec,
  { tag }: Attempt,
  start: () => Promise<T>,
): Promise<T | undefined> {
  caller.pendingTags.add(tag);
  const value = await caller.calls.call(spec, start);
  caller.pendingTags.delete(tag);
  return value;
}

export async function take(caller: Caller, attempt: Attempt): Promise<Lease | undefined> {
  const { client, world } = caller;
  const { name, names = [], options } = attempt;
  const method = options.waitMs === 0 && world.chance(0.7) ? 'tryAcquire' : 'acquire';
  const spec = specOf(
    caller,
    names.length > 1 ? `acquireAll ${names.join(' ')}:` : method,
    attempt,
  );
  const lease = await attemptCall(caller, spec, attempt, () =>
    names.length > 1 ? client.acquireAll(names, options) : client[method](name, options),
  );
  if (lease === null || lease === undefined) return undefined;
  caller.receive(lease, options);
  return lease;
}

/** Not awaited by its caller, so that it can overlap with other renewals and with the release. */
async function renewSoon(caller: Caller, attempt: Attempt, lease: Lease): Promise<void> {
  const { world, process } = caller;
  if (world.chance(0.3)) await process.sleep(world.between(0, 100));
  const deadlineMs = world.chance(0.3) ? world.between(1, 4) : caller.drawDeadlineMs();
  const change = world.chance(0.8) ? { ttlMs: pick(world, RENEWED_TTLS_MS) } : {};
  await renew(caller, attempt, lease, { ...change, deadlineMs });
}

async function renew(
  caller: Caller,
  attempt: Attempt,
  lease: Lease,
  options: { ttlMs?: number; deadlineMs: number },
): Promise<void> {
  const { ttlMs = 'unchanged', deadlineMs } = options;
  const what = `renew ${lease.name} token ${lease.token} (ttl ${ttlMs} deadline ${deadlineMs})`;
  const ownCodes = (): readonly string[] => [
    ...(lease.state === 'released' ? LOSS_CODES : lossCodes(caller, attempt)),
    ...(attempt.codes ?? []),
  ];
  if (options.ttlMs !== undefined) caller.tenures.askTtl(lease, options.ttlMs);
  await caller.calls.call({ what, deadlineMs, ownCodes }, () => lease.renew(options));
}

/** Works under a lease for a while, with renewals of its own, and records whether it lasted. */
export async function hold(caller: Caller, attempt: Attempt, lease: Lease): Promise<void> {
  const { world, process, calls } = caller;
  const ownCodes = (): readonly string[] => lossCodes(caller, attempt);
  const label = `${lease.name} token ${lease.token}`;
  const longestMs = pick(world, [10, 10, 200, 200, 1_500, 3_500]);
  const { signal } = lease;
  const reading = await readGuarded(caller, lease);
  await process.sleep(world.between(0, longestMs / 2));
  while (world.chance(0.3)) void renewSoon(caller, attempt, lease);
  await process.sleep(world.between(0, longestMs));
  await writeGuarded(caller, lease, reading);
  caller.forecast(lease);
  if (lease.state === 'jeopardy') {
    // The safe deadline moves later by up to a tenth of the TTL as the measured loop delay decays.
    const waitMs = Math.max(attempt.options.ttlMs ?? 0, ...RENEWED_TTLS_MS) / 10;
    const spec = { what: `ready ${label}`, deadlineMs: lease.remainingMs(), waitMs, ownCodes };
    await calls.call(spec, () => lease.ready());
  }
  const settle = calls.begin({ what: `hold of ${label}`, deadlineMs: AMPLE_MS, ownCodes });
  settle(signal.aborted ? signal.reason : undefined);
}

export async function release(
  caller: Caller,
  attempt: Attempt,
  lease: Lease,
  unfinished = false,
): Promise<void> {
  const deadlineMs = caller.drawDeadlineMs();
  const what = `release ${lease.name} token ${lease.token} (deadline ${deadlineMs})`;
  const ownCodes = (): readonly string[] => lossCodes(caller, attempt);
  const spec = { what, deadlineMs, ownCodes, joinsClose: true };
  if (unfinished) caller.tenures.giveUp(lease);
  await caller.calls.call(spec, () => lease.release({ deadlineMs, unfinished }));
}

export async function acquireAndRelease(
  caller: Caller,
  attempt = drawAttempt(caller),
): Promise<void> {
  const lease = await take(caller, attempt);
  if (lease === undefined) return;
  // The close of its own session is a release.
  const endWork = attempt.options.session ? undefined : caller.tenures.beginWork(lease);
  await hold(caller, attempt, lease);
  endWork?.();
  await release(caller, attempt, lease);
}

/** Holds a lease beyond its first TTL, after a shorter one whose answer may come too late. */
export async function shortenAndHold(caller: Caller): Promise<void> {
  const { world } = caller;
  const drawn = drawAttempt(caller);
  const attempt = { ...drawn, options: { ...drawn.options, ttlMs: 1_500 } };
  const lease = await take(caller, attempt);
  if (lease === undefined) return;
  await renew(caller, attempt, lease, { ttlMs: 300, deadlineMs: world.between(1, 3) });
  for (let steps = world.between(5, 12); steps > 0; steps -= 1) {
    await updateGuarded(caller, lease, 300);
    caller.forecast(lease);
  }
  await release(caller, attempt, lease);
}

async function holdAndEnter(caller: Caller, attempt: Attempt, lease: Lease): Promise<void> {
  await hold(caller, attempt, lease);
  if (caller.world.chance(0.25) && isBelieved(lease.state)) await enterAgain(caller, attempt);
}

/**
 * Recorded as two calls, each with a deadline: up to the start of the work, and from its end.
 * Resolves with the code of the last.
 */
export async function withLock(
  caller: Caller,
  attempt = drawAttempt(caller),
  use = (lease: Lease): Promise<unknown> => holdAndEnter(caller, attempt, lease),
): Promise<string> {
  const { world, calls, client, process, scene } = caller;
  const { name, names = [], tag, options } = attempt;
  const failure = world.chance(0.3) ? new Error('the work failed') : undefined;
  let settle: Settle = calls.begin(specOf(caller, 'withLock', attempt));
  const work = async (lease: Lease): Promise<{ atUs: number; token: number; lease: Lease }> => {
    settle();
    caller.pendingTags.delete(tag);
    caller.receive(lease, options);
    const endWork = caller.tenures.beginWork(lease);
    await use(lease);
    endWork();
    const ownCodes = (): readonly string[] => lossCodes(caller, attempt);
    const what = `end of withLock ${name} token ${lease.token}`;
    settle = calls.begin({ what, deadlineMs: options.deadlineMs, ownCodes, joinsClose: true });
    if (failure !== undefined) throw failure;
    return { atUs: world.nowUs, token: lease.token, lease };
  };
  caller.pendingTags.add(tag);
  try {
    const { atUs, token, lease } = await (names.length > 1
      ? client.withLocks(names, options, work)
      : client.withLock(name, options, work));
    settle();
    // A withLock that resolves says that the lease lasted until the work ended.
    const reports = [{ processId: process.id, token, state: 'held' }];
    if (!process.isKilled) scene.history.samples.push({ atUs, lock: name, reports });
    caller.claim(lease, { kind: 'withLock', leaseEnd: await endLearntByRelease(lease) });
    return 'OK';
  } catch (error) {
    return settle(error === failure ? undefined : error);
  } finally {
    caller.pendingTags.delete(tag);
  }
}

/** A second release sends nothing, and has the result of the first. */
function endLearntByRelease(lease: Lease): Promise<string> {
  return lease.release().then(
    () => '',
    (error: HoldfastError) => error.details.leaseEnd ?? '',
  );
}

/** Must run inside the work of the withLock of `outer`. No deadline covers its own work. */
async function enterAgain(caller: Caller, outer: Attempt): Promise<void> {
  const { mode, permits, capacity } = outer.options;
  const held = mode === 'semaphore' ? { mode, permits, capacity } : { mode };
  const options = {
    ...(held as AcquireOptions),
    reentrant: true,
    metadata: outer.tag,
    waitMs: 0,
    deadlineMs: AMPLE_MS,
  };
  const ownCodes = (): readonly string[] => lossCodes(caller, outer);
  const spec = { what: `reentrant withLock ${outer.name}`, deadlineMs: AMPLE_MS, ownCodes };
  let settle = caller.calls.begin(spec);
  try {
    await caller.client.withLock(outer.name, options, async (lease) => {
      settle();
      caller.receive(lease, options);
      await updateGuarded(caller, lease, caller.world.between(0, 20));
      settle = caller.calls.begin({ ...spec, what: `end of ${spec.what}` });
    });
    settle();
  } catch (error) {
    // An error of the work itself comes after the first record has ended.
    if (settle(error) === 'OK') throw error;
  }
}

/** A job under its own request id, which is tried again whatever became of the attempt before. */
export async function repeatOwnRequest(
  caller: Caller,
  inherited?: readonly [requestId: string, name: string],
): Promise<void> {
  const { world, process } = caller;
  const [tag, name] = inherited ?? [caller.newTag(), caller.sharedLock()];
  const fixed = { session: null, requestId: tag, metadata: tag, ttlMs: 2_500, waitMs: 600 };
  caller.ownRequests.set(tag, name);
  for (let round = 0, rounds = world.between(2, 3); round < rounds; round += 1) {
    const signal = world.chance(0.2) ? { signal: drawSignal(caller) } : {};
    const options = { ...fixed, ...signal, deadlineMs: caller.drawDeadlineMs() };
    const attempt = { name, tag, options, isRepeat: round > 0 || inherited !== undefined };
    await (world.chance(0.5) ? withLock(caller, attempt) : acquireAndRelease(caller, attempt));
    if (world.chance(0.6)) await process.sleep(world.between(0, 300));
  }
  caller.ownRequests.delete(tag);
}

export async function acquireInOrder(
  caller: Caller,
  attempt = drawAttempt(caller),
  names = [...new Set([caller.sharedLock(), caller.sharedLock(), attempt.name])],
  longestMs = 2_000,
): Promise<void> {
  const { world, client, calls } = caller;
  const { waitMs: _, ...drawn } = attempt.options;
  const options = {
    ...drawn,
    ttlMs: pick(world, TTLS_MS),
    deadlineMs: world.between(1, longestMs),
  };
  const single = specOf(caller, 'acquireInOrder', { ...attempt, name: names.join(' ') });
  // The waits use up the one deadline, so the last lock may find no time left.
  const ownCodes = (): string[] => [
    ...(single.ownCodes?.() ?? []),
    ...TIMEOUT_CODES,
    'LOCK_BUSY',
    'WAIT_TIMEOUT',
  ];
  const what = `acquireInOrder ${names.join(' ')} (${attempt.tag}, deadline ${options.deadlineMs})`;
  const spec = { what, deadlineMs: options.deadlineMs, ownCodes };
  const set = await attemptCall(caller, spec, attempt, () => client.acquireInOrder(names, options));
  if (set === undefined) return;
  for (const lease of set.leases) {
    // An end that the cluster reports may come in the same frame as the last grant.
    const isExpired = lease.state === 'lost' && lease.signal.reason.code === 'LEASE_EXPIRED';
    caller.claim(lease, { kind: 'acquireInOrder', isExpired });
    caller.receive(lease, options);
  }
  const workMs = world.between(0, pick(world, [20, 20, 20, 300]));
  await Promise.all(set.leases.map((lease) => updateGuarded(caller, lease, workMs)));
  const deadlineMs = options.deadlineMs * names.length;
  const releaseCodes = (): string[] => [...TIMEOUT_CODES, ...lossCodes(caller, attempt)];
  const releaseSpec = {
    what: `release of ${what}`,
    deadlineMs,
    ownCodes: releaseCodes,
    joinsClose: true,
  };
  await calls.call(releaseSpec, () => set.release());
}

/** Opens a session, uses it for several locks at once, and closes it at any moment. */
export async function useSession(
  caller: Caller,
  draw = (own: OwnSession): Attempt => drawAttempt(caller, own),
): Promise<void> {
  const { world, client, calls, process } = caller;
  const options = { ttlMs: pick(world, TTLS_MS), deadlineMs: caller.drawDeadlineMs() };
  const what = `openSession (ttl ${options.ttlMs} deadline ${options.deadlineMs})`;
  const session = await calls.call({ what, ...options }, () => client.openSession(options));
  if (session === undefined) return;
  const own: OwnSession = { session, isClosing: false };
  const users = Array.from({ length: world.between(1, 3) }, () =>
    pick(world, [acquireAndRelease, withLock])(caller, draw(own)),
  );
  await (world.chance(0.5) ? Promise.all(users) : process.sleep(world.between(0, 800)));
  own.isClosing = true;
  const deadlineMs = caller.drawDeadlineMs();
  const spec = { what: `close of session ${session.id} (deadline ${deadlineMs})`, deadlineMs };
  await calls.call({ ...spec, joinsClose: true }, () => session.close(deadlineMs));
  await Promise.all(users);
}

export async function campaign(caller: Caller): Promise<void> {
  const { client, calls, world } = caller;
  const attempt = drawAttempt(caller);
  const { metadata: _, ...options } = attempt.options;
  const elect = () => client.elect(attempt.name, attempt.tag, options);
  const leadership = await attemptCall(caller, specOf(caller, 'elect', attempt), attempt, elect);
  if (leadership === undefined) return;
  caller.receive(leadership.lease, options);
  const ownCodes = (): readonly string[] => lossCodes(caller, attempt);
  if (world.chance(0.5)) {
    const spec = { what: `proclaim ${attempt.name}`, deadlineMs: DEFAULT_DEADLINE_MS, ownCodes };
    await calls.call(spec, () => leadership.proclaim('another value'));
  }
  await hold(caller, attempt, leadership.lease);
  const spec = { what: `resign ${attempt.name}`, deadlineMs: options.deadlineMs, ownCodes };
  await calls.call({ ...spec, joinsClose: true }, () => leadership.resign());
}

/** An acquire of a lock that nobody else uses, which only a fault can make fail. */
function freeAttempt(caller: Caller, prefix: string, options: AcquireOptions = {}): Attempt {
  const tag = caller.newTag();
  const usual = { metadata: tag, ttlMs: 5_000, waitMs: 0, deadlineMs: DEFAULT_DEADLINE_MS };
  return { name: `${prefix}${tag}`, tag, options: { ...usual, ...options } };
}

/** Takes a free lock and releases it. Resolves with its token when both succeeded. */
export async function cycleFreeLock(
  caller: Caller,
  prefix: string,
  options: AcquireOptions = {},
): Promise<number | undefined> {
  const attempt = freeAttempt(caller, prefix, options);
  const lease = await take(caller, attempt);
  if (lease === undefined) return undefined;
  const { deadlineMs } = attempt.options;
  const spec = { what: `release ${lease.name}`, deadlineMs, joinsClose: true };
  const released = await caller.calls.call(spec, () => lease.release(deadlineMs));
  return released === undefined ? undefined : lease.token;
}

export async function burst(caller: Caller, count = caller.world.between(5, 30)): Promise<void> {
  await Promise.all(Array.from({ length: count }, () => cycleFreeLock(caller, 'burst/')));
}

/** Holds a lock and waits for the same lock, both until the client is closed. */
export async function standBy(caller: Caller, options: AcquireOptions = {}): Promise<void> {
  const first = freeAttempt(caller, 'standby/', { ttlMs: LONG_TTL_MS });
  const lease = await take(caller, first);
  if (lease === undefined) return;
  const release = (): void => void lease.dispose();
  if (lease.signal.aborted) release();
  else lease.signal.addEventListener('abort', release);
  const waitMs = pick(caller.world, [STANDBY_WAIT_MS, Number.POSITIVE_INFINITY]);
  const waiting = { ...options, ttlMs: LONG_TTL_MS, waitMs };
  void take(caller, { ...freeAttempt(caller, '', waiting), name: first.name });
}

/** More acquires at once than the session's window holds, while one of its acquires waits. */
export async function largeBurst(caller: Caller): Promise<void> {
  await standBy(caller);
  await caller.process.sleep(100);
  await burst(caller, LARGE_BURST);
}
