/** The commands with which a shard takes the changes and the reports of the others. */
import { byteText } from '../../../collections/byte-text.js';
import { EventKind, ShardsAction } from '../../../schema/events.js';
import {
  nextVersion,
  type ShardRecord,
  shardNumbered,
  shardRecordOf,
  withShard,
} from '../../../schema/shards/layout.js';
import { Change } from '../access/change.js';
import { dropPrincipal } from '../access/principal-rules.js';
import type { Command } from '../command.js';
import { endRevokedWaits } from '../grants/revoked-names.js';
import type { Job } from '../jobs.js';
import { DrawPurpose, type MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { applyJournal } from '../sync/apply-journal.js';
import { kindOf, partsOf } from '../sync/facts.js';
import { forget, forgetSettled } from '../sync/forget.js';
import { includes, isCopy, isNext, type SharedChange } from '../sync/journal.js';
import { markRevocations } from '../sync/own-changes.js';
import {
  type MemberAddress,
  type PeerReport,
  REVOKED_TOKENS_MAX,
  type SyncReport,
  type TimedRequest,
} from '../sync/records.js';
import { expiredPages, remember } from '../sync/requests.js';
import { turnOn } from '../sync/start.js';
import {
  addToJournal,
  isAbreast,
  isSyncV2,
  journalOf,
  markRevoked,
  otherShards,
  peerOf,
  putSync,
  syncOf,
  takesPart,
} from '../sync/sync-state.js';
import { ofCluster } from './access.js';
import { namedEvent, once } from './admin.js';
import { announce } from './shards.js';

/** The leader has checked the text. */
function contentOf<Content>({ bytes, syncTextOffset, syncTextBytes }: Command): Content {
  return JSON.parse(byteText(bytes, syncTextOffset, syncTextBytes));
}

/** A cluster that was removed or replaced since the leader asked it no longer counts. */
function shardOf(state: MachineState, clusterId: string): ShardRecord | undefined {
  return otherShards(state).find(({ cluster_id }) => cluster_id === clusterId);
}

function applyChange(state: MachineState, command: Command): void {
  const { access } = state;
  const via = byteText(command.bytes, command.viaClusterOffset, command.viaClusterBytes);
  if (!takesPart(state) || shardOf(state, via) === undefined) return;
  const change = contentOf<SharedChange>(command);
  const { seen, isOn } = syncOf(access);
  if (!isNext(seen, change)) return;
  const isKnown = access.requests.changesOf(change.request).some((each) => isCopy(each, change));
  addToJournal(state, change);
  markRevocations(state, change.writes);
  putSync(access, { isBehind: true });
  state.jobs.stepsLeft -= change.writes.length;
  if (isKnown || change.writes.length === 0) return;
  namedEvent(state, command, EventKind.Access);
  // A principal that is created again before the next merge must have nothing of the old one.
  for (const [key, value] of isOn ? change.writes : []) {
    if (kindOf(key) !== 'principal' || value !== null) continue;
    dropPrincipal(new Change(access, state.featureLevel), partsOf(key)[0] as string);
    state.jobs.after(endRevokedWaits(state));
  }
}

function drawSecret(state: MachineState): void {
  state.nextDraw();
  const words = Array.from(state.draw(DrawPurpose.ShardSecret), (word) => word >>> 0);
  putSync(state.access, { secret: words.map((word) => word.toString(16)).join('-') });
}

function* storePeer(state: MachineState, peer: PeerReport, report: SyncReport): Job {
  const { access, now } = state;
  const { settled = {}, revoked = [], requests = [] } = report;
  const shard = shardOf(state, peer.clusterId);
  if (shard === undefined) return;
  const since = peerOf(state, shard)?.differingSince || Math.max(1, now);
  const differingSince = peer.differingCount > 0 ? since : 0;
  access.put('peer', String(shard.number), { ...peer, differingSince });
  for (const id of revoked) {
    if (access.all('revoked').size < REVOKED_TOKENS_MAX) markRevoked(state, id);
    yield;
  }
  const timed = requests.map(([digest, leftMs]): TimedRequest => [digest, now + leftMs]);
  if (isSyncV2(state) && timed.length > 0) yield* remember(state, timed);
  if (report.settled === undefined) return;
  // A shard that was added or restored has these changes in the configuration that it was given.
  const skipped = journalOf(access).filter((change) => includes(settled, change));
  yield* forget(state, skipped, settled);
}

/** A list of addresses follows the members only if it had some of theirs. */
function followed(
  stored: readonly string[],
  old: readonly string[],
  now: string[],
): readonly string[] {
  return now.length > 0 && stored.some((each) => old.includes(each)) ? now : stored;
}

function storeMembers(
  state: MachineState,
  command: Command,
  members: readonly MemberAddress[],
): void {
  const { access, shards } = state;
  const old = syncOf(access).members;
  putSync(access, { members });
  // The first report has no HTTP port of a follower. Learning one is no change of the members.
  const isKnown = ([client, http]: MemberAddress): boolean =>
    old.some((each) => each[0] === client && (each[1] === http || each[1] === ''));
  if (members.length === old.length && members.every(isKnown)) return;
  const own = shardNumbered(shards, shards.self) as ShardRecord;
  const [addresses, http] = (['addresses', 'http'] as const).map((list, at) => {
    const of = (all: readonly MemberAddress[]): string[] => all.flatMap((each) => each[at] || []);
    return followed(own[list], of(old), of(members));
  });
  if (`${addresses} ${http}` === `${own.addresses} ${own.http}`) return;
  const version = isSyncV2(state) ? nextVersion(own) : own.version + 1;
  const record = shardRecordOf({ ...own, addresses, http, version });
  if (record === null) return;
  shards.shards = withShard(shards.shards, record);
  announce(state, command, ShardsAction.Layout);
}

/** What a report sets off. Its length depends on the journal, so it runs as a job. */
function* followReport(state: MachineState, report: SyncReport): Job {
  const { access } = state;
  const { isOn, isBehind, held: deferred } = syncOf(access);
  if (report.peer !== undefined) yield* storePeer(state, report.peer, report);
  let hasChanged = false;
  if (isOn && (isBehind || deferred.length > 0)) hasChanged = yield* applyJournal(state);
  if (!isOn && isAbreast(state)) hasChanged = yield* turnOn(state);
  yield* forgetSettled(state);
  for (const name of expiredPages(access, state.now)) {
    access.put('requests', name, undefined);
    yield;
  }
  if (hasChanged) yield* endRevokedWaits(state);
}

function applyReport(state: MachineState, command: Command): void {
  const { access } = state;
  if (!takesPart(state)) return;
  const report = contentOf<SyncReport>(command);
  if (!isSyncV2(state) && syncOf(access).secret === '') drawSecret(state);
  if (isSyncV2(state) && report.keys !== undefined) {
    access.put('keys', '', report.keys);
    putSync(access, { secret: '' });
  }
  putSync(access, { unsafe: report.unsafe });
  if (report.members !== undefined) storeMembers(state, command, report.members);
  state.jobs.stepsLeft -= access.all('change').size >> 4;
  state.jobs.after(followReport(state, report));
}

function rotate(state: MachineState, command: Command, outcome: Outcome): void {
  if (!takesPart(state)) return;
  // A leader that finds no keys draws a new secret.
  if (isSyncV2(state)) state.access.put('keys', '', undefined);
  else drawSecret(state);
  outcome.revision = namedEvent(state, command, EventKind.Access).revision;
}

export const SYNC_HANDLERS = {
  ShardChange: ofCluster(applyChange),
  ShardReport: ofCluster(applyReport),
  ShardRotate: once(rotate),
};
