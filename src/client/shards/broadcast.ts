/**
 * Sends a change of the configuration to every shard. No shard waits for another, so one that is
 * down, or that has just cut this caller off, does not keep the change from the rest.
 */

import { CommandKind } from '../../schema/commands.js';
import { HEAD_ROWS } from '../../schema/fields.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { asHoldfastError, HoldfastError, isBadRequest } from '../errors.js';
import type { TimeLeft } from '../time/time-left.js';
import type { ShardMapCache } from './map-cache.js';
import type { Shard } from './shard.js';

/** How a shard refuses to remove what it does not have. Its other refusals name the same fields. */
const ABSENT = new Map<unknown, RegExp>([
  [CommandKind.PrincipalRemove, /^there is no /],
  [CommandKind.TokenRevoke, /^no token has /],
  [CommandKind.RoleRemove, /^there is no /],
  [CommandKind.RoleRevoke, /^there is no |has no rule for |^the rule has /],
  [CommandKind.IssuerRemove, /^there is no /],
  [CommandKind.BindingRemove, / has no such binding$/],
]);

/** The position of `verbs` in a role_revoke. */
const VERBS_AT = HEAD_ROWS.length + 1;

function isRemovedAlready(operation: PackValue[], error: HoldfastError): boolean {
  if (!isBadRequest(error) || !ABSENT.get(operation[0])?.test(error.message)) return false;
  // A rule that lacks one of the verbs may still have another.
  const kept = /^the rule has (.*), but not /.exec(error.message)?.[1]?.split(', ') ?? [];
  return !kept.some((verb) => String(operation[VERBS_AT]).split(',').includes(verb));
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
  const isUnanimous = !reply && refusals.every(({ error }) => error.message === cause.message);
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
