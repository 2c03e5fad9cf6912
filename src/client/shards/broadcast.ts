/**
 * Sends a change of the configuration to every shard. No shard waits for another, so one that is
 * down, or that has just cut this caller off, does not keep the change from the rest.
 */

import { commandRow } from '../../schema/commands.js';
import { HEAD_ROWS } from '../../schema/fields.js';
import { ErrorReason } from '../../schema/reasons.js';
import { isAbsentByMessage } from '../../views/released-messages.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { asHoldfastError, HoldfastError, isBadRequest } from '../errors.js';
import type { TimeLeft } from '../time/time-left.js';
import type { ShardMapCache } from './map-cache.js';
import type { Shard } from './shard.js';

/** The position of `verbs` in a role_revoke. */
const VERBS_AT = HEAD_ROWS.length + 1;

function isRemovedAlready(operation: PackValue[], error: HoldfastError): boolean {
  if (!isBadRequest(error)) return false;
  const { reason } = error.details;
  if (reason !== undefined) return reason === ErrorReason.Absent;
  const command = commandRow(Number(operation[0]))?.name ?? '';
  return isAbsentByMessage(error.message, command, String(operation[VERBS_AT]).split(','));
}

/** Shards that cannot be reached do not refuse alike: each has its own silent nodes. */
function isSameRefusal({ number, details }: HoldfastError, other: HoldfastError): boolean {
  const { field, reason, silent } = other.details;
  const isSame = number === other.number && details.field === field && details.reason === reason;
  return isSame && details.silent === silent;
}

type Answer = Reply | HoldfastError;

async function answersOf(
  mapCache: ShardMapCache,
  operation: PackValue[],
  timeLeft: TimeLeft,
): Promise<Map<Shard, Answer>> {
  const sent = new Map<Shard, Promise<Answer | undefined>>();
  const sendTo = async (shard: Shard): Promise<Reply | undefined> => {
    // Any shard may know of one that was added since the client last read a map.
    await mapCache.whileCurrent(shard, mapCache.load(shard, timeLeft));
    sendToNew();
    if (!mapCache.isCurrent(shard)) return undefined;
    mapCache.checkOpen();
    return shard.leader.call({ operation, deadlineMs: timeLeft.ms, isLogged: true }).result;
  };
  const sendToNew = (): void => {
    for (const shard of [mapCache.home, ...mapCache.live]) {
      if (!sent.has(shard)) sent.set(shard, sendTo(shard).catch(asHoldfastError));
    }
  };
  sendToNew();
  const answers = new Map<Shard, Answer>();
  for (const [shard, sending] of sent) {
    const answer = await sending;
    sendToNew();
    if (answer !== undefined && mapCache.isCurrent(shard)) answers.set(shard, answer);
  }
  return answers;
}

/** Resolves with the reply of a shard that changed. `details.shards` of an error names the rest. */
export async function broadcast(
  mapCache: ShardMapCache,
  operation: PackValue[],
  timeLeft: TimeLeft,
): Promise<Reply> {
  const replies: Reply[] = [];
  const refusals: { name: string; error: HoldfastError }[] = [];
  for (const [{ name }, answer] of await answersOf(mapCache, operation, timeLeft)) {
    if (answer instanceof HoldfastError) refusals.push({ name, error: answer });
    else replies.push(answer);
  }
  const lacking = refusals.filter(({ error }) => !isRemovedAlready(operation, error));
  const reply = replies.find(({ fields }) => fields[0] !== 0) ?? replies[0];
  if (reply !== undefined && lacking.length === 0) return reply;

  const cause = (lacking[0] ?? refusals[0])?.error as HoldfastError;
  const isUnanimous =
    !reply &&
    lacking.length === refusals.length &&
    refusals.every(({ error }) => isSameRefusal(error, cause));
  const isUntouched = !reply && refusals.every(({ error }) => error.outcome === 'none');
  if (!mapCache.isSharded || lacking.length === 0 || (isUnanimous && isUntouched)) throw cause;
  const shards = lacking.map(({ name }) => name);
  const which = `the shard${shards.length > 1 ? 's' : ''} ${shards.join(', ')}`;
  throw new HoldfastError(cause.number, {
    message: `${which} did not confirm the change, so repeat it (${shards[0]}: ${cause.message})`,
    outcome: isUntouched ? 'none' : 'unknown',
    retryable: cause.retryable,
    details: { shards },
    cause,
  });
}
