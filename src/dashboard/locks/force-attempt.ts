/**
 * The state of one forced release. An answer is kept together with the target that was sent, and a
 * request keeps its idempotency key for as long as its outcome is unknown.
 */
import { NodeError, problemOf } from '../node.js';
import { type Forced, forceRelease, type Lock } from './requests.js';

export interface Target {
  /** Null for every holder and delay. */
  readonly token: number | null;
  /** The lock as it was when the form opened. */
  readonly lock: Lock;
}

export interface Why {
  readonly actor: string;
  readonly reason: string;
}

export interface Attempt {
  readonly target: Target;
  /** Present while the outcome is unknown. The request must not change during that time. */
  readonly key?: string;
  readonly isPending?: boolean;
  readonly forced?: Forced;
  readonly problem?: string;
  /** True if the target has ended in another way, so that a retry cannot succeed. */
  readonly isOutdated?: boolean;
}

const UNKNOWN = 'The release may have taken effect. Send it again: it has no second effect.';

/** crypto.randomUUID is not available on a page that is served over plain HTTP. */
function newKey(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

function afterFailure({ target, key: earlierKey }: Attempt, key: string, error: unknown): Attempt {
  if (error instanceof NodeError && error.code === 'CONFLICT') {
    const what =
      target.token === null
        ? 'This lock had no holder or delay any more'
        : `Token ${target.token} no longer holds this lock`;
    return { target, isOutdated: true, problem: `${what}, so nothing was ended.` };
  }
  // A refused retry leaves the outcome unknown, because the first request may have been applied.
  const isRefused = error instanceof NodeError && error.isRefusal && earlierKey === undefined;
  if (isRefused) return { target, problem: problemOf(error) };
  return { target, key, problem: `${problemOf(error)} ${UNKNOWN}` };
}

/** Sends the request, and reports the pending state and then the outcome. */
export async function send(
  attempt: Attempt,
  why: Why,
  onChange: (attempt: Attempt) => void,
): Promise<void> {
  const { target, key = newKey() } = attempt;
  onChange({ target, key, isPending: true });
  try {
    const forced = await forceRelease(target.lock.name, { token: target.token, key, ...why });
    onChange({ target, forced });
  } catch (error) {
    onChange(afterFailure(attempt, key, error));
  }
}
