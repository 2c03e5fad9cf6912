/**
 * Writes the data directories of a new cluster that starts from an old cluster's state.
 *
 * All are written together, verified as by `verify --folder`, and published at the end; nodes
 * refuse to start from the temporary name. Each restore draws a new cluster id and new disk ids, so
 * two restores cannot be mixed.
 */

import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { hexOf, wordsOf } from '../../collections/bytes.js';
import { MS_PER_S } from '../../collections/units.js';
import { type RestoreMark, restoreOf, successorId } from '../../core/locks/access/restore-mark.js';
import { OPERATION_VERSION, PRINCIPAL_CLUSTER } from '../../core/locks/command.js';
import { restorePeriodMs } from '../../core/locks/grace-length.js';
import type { LockMachine } from '../../core/locks/lock-machine.js';
import { revisionBumpOf } from '../../core/locks/revision-floors.js';
import type { RestoredLayout, RestoreInputs } from '../../core/locks/snapshot/restored-state.js';
import { Entry, EntryKind } from '../../core/raft/message.js';
import { ID_BYTES, METADATA_BYTES_MAX, RESTORED_REVISION_MAX } from '../../limits.js';
import { newToken } from '../../net/bearer-token.js';
import { Commands } from '../../schema/commands.js';
import { FEATURE_LEVEL_FIRST } from '../../schema/define.js';
import { shardNumbered } from '../../schema/shards/layout.js';
import { RESTORE_TOKEN_FILE } from '../../server/security/recovery-token.js';
import { writeRestoredRecord } from '../../server/security/security-record.js';
import type { MemberAddress } from '../../server/serve-options.js';
import type { OptionalKeys } from '../../storage/encryption/cipher.js';
import { unlockDirectory } from '../../storage/encryption/directory-keys.js';
import { createKeysFile } from '../../storage/encryption/keys-file.js';
import type { MasterKeys } from '../../storage/encryption/master-key.js';
import { DATA_DIRECTORY_MODE } from '../../storage/log/directories.js';
import { writeFirstRecord } from '../../storage/log/first-record.js';
import { StateStore } from '../../storage/log/state-store.js';
import type { OnProgress } from '../../storage/progress.js';
import { checkDirectory } from '../../storage/scrub/directory-check.js';
import { logDirectory } from '../../storage/scrub/paths.js';
import { snapshotPath } from '../../storage/snapshots/snapshot-directory.js';
import { SnapshotFiles, writeDurably } from '../../storage/snapshots/snapshot-files.js';
import { syncDirectory } from '../../storage/sync-directory.js';
import { operationOf } from '../../wire/client/encode.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import { type BootstrapRecord, encodeBootstrap } from '../../wire/disk/bootstrap-record.js';
import { EntryWriter } from '../../wire/disk/entry.js';
import type { SnapshotManifest } from '../../wire/disk/snapshot-manifest.js';
import { OutBuffer } from '../../wire/msgpack/out-buffer.js';
import { writeValue } from '../../wire/msgpack/writer.js';
import { OptionError } from '../terminal/option-error.js';
import { demandClockPast, floorWarnings } from './floor-warnings.js';
import { demandEmpty, writeWhole } from './whole-directory.js';

/** The snapshot chunk size. A restored state is small, because it has no leases. */
const CHUNK_BYTES = 1 << 20;
/** More than a new log or state store takes. */
const STATE_ROOM_BYTES = 2 << 20;
const SECRET_FILE = { mode: 0o600, flush: true };

export interface NewClusterPlan {
  /** The directory that will hold `node-<id>` for each member. It must be absent or empty. */
  readonly directory: string;
  readonly members: readonly MemberAddress[];
  /** The old state, and the term of its last entry. */
  readonly machine: LockMachine;
  readonly term: number;
  /** When the state was saved, in seconds since 1970. */
  readonly savedAt: number;
  readonly revisionFloor: number;
  /** The shortest grace period, even if the operator trusts the estimate; null for none. */
  readonly graceMs: number | null;
  /** The ids of the clusters whose nodes must stop when they meet the new one. */
  readonly replaces: readonly string[];
  readonly placement?: RestoredLayout | undefined;
  /** Recorded in the audit stream: what was restored, by whom and why. */
  readonly reason: string;
  /** With these, each member's directory is encrypted with a data key of its own. */
  readonly masterKeys?: MasterKeys | null | undefined;
  readonly onProgress?: OnProgress;
}

