/**
 * Takes a session over with all its parts. The first part goes first, because its secret is the one
 * that the caller must prove. Every shard has answered before that, so an outage changes nothing.
 */
import { hexOf } from '../../collections/bytes.js';
import { Commands } from '../../schema/commands.js';
import { shardNumbered } from '../../schema/shards/layout.js';
import { unpackParts } from '../../schema/shards/session-parts.js';
import { operationOf } from '../../wire/client/encode.js';
import { arrayOf, propertyOf, shown } from '../arguments.js';
import { resultOf } from '../connection/reply.js';
import { asHoldfastError, badRequest, HoldfastError, isHoldfastError } from '../errors.js';
import type { OwnedLease } from '../lease/owned-lease.js';
import { bytesOfId } from '../reads.js';
import { checkPlacedId } from '../shards/ids.js';
import { Router } from '../shards/router.js';
import { SessionParts } from '../shards/session-parts.js';
import type { Shard } from '../shards/shard.js';
import type { TimeLeft } from '../time/time-left.js';
import { adoptLeases } from './adopt-leases.js';
import { Session, type SessionCredentials } from './session.js';
import type { SessionCore } from './session-core.js';

interface PartKey {
  /** The shard number is undefined if the id has only 32 digits. */
  readonly shard: number | undefined;
  readonly session: Uint8Array;
  readonly secret: Uint8Array;
}

export interface NamedSession {
  readonly first: PartKey;
  /** The further parts that the caller knows of. Null asks for the first part alone. */
  readonly others: readonly PartKey[] | null;
}

type Reached = readonly [Shard, PartKey];

interface Taken {
  readonly session: Session;
  readonly leases: readonly OwnedLease[];
}

function checkPart(given: unknown): PartKey {
  const { bytes: session, shard } = checkPlacedId('id', propertyOf(given, 'id'));
  return { shard, session, secret: bytesOfId('secret', propertyOf(given, 'secret')) };
}

/** Throws BAD_REQUEST `id`, `secret` or `parts`. */
export function checkCredentials(credentials: SessionCredentials): NamedSession {
  const first = checkPart(credentials);
  const given = propertyOf(credentials, 'parts') ?? [];
  const parts = arrayOf(given)?.map(checkPart);
  if (parts === undefined) throw badRequest('parts', `parts is ${shown(given)}, wanted an array`);
  const isPart = parts.length === 0 && typeof propertyOf(credentials, 'shard') === 'string';
  return { first, others: isPart ? null : parts };
}

/** A part that has ended has no leases to hand over. */
function unlessEnded(error: unknown): undefined {
  if (!isHoldfastError(error, 'SESSION_EXPIRED')) throw error;
}

/** The other parts that a part knows of. */
async function readParts(shard: Shard, key: PartKey, timeLeft: TimeLeft): Promise<PartKey[]> {
  const { SessionLeases } = Commands;
  const operation = operationOf(SessionLeases, { ...key, afterToken: Number.MAX_SAFE_INTEGER });
  const reply = await shard.read(operation, timeLeft.ms).catch(unlessEnded);
  const parts = reply && resultOf(SessionLeases, reply).parts;
  return parts ? unpackParts(parts) : [];
}

/** The parts outside `home`, one for each shard. Resolves when all these shards have answered. */
async function reachParts(
  router: Router,
  home: Shard,
  keys: readonly PartKey[],
  timeLeft: TimeLeft,
): Promise<Reached[]> {
  const { mapCache } = router;
  const byNumber = new Map(keys.map((key) => [key.shard ?? 0, key]));
  byNumber.delete(home.number);
  const reached = [...byNumber].map(async ([number, key]): Promise<Reached[]> => {
    if (shardNumbered(mapCache.layout, number) === undefined) await router.refresh(timeLeft);
    if (shardNumbered(mapCache.layout, number)?.state === 'removed') return [];
    const shard = await new Router(mapCache).ofId('parts', number, timeLeft);
    await readParts(shard, key, timeLeft);
    return [[shard, key]];
  });
  return (await Promise.all(reached)).flat();
}

function textOf({ number }: Shard, { session, secret }: PartKey): string {
  return hexOf(session) + hexOf(secret) + number;
}

