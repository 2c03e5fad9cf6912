/** Opens one state as a starting node does, and compares it with what was promised. */
import { ok } from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { crc32 } from 'node:zlib';
import { hexOf } from '../../src/collections/bytes.js';
import { messageOf } from '../../src/collections/error-message.js';
import { Prng } from '../../src/collections/prng.js';
import { openRedactionKey } from '../../src/server/disk/redaction-key.js';
import { restoreStart } from '../../src/server/disk/start-state.js';
import { checkBackup, isBackup } from '../../src/storage/backup/backup-directory.js';
import { unlockDirectory } from '../../src/storage/encryption/directory-keys.js';
import { type KeySource, readMasterKeys } from '../../src/storage/encryption/key-source.js';
import type { MasterKeys } from '../../src/storage/encryption/master-key.js';
import { findPlainFiles } from '../../src/storage/encryption/plain-files.js';
import { makeDirectories } from '../../src/storage/log/directories.js';
import { DirectoryLock } from '../../src/storage/log/directory-lock.js';
import { planOpening } from '../../src/storage/log/log.js';
import { openFiles, prepareDirectories } from '../../src/storage/log/opening.js';
import { type OpenedLog, unpackEntries } from '../../src/storage/log/protocol.js';
import type { LogBase } from '../../src/storage/log/verify.js';
import { checkDirectory } from '../../src/storage/scrub/directory-check.js';
import type { Tree } from './disk-model.js';
import type { Promises } from './promises.js';
import { ALL_SURVIVES, type Cut, type Replay } from './replay.js';
import { Recovery } from './second-cut.js';
import { RESTORED, siteOf } from './sites.js';
import type { KeyFiles } from './trace.js';

const ignore = (): void => undefined;
const QUIET = { beforeWrite: ignore, onNote: ignore, onProgress: ignore, info: ignore };

function masterKeysOf({ current, previous }: KeyFiles): Promise<MasterKeys | null> {
  const source = (value: string): KeySource => ({ kind: 'file', value, origin: 'the recording' });
  const earlier = previous === undefined ? [] : [source(previous)];
  return readMasterKeys(current ? { current: source(current), previous: earlier } : null);
}

function checkIdentity(identity: OpenedLog, promised: Promises): void {
  const { diskId, isBootstrapped } = promised;
  ok(diskId === null || diskId === hexOf(identity.diskId), 'lost identity: the disk id is new');
  ok(!isBootstrapped || identity.bootstrapRecord, 'lost identity: there is no bootstrap record');
  const { term, votedFor } = identity;
  const isKept = term === promised.term && [0, votedFor].includes(promised.votedFor);
  const found = `term ${term} and vote ${votedFor}`;
  const wanted = `term ${promised.term} and vote ${promised.votedFor}`;
  ok(term > promised.term || isKept, `lost vote: it has ${found}, and acknowledged ${wanted}`);
}

function checkEntries(state: OpenedLog, base: LogBase, promised: Promises): void {
  const { snapshotIndex, checksums, stored } = promised;
  ok(base.index >= snapshotIndex, `lost snapshot: it has ${base.index}, not ${snapshotIndex}`);
  for (const { index, term, data } of unpackEntries(state.tail)) {
    // A restore writes the first entry without a node.
    const wanted = checksums.get(`${index}/${term}`) ?? (index === state.firstIndex && crc32(data));
    ok(wanted === crc32(data), `wrong entry: ${index} of term ${term} was never appended`);
  }
  // A snapshot of a later term shows that the entries after it were never committed.
  if (stored.index <= base.index || (stored.term !== 0 && stored.term < base.term)) return;
  const { lastIndex, termStarts } = state;
  ok(lastIndex >= stored.index, `lost entry: the log ends at ${lastIndex}, not ${stored.index}`);
  const term = termStarts.findLast(({ index }) => index <= stored.index)?.term;
  const found = `${stored.index} has term ${term}, not ${stored.term}`;
  ok(stored.term === 0 || stored.term === term, `lost entry: ${found}`);
}