export interface NewCluster {
  readonly clusterId: string;
  /** The name of the shard that it is; null for a cluster without shards. */
  readonly shard: string | null;
  readonly index: number;
  readonly revisionBefore: number;
  /** The revision after the bump. Every new token is larger. */
  readonly revision: number;
  /** In sentences: when the operator must pass --revision-floor, and if the grace is short. */
  readonly warnings: readonly string[];
  readonly graceMs: number;
  /** What `admin open` can shorten the wait to. */
  readonly estimateMs: number;
  /** The file with the operator's token; null if the state has no principals. */
  readonly tokenFile: string | null;
  /** The digest of the restored state. */
  readonly digest: string;
  /** The members' data directories. */
  readonly directories: readonly string[];
}

/** A member's data directory inside the cluster's directory. */
export function memberDirectory(directory: string, nodeId: number): string {
  return path.join(directory, `node-${nodeId}`);
}

/** The ids that the cluster of this state has had, the newest first. */
export function lineageOf(machine: LockMachine): string[] {
  return [machine.clusterId, ...(restoreOf(machine)?.replaces ?? [])];
}

function graceWarnings({ graceMs }: NewClusterPlan, waitMs: number): string[] {
  if (graceMs === null || graceMs >= waitMs) return [];
  return [
    '--grace never shortens the wait. It is the least that holdfast admin open leaves of it.',
  ];
}

async function inputsOf(plan: NewClusterPlan, mark: RestoreMark): Promise<RestoreInputs> {
  const { savedAt, revisionFloor, machine } = plan;
  const graceMs = restorePeriodMs(machine, mark.estimateMs, plan.placement);
  const secondsNow = (): number => Math.floor(Date.now() / MS_PER_S);
  // demandClockPast would refuse a correct clock in the second in which the state was saved.
  if (secondsNow() === savedAt) await delay(MS_PER_S);
  const unixSeconds = secondsNow();
  const ageSeconds = Math.max(0, unixSeconds - savedAt);
  const inputs = { unixSeconds, ageSeconds, revisionFloor, graceMs, placement: plan.placement };
  demandClockPast(savedAt, inputs);
  const revision = revisionBumpOf(machine.revision, inputs);
  if (revision <= RESTORED_REVISION_MAX) return { ...inputs, mark };
  const message = `the counter would be ${revision}, at most ${RESTORED_REVISION_MAX} leaves room`;
  throw new OptionError('--revision-floor', `${message}; look at it and at this machine’s clock`);
}

/** Creates the bootstrap record that all members share, with a new cluster id and disk ids. */
function newBootstrapRecord(plan: NewClusterPlan, unixSeconds: number): BootstrapRecord {
  const { members, machine, replaces } = plan;
  const id = successorId(replaces, hexOf(randomBytes(ID_BYTES)), unixSeconds);
  const rows = members.map(({ nodeId, peer, client }) => {
    const diskId = new Uint8Array(randomBytes(ID_BYTES));
    return {
      nodeId,
      diskId,
      peer: formatEndpoint(peer),
      client: formatEndpoint(client),
      zone: null, // The zones of the new nodes are not known.
      isLearner: false,
    };
  });
  return {
    clusterId: new Uint8Array(Buffer.from(id, 'hex')),
    members: rows.sort((left, right) => left.nodeId - right.nodeId),
    membersIndex: 0,
    settings: { ...machine.settings },
    featureLevel: FEATURE_LEVEL_FIRST,
  };
}

/** The first entry after the restored state. It records the restore in the audit stream. */
function announcement(machine: LockMachine, term: number, reason: string): Entry {
  const bytes = Buffer.from(reason).subarray(0, METADATA_BYTES_MAX);
  const out = new OutBuffer();
  writeValue(out, operationOf(Commands.Restored, { reason: bytes }));
  const writer = new EntryWriter();
  writer.open();
  writer.addOperation(PRINCIPAL_CLUSTER, OPERATION_VERSION, out.bytes, 0, out.length);
  const data = writer.close(machine.now, machine.featureLevel, randomBytes(ID_BYTES), Date.now());
  return new Entry(machine.appliedIndex + 1, term, EntryKind.Batch, data);
}

function writeSnapshot(
  dataDirectory: string,
  machine: LockMachine,
  state: Omit<SnapshotManifest, 'chunks'>,
  keys: OptionalKeys,
): void {
  const { index } = state;
  const files = new SnapshotFiles(snapshotPath(dataDirectory, index), { index, keys });
  machine.writeSnapshot(CHUNK_BYTES, (chunk) => files.add(chunk));
  files.finish(state);
  syncDirectory(path.dirname(files.directory));
}

