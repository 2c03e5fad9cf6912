/** client.explain(): why a lock, request, lease or session is in its current state. */

import type { Json } from '../views/event-json.js';
import type { ExplainCause } from '../views/explain/lock.js';
import { isUnavailable } from '../views/explain/question.js';
import { type ExplainTarget, explainSteps } from '../views/explain/search.js';
import type { Reply } from '../wire/client/reply-decoder.js';
import type { PackValue } from '../wire/msgpack/writer.js';
import { checkOptions } from './arguments.js';
import { checkDeadline } from './call-options.js';
import { badRequest, isHoldfastError, isRedirect } from './errors.js';
import { checkName } from './options.js';
import { checkRequestName, type RequestName } from './reads.js';
import { findRequest } from './shards/find-request.js';
import { checkPlacedId } from './shards/ids.js';
import { Route } from './shards/route.js';
import type { Router } from './shards/router.js';
import type { Shard } from './shards/shard.js';
import { markShard } from './shards/shard-mark.js';
import type { TimeLeft } from './time/time-left.js';

/** What to explain: any combination of a lock, a request and a lease; or a session alone. */
export interface ExplainQuestion {
  /** Absent: found by the request or the lease. */
  readonly name?: string;
  readonly request?: RequestName;
  /** Its id. */
  readonly lease?: string;
  /** Its id. */
  readonly session?: string;
  /** Milliseconds until the call is failed, 1 … 60,000; default 10,000. */
  readonly deadlineMs?: number;
}

/** The answer. */
export interface Explanation {
  /** The lock's name; null for a session, or if it was not given and cannot be found. */
  readonly name: string | null;
  /** A stable code for programs, such as `held_in_session`. */
  readonly cause: ExplainCause;
  /** Sentences for people. */
  readonly says: readonly string[];
  /** What would free the lock; null without one. */
  readonly frees: string | null;
  readonly revision: number;
  readonly clusterTimeMs: number;
  /** With shards: the one whose times, revisions and numbers of principals these are. */
  readonly shard?: string;
}

const SUBJECTS = ['name', 'request', 'lease', 'session'] as const;
const OPTIONS: readonly (keyof ExplainQuestion)[] = [...SUBJECTS, 'deadlineMs'];

function targetOf(question: ExplainQuestion): ExplainTarget {
  const { name, request, lease, session } = question;
  const given = SUBJECTS.filter((subject) => question[subject] !== undefined);
  if (given.length === 0) {
    throw badRequest('name', 'explain: give a name, a request, a lease or a session');
  }
  if (session !== undefined) {
    if (given.length > 1) throw badRequest('session', 'explain: a session is explained alone');
    return {
      name: null,
      session: checkPlacedId('session', session).bytes,
      request: null,
      lease: null,
    };
  }
  const [ofSession, id] = request === undefined ? [null, null] : checkRequestName(request);
  return {
    name: name === undefined ? null : checkName(name),
    session: ofSession?.bytes ?? null,
    request: id,
    lease: lease === undefined ? null : checkPlacedId('lease', lease).bytes,
  };
}

/** The shard that has the request, lease or session of a question. */
async function shardOfSubject(
  router: Router,
  { request, lease, session }: ExplainQuestion,
  name: string | null,
  timeLeft: TimeLeft,
): Promise<Shard | undefined> {
  const field = lease === undefined ? 'session' : 'lease';
  const id = lease ?? session ?? (typeof request === 'object' ? request.session : undefined);
  if (id !== undefined) return router.ofId(field, checkPlacedId(field, id).shard, timeLeft);
  if (typeof request !== 'string') return undefined;
  // Without a name, no redirect would tell this client that shards have been added.
  if (!router.mapCache.isSharded && name === null) await router.refresh(timeLeft);
  if (!router.mapCache.isSharded) return undefined;
  return (await findRequest(router, { session: null, id: request, name }, timeLeft)).shard;
}

/** Rejects if a node does. */
export async function explain(given: ExplainQuestion, router: Router): Promise<Explanation> {
  return explanationOf(await explainJson(given, router));
}

/** The whole explanation, as HTTP gives it. */
export async function explainJson(given: ExplainQuestion, router: Router): Promise<Json> {
  const question = checkOptions('explain', given, OPTIONS);
  const target = targetOf(question);
  const { name } = target;
  const timeLeft = router.timeLeft(checkDeadline(question.deadlineMs));
  const known = await shardOfSubject(router, question, name, timeLeft);
  if (known === undefined && name !== null) {
    const route = new Route(router, name);
    return router.read(route, timeLeft, () => explainAt(route.shard, target, timeLeft));
  }
  const shard = known ?? router.home;
  return explainAt(shard, target, timeLeft).catch((error: unknown) => {
    if (!isRedirect(error)) throw error;
    // The lock has moved, and its new shard knows nothing of the request or the lease.
    return explainAt(shard, { ...target, name: null }, timeLeft, false);
  });
}

/** Runs the explanation's queries in order. */
async function explainAt(
  shard: Shard,
  target: ExplainTarget,
  timeLeft: TimeLeft,
  seeksLock = true,
): Promise<Json> {
  const ask = (operation: PackValue[]): Promise<Reply> => shard.read(operation, timeLeft.ms);
  const steps = explainSteps(target);
  let at = steps.next();
  while (at.done !== true) {
    const { operation, mayBeRefused } = at.value;
    at = steps.next(mayBeRefused && !seeksLock ? null : await asked(ask, operation, mayBeRefused));
  }
  return markShard(at.value, shard.leader.addresses);
}

async function asked(
  ask: (operation: PackValue[]) => Promise<Reply>,
  operation: PackValue[],
  mayBeRefused: boolean,
): Promise<Reply | null> {
  try {
    return await ask(operation);
  } catch (error) {
    if (mayBeRefused && isHoldfastError(error) && isUnavailable(error.number)) return null;
    throw error;
  }
}

function explanationOf(json: Json): Explanation {
  const { name, frees } = json;
  return {
    name: name === null ? null : String(name),
    cause: json['cause'] as ExplainCause,
    says: json['says'] as readonly string[],
    frees: frees === null ? null : String(frees),
    revision: Number(json['revision']),
    clusterTimeMs: Number(json['cluster_time']),
    ...(typeof json['shard'] === 'string' && { shard: json['shard'] }),
  };
}