/** What has moved into the history must be there, or still in the place that it came from. */
function checkHistoryKept(uncut: Tree, cut: Tree): void {
  for (const name of uncut.keys()) {
    if (!/\/history\/.*-\d+\/(data\.mdb|MANIFEST)$/.test(name)) continue;
    const origin = name.replace('/history/segment', '/log/segment').replace('/history/', '/');
    ok(cut.has(name) || cut.has(origin), `lost history: ${name}`);
  }
}

/**
 * The steps of openLog, on this thread: starting a log thread would cost five times as much as the
 * rest of the check.
 */
async function open(directory: string, nodeId: number, masterKeys: MasterKeys | null) {
  makeDirectories(directory);
  const lock = await DirectoryLock.take(directory);
  try {
    const { plan, snapshot } = planOpening({ directory, nodeId, masterKeys });
    prepareDirectories(directory);
    const { state, log, found } = openFiles(plan, QUIET);
    log.close();
    state.close();
    return { found, snapshot, keys: unlockDirectory(directory, masterKeys)?.keys };
  } finally {
    await lock.release();
  }
}

async function checkNode(directory: string, nodeId: number, promised: Promises): Promise<void> {
  const masterKeys = await masterKeysOf(promised.keys);
  const { found, snapshot, keys } = await open(directory, nodeId, masterKeys);
  await openRedactionKey(directory);
  const start = { dataDirectory: directory, keys, hashSeeds: new Uint32Array(2) };
  restoreStart({ ...start, snapshot, firstIndex: found.firstIndex }, QUIET);
  checkIdentity(found, promised);
  checkEntries(found, snapshot ?? { index: 0, term: 0 }, promised);
  const [plain] = keys ? findPlainFiles(directory) : [];
  ok(plain === undefined, `not encrypted: ${plain}`);
  // Every entry was compared above, so the replay is left to the real nodes.
  const [fault] = checkDirectory(directory, { keys, at: 0 }).faults;
  ok(fault === undefined, `damage: ${fault?.file}: ${fault?.found}`);
}

async function checkSaved(directory: string, promised: Promises): Promise<void> {
  const { faults, machine } = checkBackup(directory, await masterKeysOf(promised.keys));
  ok(machine !== null, `damaged backup: ${faults[0]?.file} ${faults[0]?.found}`);
  ok(machine.revision >= promised.token, `lost entry: the backup lacks token ${promised.token}`);
}

/** False for an interrupted restore or backup, which must leave nothing under its final name. */
function isPublished(directory: string, disk: string, promised: Promises): boolean {
  const isSaved = siteOf(disk).nodeId === 0;
  if (!isSaved && disk !== RESTORED.disk) return true;
  const isThere = isSaved ? isBackup(directory) : fs.existsSync(path.dirname(directory));
  ok(isThere || !promised.isFinished, 'lost directory: the command had reported success');
  return isThere;
}

/**
 * Rejects with what is wrong with the state, or with what a second cut during its recovery leaves.
 * Both are built below `recording`. Resolves with true if there was a second cut.
 */
export async function checkState(replay: Replay, cut: Cut, recording: string): Promise<boolean> {
  const recovery = new Recovery(recording);
  const tree = replay.write(cut, recovery.directory);
  recovery.begin();
  const site = siteOf(cut.disk);
  const directory = path.join(recovery.directory, site.path);
  const promised = replay.promises(cut.disk);
  if (!isPublished(directory, cut.disk, promised)) return false;
  if (site.nodeId === 0) return checkSaved(directory, promised).then(() => false);
  await checkNode(directory, site.nodeId, promised);
  checkHistoryKept(replay.model.cut(cut.disk, ALL_SURVIVES), tree);

  const prng = new Prng(cut.seed + 1);
  const second = recovery.cut(prng);
  if (second === null) return false;
  const scratch = path.join(recording, 'cut-twice');
  replay.writeTree(second, scratch, prng);
  try {
    await checkNode(path.join(scratch, site.path), site.nodeId, promised);
    checkHistoryKept(tree, second);
  } catch (error) {
    throw new Error(`after a second cut during recovery: ${messageOf(error)}`);
  }
  return true;
}