/** Writes one member's data directory: the log, the snapshot, and last its identity. */
function writeMember(
  dataDirectory: string,
  nodeId: number,
  record: BootstrapRecord,
  machine: LockMachine,
  entry: Entry,
  keys: OptionalKeys,
): void {
  const { clusterId, members } = record;
  const { term } = entry;
  fs.mkdirSync(logDirectory(dataDirectory), { recursive: true });
  demandRoom(dataDirectory);
  writeFirstRecord(logDirectory(dataDirectory), entry, machine.appliedIndex, keys);
  const state = {
    clusterId,
    index: machine.appliedIndex,
    term,
    stampMs: machine.now,
    revision: machine.revision,
    digest: machine.digest(),
  };
  writeSnapshot(dataDirectory, machine, state, keys);
  const { diskId } = members.find((member) => member.nodeId === nodeId)!;
  const bootstrapRecord = encodeBootstrap(record);
  const isEncrypted = Boolean(keys);
  writeRestoredRecord(dataDirectory, term);
  demandRoom(dataDirectory);
  StateStore.write(dataDirectory, {
    term,
    votedFor: 0,
    nodeId,
    diskId,
    bootstrapRecord,
    isEncrypted,
  });
  syncDirectory(dataDirectory);
}

/** LMDB's native code crashes on a full disk, so an ordinary write has to fail first. */
function demandRoom(directory: string): void {
  const probe = path.join(directory, 'room');
  writeDurably(probe, new Uint8Array(STATE_ROOM_BYTES));
  fs.rmSync(probe);
}

/** Reads a whole data directory back, and throws unless it replays to the intended state. */
function demandSound(
  dataDirectory: string,
  machine: LockMachine,
  masterKeys: MasterKeys | null,
): void {
  const keys = unlockDirectory(dataDirectory, masterKeys)?.keys;
  const { faults, replay } = checkDirectory(dataDirectory, { keys });
  const [fault] = faults;
  const found = fault === undefined ? '' : `${fault.file}: ${fault.found}`;
  const end = replay?.end;
  const isRight = end?.index === machine.appliedIndex + 1 && end.revision === machine.revision + 1;
  if (found === '' && isRight) return;
  throw new Error(`what was written to ${dataDirectory} does not read back: ${found}`);
}

/**
 * Creates every member's data directory, durably and verified. Rejects with RestoreRefused or
 * OptionError before anything is written. No error leaves files behind.
 */
export async function writeNewCluster(plan: NewClusterPlan): Promise<NewCluster> {
  const { directory, members, term, reason, masterKeys = null } = plan;
  demandEmpty('--to', directory);
  const { token, hash } = newToken();
  const { replaces, savedAt } = plan;
  const estimateMs = Math.max(plan.graceMs ?? 0, plan.machine.greatestTtlMs);
  const inputs = await inputsOf(plan, { replaces, savedAt, estimateMs, tokenHash: hexOf(hash) });
  const record = newBootstrapRecord(plan, inputs.unixSeconds);
  const machine = plan.machine.restored(inputs, wordsOf(record.clusterId));
  const entry = announcement(machine, term, reason);
  const nodeIds = members.map(({ nodeId }) => nodeId);
  const isClosed = machine.firstTrusted > 0;
  await writeWhole(directory, async (draft) => {
    const writing = {
      step: 'writing the nodes',
      unit: 'directories',
      total: nodeIds.length,
    } as const;
    for (const [done, nodeId] of nodeIds.entries()) {
      plan.onProgress?.({ ...writing, done });
      const dataDirectory = memberDirectory(draft, nodeId);
      fs.mkdirSync(dataDirectory, DATA_DIRECTORY_MODE);
      const keys = createKeysFile(dataDirectory, masterKeys);
      writeMember(dataDirectory, nodeId, record, machine, entry, keys);
      demandSound(dataDirectory, machine, masterKeys);
    }
    if (isClosed) fs.writeFileSync(path.join(draft, RESTORE_TOKEN_FILE), `${token}\n`, SECRET_FILE);
    syncDirectory(draft);
    plan.onProgress?.({ ...writing, done: nodeIds.length });
    // The revision bump depends on the current second. Wait it out, so that any later restore gets
    // larger tokens.
    await delay(MS_PER_S);
    return draft;
  });
  return {
    clusterId: hexOf(record.clusterId),
    shard: shardNumbered(machine.shards, machine.shards.self)?.name ?? null,
    index: machine.appliedIndex,
    revisionBefore: plan.machine.revision,
    revision: machine.revision,
    warnings: [
      ...floorWarnings(plan.machine.revision, inputs),
      ...graceWarnings(plan, inputs.graceMs),
    ],
    graceMs: inputs.graceMs,
    estimateMs,
    tokenFile: isClosed ? path.join(directory, RESTORE_TOKEN_FILE) : null,
    digest: machine.digest(),
    directories: nodeIds.map((nodeId) => memberDirectory(directory, nodeId)),
  };
}
