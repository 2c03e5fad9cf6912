/** client.explain(): why a lock, request, lease or session is in its current state. */

import type { Json } from '../views/event-json.js';
import type { ExplainCause } from '../views/explain/lock.js';
import { isUnavailable } from '../views/explain/question.js';
import { type ExplainTarget, explainSteps } from '../views/explain/search.js';
import type { Reply } from '../wire/client/reply-decoder.js';
import type { PackValue } from '../wire/msgpack/writer.js';
import { checkOptions } from './arguments.js';
import type { CallOptions } from './call-options.js';
import { badRequest, isHoldfastError } from './errors.js';
import { checkName } from './options.js';
import { bytesOfId, checkRequestName, type RequestName } from './reads.js';

/** What to explain: any combination of a lock, a request and a lease; or a session alone. */
export interface ExplainQuestion {
  /** Absent: found by the request or the lease. */
  readonly name?: string;
  readonly request?: RequestName;
  /** 32 hexadecimal digits. */
  readonly lease?: string;
  /** 32 hexadecimal digits. */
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
    return { name: null, session: bytesOfId('session', session), request: null, lease: null };
  }
  const [ofSession, id] = request === undefined ? [null, null] : checkRequestName(request);
  return {
    name: name === undefined ? null : checkName(name),
    session: ofSession,
    request: id,
    lease: lease === undefined ? null : bytesOfId('lease', lease),
  };
}

/** Runs the explanation's queries in order. `ask` rejects if a node does. */
export async function explain(
  given: ExplainQuestion,
  read: (operation: PackValue[], options: CallOptions) => Promise<Reply>,
): Promise<Explanation> {
  const question = checkOptions('explain', given, OPTIONS);
  const ask = (operation: PackValue[]): Promise<Reply> => read(operation, question);
  const steps = explainSteps(targetOf(question));
  let at = steps.next();
  while (at.done !== true) {
    const { operation, mayBeRefused } = at.value;
    at = steps.next(await asked(ask, operation, mayBeRefused));
  }
  return explanationOf(at.value);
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
  };
}
