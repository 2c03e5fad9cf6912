/**
 * Loaded with --import before `holdfast serve`; steady-leader.ts says why.
 *
 * Each node publishes its process id and the term in which it leads in a file. Before a timeout
 * would expire, the node looks at the process that it is waiting for. This only delays timeouts,
 * which Raft's safety does not depend on.
 */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { isMainThread } from 'node:worker_threads';
import type { Raft } from '../../../src/core/raft/raft.js';
import type { RaftState } from '../../../src/core/raft/state.js';
import { TICK_MS } from '../../../src/limits.js';
import { coreWaitMs, isAlive, stateOf } from './process-state.js';

/** After this many ticks of silence the other process is looked at. Below ELECTION_TICKS_MIN. */
const SILENT_TICKS = 15;

const directory = process.env['HOLDFAST_TEST_ROLES_FOLDER'] ?? '';
/** True: a leader's silence counts, except for the time in which the leader waited for a core. */
const excusesOnlyCoreWaits = process.env['HOLDFAST_TEST_EXCUSES_ONLY_CORE_WAITS'] !== undefined;
let publishedTerm = -1;
/** The part of the leader's total wait for a core that no longer excuses a tick. */
let usedWaitMs = 0;

function fileOf(nodeId: number): string {
  return path.join(directory, `role-${nodeId}`);
}

/** `leaderTerm` is 0 for a node that does not lead. */
function publish(nodeId: number, leaderTerm: number): void {
  if (leaderTerm === publishedTerm) return;
  publishedTerm = leaderTerm;
  writeFileSync(`${fileOf(nodeId)}.new`, `${process.pid} ${leaderTerm}`);
  renameSync(`${fileOf(nodeId)}.new`, fileOf(nodeId));
}

/** What a node has published, or null when its process is gone or stopped. */
function roleOf(nodeId: number): { pid: number; leaderTerm: number } | null {
  try {
    const [pid = 0, leaderTerm = 0] = readFileSync(fileOf(nodeId), 'utf8').split(' ').map(Number);
    return isAlive(pid) && stateOf(pid) !== 'T' ? { pid, leaderTerm } : null;
  } catch {
    return null; // the node has never run
  }
}

/** True for one tick of each TICK_MS that the leader has waited for a core since it was heard. */
function leaderLacksCore(state: RaftState): boolean {
  const leader = roleOf(state.leaderId);
  if (leader === null) return false;
  const waitMs = coreWaitMs(leader.pid);
  if (state.electionElapsed === 0) usedWaitMs = waitMs;
  if (waitMs - usedWaitMs < TICK_MS) return false;
  usedWaitMs += TICK_MS;
  return true;
}

/** True while the fsync shim holds this node's disk, in a test of the resulting transfer. */
function leavesHeldDisk(): boolean {
  const { HOLDFAST_TEST_LEAVES_HELD_DISK: isWanted, HOLDFAST_SHIM_CONTROL: control } = process.env;
  return isWanted !== undefined && existsSync(`${control}.held`);
}

/** Returns false when this tick is to be skipped. */
function beforeTick(state: RaftState): boolean {
  const isLeader = state.leaderId === state.nodeId;
  publish(state.nodeId, isLeader ? state.term : 0);
  if (excusesOnlyCoreWaits) return isLeader || !leaderLacksCore(state);
  const isSilent = state.electionElapsed >= SILENT_TICKS;
  if (!isLeader) return !(isSilent && roleOf(state.leaderId)?.leaderTerm === state.term);
  if (isSilent) {
    for (const peer of state.progress) peer.isActive ||= roleOf(peer.nodeId) !== null;
  }
  // A busy machine also stalls one node's syncs. Older builds have no such measure.
  if (!leavesHeldDisk()) state.diskLag?.reset();
  const { transferTarget } = state;
  if (transferTarget !== 0 && roleOf(transferTarget) !== null) state.transferElapsed = 0;
  return true;
}

const [, program = '', command] = process.argv;
if (isMainThread && command === 'serve') {
  // Relative to the program, which may be a patched image or an older build.
  const url = new URL('../core/raft/raft.js', pathToFileURL(program));
  const { prototype } = ((await import(url.href)) as { Raft: typeof Raft }).Raft;
  const { tick } = prototype;
  prototype.tick = function (this: Raft): void {
    if (beforeTick(this['state'])) tick.call(this);
  };
}
