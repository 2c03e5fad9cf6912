/**
 * Answers the leader of another shard. A shard only ever takes changes from a node that it has
 * dialled itself, so a request can change nothing here but the asker's addresses.
 */

import { restoreOf } from '../../core/locks/access/restore-mark.js';
import {
  includes,
  originOf,
  type SharedChange,
  type Vector,
} from '../../core/locks/sync/journal.js';
import { requestsAfter } from '../../core/locks/sync/requests.js';
import {
  otherShards,
  peerOf,
  rosterOf,
  syncOf,
  takesPart,
} from '../../core/locks/sync/sync-state.js';
import { Commands, FEATURE_LEVEL_FLOOR } from '../../schema/commands.js';
import { ErrorCode } from '../../schema/errors.js';
import { mergeRecords, type ShardRecord, shardNumbered } from '../../schema/shards/layout.js';
import { operationOf } from '../../wire/client/encode.js';
import { encodeFields } from '../../wire/client/reply.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { isServing, reachableMembers } from '../base/context.js';
import type { Connection, PendingRead } from '../connections/connection.js';
import { finishReply, replyRefusal } from '../connections/replies.js';
import { SYNC_AGE_MS_MAX, SYNC_HEAD_START_MS, SYNC_PAGE_BYTES } from '../limits.js';
import type { ReadContext } from '../read/context.js';
import { estimatedClockMs } from '../read/node-report.js';
import { configPage } from '../read/shard-reads.js';
import { isOwnToken, isTrusted, ownKeyFor } from './sync-access.js';
import {
  decodeRequest,
  type ExchangeAnswer,
  type ExchangeContent,
  type ExchangeRequest,
  encodeMessage,
} from './sync-messages.js';

export const SEND_HELLO_FIRST = 'send hello first';

/**
 * Returns the operation that stores newer addresses of a shard, or null. Only the operator's
 * commands change anything else in the layout, because moves depend on its digest.
 */
export function addressUpdate({ machine }: ReadContext, record: ShardRecord): PackValue[] | null {
  const known = shardNumbered(machine.shards, record.number);
  const isSame = known?.cluster_id === record.cluster_id && known.base === record.base;
  const merged = isSame
    ? mergeRecords(known, { ...record, state: known.state }, machine.featureLevel)
    : null;
  const shardRecord = JSON.stringify(merged);
  if (merged === null || shardRecord === JSON.stringify(known)) return null;
  const fields = { shardRecord, actor: 'cluster', reason: `new addresses of ${record.name}` };
  const request = `addresses-${record.number}-${record.version}-${machine.revision}`;
  return operationOf(Commands.ShardLayout, fields, { request });
}

/**
 * A client that sends a change to every shard gets a head start. If the change arrived first and
 * revoked that client's token, the client would be refused.
 */
function changesAfter(state: ReadContext, seen: Vector): SharedChange[] {
  const { machine } = state;
  const [own, nowMs] = [originOf(machine.clusterId), estimatedClockMs(state)];
  const lacking = [...machine.access.all('change').values()]
    .filter(({ change }) => !includes(seen, change))
    .sort((left, right) => left.position - right.position);
  const changes: SharedChange[] = [];
  let bytes = 0;
  for (const { change, at } of lacking) {
    const isNew = nowMs - at < SYNC_HEAD_START_MS && !state.clusterClock.isStopped;
    const isEarly = change.origin === own && !change.isSentOnce && isNew;
    if (isEarly || bytes >= SYNC_PAGE_BYTES) break;
    changes.push(change);
    bytes += JSON.stringify(change).length;
  }
  return changes;
}

/** Takes the asker's new addresses only if its known ones are silent, since it may be a clone. */
function takeAddresses(state: ReadContext, asker: ShardRecord, { record }: ExchangeRequest): void {
  if (record?.cluster_id !== asker.cluster_id) return;
  const update = addressUpdate(state, record);
  if (update === null) return;
  if (peerOf(state.machine, asker)?.contact !== 'ok') state.access.port.submit(update);
  else if (!record.addresses.some((each) => asker.addresses.includes(each))) {
    state.options.shardLinks?.warnOnce?.(
      `ignored new addresses of the shard ${asker.name} until the known ones fall silent; ` +
        'unless you have changed them, a copy of its machines runs',
    );
  }
}

