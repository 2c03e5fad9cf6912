/** The commands with which a shard takes the changes and the reports of the others. */
import { byteText } from '../../../collections/byte-text.js';
import { EventKind, ShardsAction } from '../../../schema/events.js';
import {
  type ShardRecord,
  shardNumbered,
  shardRecordOf,
  withShard,
} from '../../../schema/shards/layout.js';
import { Change } from '../access/change.js';
import { dropPrincipal } from '../access/principal-rules.js';
import type { Command } from '../command.js';
import { endRevokedWaits } from '../grants/revoked-names.js';
import { DrawPurpose, type MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { applyJournal } from '../sync/apply-journal.js';
import { kindOf, partsOf } from '../sync/facts.js';
import { idOf, includes, isNext, type SharedChange, union, type Vector } from '../sync/journal.js';
import { isCopy } from '../sync/merge.js';
import { markRevocations } from '../sync/own-changes.js';
import {
  type MemberAddress,
  type PeerReport,
  REVOKED_TOKENS_MAX,
  type SyncReport,
} from '../sync/records.js';
import { turnOn } from '../sync/start.js';
import {
  addToJournal,
  isAbreast,
  journalOf,
  markRevoked,
  otherShards,
  peerOf,
  putSync,
  settledChanges,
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
  const isKnown = [...access.all('change').values()].some((each) => isCopy(each.change, change));
  addToJournal(state, change);
  markRevocations(state, change.writes);
  putSync(access, { isBehind: true });
  state.jobs.stepsLeft -= access.all('change').size >> 4;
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

function forget({ access }: MachineState, changes: readonly SharedChange[], vector: Vector): void {
  const { seen, settled } = syncOf(access);
  for (const change of changes) access.put('change', idOf(change), undefined);
  putSync(access, { seen: union(seen, vector), settled: union(settled, vector) });
}

function storePeer(state: MachineState, peer: PeerReport, report: SyncReport): void {
  const { access, now } = state;
  const { settled = {}, revoked = [] } = report;
  const shard = shardOf(state, peer.clusterId);
  if (shard === undefined) return;
  const since = peerOf(state, shard)?.differingSince || Math.max(1, now);
  const differingSince = peer.differingCount > 0 ? since : 0;
  access.put('peer', String(shard.number), { ...peer, differingSince });
  for (const id of revoked) {
    if (access.all('revoked').size < REVOKED_TOKENS_MAX) markRevoked(access, id);
  }
  if (report.settled === undefined) return;
  // A shard that was added or restored has these changes in the configuration that it was given.
  const skipped = journalOf(access).filter((change) => includes(settled, change));
  forget(state, skipped, settled);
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
  const record = shardRecordOf({ ...own, addresses, http, version: own.version + 1 });
  if (record === null) return;
  shards.shards = withShard(shards.shards, record);
  announce(state, command, ShardsAction.Layout);
}

function applyReport(state: MachineState, command: Command): void {
  const { access } = state;
  if (!takesPart(state)) return;
  const report = contentOf<SyncReport>(command);
  const before = syncOf(access);
  if (before.secret === '') drawSecret(state);
  putSync(access, { unsafe: report.unsafe });
  if (report.members !== undefined) storeMembers(state, command, report.members);
  if (report.peer !== undefined) storePeer(state, report.peer, report);
  if (before.isOn && (before.isBehind || before.held.length > 0)) applyJournal(state, command);
  if (!before.isOn && isAbreast(state)) turnOn(state, command);
  const settled = settledChanges(state);
  forget(
    state,
    settled,
    settled.reduce<Vector>((all, { seen }) => union(all, seen), {}),
  );
}

function rotate(state: MachineState, command: Command, outcome: Outcome): void {
  if (!takesPart(state)) return;
  drawSecret(state);
  outcome.revision = namedEvent(state, command, EventKind.Access).revision;
}

export const SYNC_HANDLERS = {
  ShardChange: ofCluster(applyChange),
  ShardReport: ofCluster(applyReport),
  ShardRotate: once(rotate),
};