/** Takes the further parts, once `parts.first` has replaced the first. */
class TakeOver {
  /** The credentials that have come along with the first part's. */
  readonly included = new Set<string>();

  constructor(
    readonly parts: SessionParts,
    private readonly timeLeft: TimeLeft,
  ) {}

  async run(router: Router, home: Shard, others: readonly Reached[] | null): Promise<Taken> {
    const { parts, timeLeft } = this;
    const first = adoptLeases(home, parts.first, timeLeft);
    // The former process may have opened a part since `others` were read.
    const late = first.then(async ({ parts: recorded }) => {
      const isNew = ({ shard }: PartKey) => others?.every(([{ number }]) => number !== shard);
      return this.#takeAll(await reachParts(router, home, recorded.filter(isNew), timeLeft));
    });
    const steps = [first.then(({ leases }) => leases), this.#takeAll(others ?? []), late];
    try {
      const leases = (await allOf(steps)).sort((a, b) => a.token - b.token);
      if (!parts.first.isLive) throw parts.first.hold.error;
      return { session: new Session(parts), leases };
    } catch (thrown) {
      throw giveUp(parts.all, thrown);
    }
  }

  #takeAll(reached: readonly Reached[]): Promise<OwnedLease[]> {
    return allOf(reached.map((each) => this.#take(...each)));
  }

  async #take(shard: Shard, key: PartKey): Promise<OwnedLease[]> {
    const { parts, timeLeft, included } = this;
    included.add(textOf(shard, key));
    const taking = shard.sessions.takeOver(key.session, key.secret, timeLeft.ms);
    const part = await taking.catch(unlessEnded);
    if (part === undefined) {
      included.delete(textOf(shard, key));
      return [];
    }
    const { leases } = await adoptLeases(shard, parts.add(shard, part), timeLeft);
    await parts.record(part, timeLeft.ms);
    return leases;
  }
}

/** Rejects only when all steps have ended, so that none adds a part to a session given up. */
async function allOf(steps: readonly Promise<OwnedLease[]>[]): Promise<OwnedLease[]> {
  await Promise.allSettled(steps);
  return (await Promise.all(steps)).flat();
}

/**
 * A program may take over each of a session's parts in turn. A part that has come along with the
 * first then gives the same session again, and no lease twice.
 */
export class TakeOvers {
  readonly #earlier = new Set<Pick<TakeOver, 'parts' | 'included'> & { result: Promise<Taken> }>();

  async run(router: Router, { first, others }: NamedSession, timeLeft: TimeLeft): Promise<Taken> {
    const { mapCache } = router;
    mapCache.checkAcquiring();
    const home = await router.ofId('id', first.shard, timeLeft);
    for (const each of this.#earlier) if (!each.parts.first.isLive) this.#earlier.delete(each);
    const earlier = [...this.#earlier].find(({ included }) => included.has(textOf(home, first)));
    if (earlier !== undefined) {
      const { session } = await earlier.result;
      if (earlier.included.delete(textOf(home, first))) return { session, leases: [] };
    }
    const recorded = others && mapCache.isSharded ? await readParts(home, first, timeLeft) : [];
    const reached = others && (await reachParts(router, home, [...others, ...recorded], timeLeft));
    mapCache.checkAcquiring();
    const core = await home.sessions.takeOver(first.session, first.secret, timeLeft.ms);
    const takeOver = new TakeOver(new SessionParts(mapCache, home, core), timeLeft);
    const result = takeOver.run(router, home, reached);
    const entry = { ...takeOver, result };
    this.#earlier.add(entry);
    return result.finally(() => entry.included.size === 0 && this.#earlier.delete(entry));
  }
}

function giveUp(parts: readonly SessionCore[], thrown: unknown): HoldfastError {
  const { number, message: why } = asHoldfastError(thrown);
  const message = `the session was taken over, but is given up with its leases: ${why}`;
  const error = new HoldfastError(number, { message, outcome: 'applied', retryable: false });
  // The former process may still work under leases that this one has not read yet.
  for (const part of parts) part.markUnfinished();
  for (const part of parts) part.hold.lose(error);
  return error;
}