export function ownAddress(state: ReadContext): string {
  return (
    reachableMembers(state).find(({ nodeId }) => nodeId === state.options.nodeId)?.client ?? ''
  );
}

function answerToMember(state: ReadContext, { asker }: ExchangeRequest): ExchangeAnswer {
  const { nodeId, httpPort = null, shardLinks } = state.options;
  const answer = { key: '', httpPort, content: null };
  if (asker === undefined) return answer;
  const own = ownAddress(state);
  const isTwin = asker.nodeId === nodeId && asker.address !== own;
  const isOtherLeader = isServing(state) && asker.nodeId !== nodeId && !asker.members.includes(own);
  if (!isTwin && !isOtherLeader) return answer;
  shardLinks?.warnOnce?.('a copy of this shard runs elsewhere, and was told to stay apart');
  return { ...answer, isOriginal: true };
}

function contentFor(state: ReadContext, request: ExchangeRequest): ExchangeContent {
  const { machine, sharedConfig } = state;
  const { isOn, seen, held, settled, restored } = syncOf(machine.access);
  const { position, requestPage } = request;
  return {
    state: { isOn, seen, roster: rosterOf(machine), held, restored },
    settled,
    shards: machine.shards.shards,
    changes: changesAfter(state, request.seen),
    digest: sharedConfig.of(state).digest,
    revocations: machine.access.all('revoked').size,
    page: position === null ? null : configPage(state, position),
    ...(requestPage !== undefined && { requests: requestsAfter(machine, requestPage) }),
  };
}

/** Answers, or gives an error code. A stranger gets UNAUTHENTICATED, as for any early request. */
export function answerOf(
  state: ReadContext,
  bytes: Uint8Array,
  needsNoToken = false,
): ExchangeAnswer | number {
  const { machine, options } = state;
  const request = decodeRequest(bytes);
  if (request?.to !== machine.clusterId || !takesPart(machine)) return ErrorCode.Unauthenticated;
  if (request.from === request.to) return answerToMember(state, request);
  const httpPort = options.httpPort ?? null;
  const asker = otherShards(machine).find(({ cluster_id }) => cluster_id === request.from);
  if (asker === undefined) return ErrorCode.Unauthenticated;
  const ageMs = state.freshness.ageMs(state.appliedIndex, options.clock.nowUs());
  const isCurrent = isServing(state) || ageMs <= SYNC_AGE_MS_MAX;
  // The level is below the floor only under a leader of the last release, whose keys differ.
  if (!isCurrent || machine.featureLevel < FEATURE_LEVEL_FLOOR) return ErrorCode.NoQuorum;
  const key = ownKeyFor(state, request.from);
  const isAllowed = needsNoToken || isOwnToken(state, asker, request.token);
  // Within an entry, the journal may be ahead of the configuration.
  const isSteady = !state.applying.isInEntry;
  if (isAllowed && isSteady) takeAddresses(state, asker, request);
  const content = isAllowed && isSteady ? contentFor(state, request) : null;
  return { key, httpPort, content, level: machine.featureLevel };
}

/** Notes a call from an old shard. With TLS only nodes count, or a client could stop all grants. */
function noteOldShard(state: ReadContext, connection: Connection, bytes: Uint8Array): void {
  const { origin, hasHandshake } = connection;
  if (!restoreOf(state.machine) || hasHandshake || (origin.isTls && !origin.nodeId)) return;
  const request = decodeRequest(bytes);
  if (request !== null) state.predecessor.onShardCall(request.to, request.from);
}

export function answerExchange(state: ReadContext, read: PendingRead): void {
  const { connection, correlation, query } = read;
  noteOldShard(state, connection, query.syncText);
  const answer = answerOf(state, query.syncText, isTrusted(state, connection));
  if (typeof answer === 'number') {
    const message = answer === ErrorCode.Unauthenticated ? SEND_HELLO_FIRST : null;
    replyRefusal(state, connection, correlation, answer, message);
    return;
  }
  connection.isShardLink ||= answer.content !== null;
  const fields = [encodeMessage(answer)];
  encodeFields(connection.beginItem(), correlation, ErrorCode.Ok, state.machine.now, fields);
  finishReply(state, connection);
}
