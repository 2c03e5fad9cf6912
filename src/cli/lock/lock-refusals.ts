/** Says why `holdfast lock` waits, or was not granted its locks, in terms of its flags. */
import type { Client } from '../../client/client.js';
import { HoldfastError, isHoldfastError } from '../../client/errors.js';
import type { LockView } from '../../client/lock-view.js';
import type { HolderView } from '../../client/row-views.js';
import type { CommandInput } from '../../ops/terminal/command.js';
import { explainField, reworded } from '../../ops/terminal/error-hints.js';
import { ErrorReason } from '../../schema/reasons.js';
import { describeClaimant } from '../../views/claimant-text.js';
import { formatDuration } from '../../views/format.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import { describeGrace } from '../grace-text.js';
import { describeDelay, describeUse } from '../use-text.js';
import { FLAG_BY_FIELD, type LockArguments } from './lock-arguments.js';

/** Timeout for looking up the current holder. */
const ASK_MS_MAX = 1_000;
/** If a wait times out before this share of --wait has passed, a policy has shortened it. */
const POLICY_CUT_SHARE = 0.9;

/** For example `by "vm pid 7: make" with token 37`. */
function describeHolder(
  holder: Pick<HolderView, 'token' | 'metadata' | 'client' | 'principalName'>,
): string {
  const { token, client, principalName } = holder;
  const metadata = holder.metadata && decodeText(holder.metadata);
  const who = describeClaimant({ metadata, client, principal_name: principalName });
  return `${who && `by ${who} `}with token ${token}`;
}

/** Undefined if the lookup fails, since it is only needed for a message. */
function lookUp(client: Client | null, name: string): Promise<LockView | undefined> | undefined {
  return client?.get(name, { deadlineMs: ASK_MS_MAX }).catch(() => undefined);
}

function useClause(lock: LockView | undefined): string {
  const use = lock === undefined ? '' : describeUse(lock);
  return use === '' ? '' : ` (${use})`;
}

function obstacleOf(lock: LockView): string {
  const { holder, graceMsLeft } = lock;
  if (graceMsLeft !== undefined) return `: ${describeGrace(graceMsLeft)}`;
  if (holder === null) return lock.delay === undefined ? '' : `, ${describeDelay(lock)}`;
  return `, held ${describeHolder(holder)}${useClause(lock)}`;
}

/** The first of `names` that has a holder, delay or grace period, and a clause on that. */
export async function findObstacle(
  client: Client | null,
  names: readonly string[],
): Promise<[name: string, clause: string]> {
  const locks = await Promise.all(names.map((name) => lookUp(client, name)));
  const lock = locks.find((each) => each !== undefined && obstacleOf(each) !== '');
  return lock === undefined ? [names.join(', '), ''] : [lock.name, obstacleOf(lock)];
}

/**
 * True if the lock was refused because somebody else holds it, or has just held it and keeps it by
 * a minimum hold. In a lock delay or a grace period it is busy too, but nobody runs a job under it.
 */
export async function isTakenByOther(
  error: unknown,
  lock: LockArguments,
  client: Client | null,
): Promise<boolean> {
  if (!isHoldfastError(error) || !['LOCK_BUSY', 'WAIT_TIMEOUT'].includes(error.code)) return false;
  const { token = 0, sinceMs = 0, deadlineMs = 0 } = error.details.holder ?? {};
  // A delay as long as our own minimum hold needs no lookup, which the caller may be forbidden.
  if (token > 0 || (sinceMs > 0 && deadlineMs - sinceMs === lock.options.holdMsMin)) return true;
  const isTaken = async (name: string): Promise<boolean> => {
    const found = await client?.get(name).catch(() => undefined);
    return Boolean(found?.holder) || found?.delay === 'hold_ms_min';
  };
  return (await Promise.all(lock.names.map(isTaken))).includes(true);
}

async function describeBusy(
  error: HoldfastError,
  name: string,
  client: Client | null,
): Promise<string> {
  const { holder } = error.details;
  if (holder === undefined || (holder.token === 0 && holder.endsInMs === 0)) return error.message;
  const left = formatDuration(holder.endsInMs);
  if (holder.token === 0 && holder.sinceMs === 0 && holder.principal === 0) {
    return `${name} is not available: ${describeGrace(holder.endsInMs)}`;
  }
  const lock = await lookUp(client, name);
  if (holder.token === 0) {
    return `${name} is ${lock?.delay === undefined ? `delayed for ${left}` : describeDelay(lock)}`;
  }
  const named = lock?.holders.find(({ token }) => token === holder.token) ?? holder;
  const who = `${describeHolder(named)}${useClause(lock)}`;
  return `${name} is held ${who}; its lease ends in ${left} unless renewed`;
}

function explainValue(error: HoldfastError, lock: LockArguments, input: CommandInput): unknown {
  const { field = '', reason } = error.details;
  if (field === 'owner') return reworded(error, `--owner: ${error.message}`);
  const flag = FLAG_BY_FIELD[field];
  if (flag === undefined) return error;
  const value = { option: `--${flag}`, text: input.text(flag) ?? lock.waitText };
  if (field !== 'ttl_ms' && reason === ErrorReason.Policy) {
    return reworded(error, `${value.option}: ${error.message}`);
  }
  const explained = explainField(error, {
    ttl_ms: { ...value, range: ['leaseTtlMsLeast', 'leaseTtlMsGreatest'] },
    wait_ms: { ...value, range: [null, 'waitMsGreatest'] },
    lock_delay_ms: { ...value, range: [null, 'leaseTtlMsGreatest'] },
    hold_ms_min: { ...value, range: [null, 'leaseTtlMsGreatest'] },
  }) as HoldfastError;
  if (field === 'wait_ms') return reworded(explained, `${explained.message}, or give forever`);
  if (field !== 'ttl_ms' && field !== 'hold_ms_min') return explained;
  return reworded(explained, `${explained.message}, or the lock has a policy`);
}

/** Rewords the error of an acquire that took `tookMs`. `client` is null if none was connected. */
export async function explainRefusal(
  error: unknown,
  lock: LockArguments,
  input: CommandInput,
  client: Client | null,
  tookMs: number,
): Promise<unknown> {
  if (!(error instanceof HoldfastError)) return error;
  const { name = lock.names[0], capacity = 0 } = error.details;
  switch (error.code) {
    case 'LOCK_BUSY':
      return reworded(error, await describeBusy(error, name, client));
    case 'WAIT_TIMEOUT': {
      const [busy, why] = await findObstacle(client, lock.names);
      if (tookMs < POLICY_CUT_SHARE * (lock.options.waitMs ?? 0)) {
        return reworded(error, `${busy} was not free within the wait that its policy allows${why}`);
      }
      const within = `within ${lock.waitText}${why}`;
      return reworded(error, `${busy} was not free ${within}; give a longer --wait`);
    }
    case 'DEADLOCK':
      return reworded(error, `${error.message}; release the outer lock and try again`);
    case 'MODE_MISMATCH': {
      if (lock.names.length > 1) return error;
      const advice = capacity === 0 ? 'leave out --permits' : `give --permits N/${capacity}`;
      return reworded(error, `${name}: ${error.message}; ${advice}`);
    }
    case 'BAD_REQUEST':
      return explainValue(error, lock, input);
    default:
      return error;
  }
}
