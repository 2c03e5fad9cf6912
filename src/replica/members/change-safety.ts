/**
 * Whether the voters that a change would leave can carry on.
 *
 * Invariant: a change is proposed only if a majority of those voters has stored an entry that was
 * proposed after the request came, and either that majority is sound or the change is a repair. For
 * example, the disk of node 2 hangs, and an operator removes node 3 by mistake. Node 2 still
 * answers heartbeats, but the removal could never commit, and no later change would be possible.
 * A learner is promoted only if it has stored that entry itself.
 */
import { MembersAction } from '../../schema/events.js';
import {
  brokenLinks,
  canCommit,
  describeLink,
  IMPAIRMENTS,
  impairmentOf,
  majoritySize,
  type NodeCounters,
  quorumsOf,
  soundMajorities,
} from '../../views/tolerance.js';
import type { MemberQuery } from '../../wire/client/member-query.js';
import type { HeardMember } from './heard-members.js';

export interface Change extends Pick<MemberQuery, 'action' | 'nodeId'> {
  /** The voters now, and after the change. */
  readonly before: readonly number[];
  readonly after: readonly number[];
}

function among<Node extends NodeCounters>(nodes: readonly Node[], ids: readonly number[]): Node[] {
  return nodes.filter(({ nodeId }) => ids.includes(nodeId));
}

/** Whether a majority of these voters stores entries without delay, whatever space it has. */
function isQuick(heard: readonly NodeCounters[], voters: readonly number[]): boolean {
  return quorumsOf(among(heard, voters), voters.length, true).length > 0;
}

/** False if the change promotes a learner that is not among `nodes`. */
function hasPromoted(nodes: readonly NodeCounters[], { action, nodeId }: Change): boolean {
  return action !== MembersAction.Promoted || among(nodes, [nodeId]).length > 0;
}

/**
 * A repair takes nothing away: it removes a node that is no help, or promotes a sound one. A short
 * stall does not make a voter dispensable, and a leader that has just stepped down is behind too.
 *
 * @param hasWaited true once the request has waited for CHANGE_SETTLE_MS
 */
function isRepair(heard: readonly NodeCounters[], change: Change, hasWaited: boolean): boolean {
  const { action, nodeId, before, after } = change;
  const [node] = among(heard, [nodeId]);
  if (action === MembersAction.Removed) {
    if (node === undefined || !before.includes(nodeId)) return true;
    const { stalled, disk_slow, disk_lasting, disk_low, lost_entries } = node.counters;
    if (lost_entries || (disk_slow ? disk_lasting : stalled && hasWaited)) return true;
    // A node that is low on space still stores entries and renewals at full speed.
    return Boolean(disk_low) && (isQuick(heard, after) || !isQuick(heard, before));
  }
  const isSound = node !== undefined && impairmentOf(node) === undefined;
  const links = brokenLinks(among(heard, after));
  return isSound && !links.some(({ from, to }) => from === nodeId || to === nodeId);
}

function carriesOn(nodes: readonly NodeCounters[], change: Change, repairs: boolean): boolean {
  if (!hasPromoted(nodes, change)) return false;
  const { after } = change;
  const running = among(nodes, after);
  if (repairs && canCommit(running, after.length)) return true;
  return soundMajorities(running, after.length).length > 0;
}

/** A node as it may be in a moment, when it has caught up and has dialled the others. */
function settled({ nodeId, counters }: NodeCounters): NodeCounters {
  const { lost_entries = 0, disk_slow = 0, disk_lasting = 0, disk_low = 0 } = counters;
  return { nodeId, counters: { lost_entries, disk_slow, disk_lasting, disk_low } };
}

/** A node as it will be if its present impairment lasts. */
function lasting({ nodeId, counters }: NodeCounters): NodeCounters {
  return { nodeId, counters: { ...counters, disk_lasting: 1 } };
}

/**
 * `unsettled`: the voters have stored the entry, but one is behind or lacks a link.
 * `unconfirmed`: too few have stored it yet.
 */
export function judgeChange(
  heard: readonly HeardMember[],
  change: Change,
  probeIndex: number,
  hasWaited: boolean,
): 'safe' | 'unsettled' | 'unconfirmed' | 'unsafe' {
  const repairs = isRepair(heard, change, hasWaited);
  const confirmed = heard.filter(({ storedIndex }) => storedIndex >= probeIndex);
  if (carriesOn(confirmed, change, repairs)) return 'safe';
  const hoped = heard.map(settled);
  const mayRepair = isRepair(hoped, change, true) || isRepair(heard.map(lasting), change, true);
  if (!carriesOn(hoped, change, mayRepair)) return 'unsafe';
  return carriesOn(confirmed.map(settled), change, mayRepair) ? 'unsettled' : 'unconfirmed';
}

/** Why a change is refused. */
export function explainRefusal(
  heard: readonly HeardMember[],
  change: Change,
  probeIndex: number,
): string {
  const { nodeId: learner, after } = change;
  const storing = heard.filter(({ storedIndex }) => storedIndex >= probeIndex);
  if (!hasPromoted(storing, change)) {
    const fault = hasPromoted(heard, change) ? 'stores no entries in time' : 'does not answer';
    return `node ${learner} ${fault}: check that it runs at its address, and has caught up`;
  }
  const running = among(heard, after);
  const wanted = majoritySize(after.length);
  const silent = after
    .filter((nodeId) => among(running, [nodeId]).length === 0)
    .map((nodeId) => `node ${nodeId} does not answer`);
  if (running.length < wanted) {
    const count = `${running.length} of ${after.length} voters would be reached`;
    return `${count}, ${wanted} are wanted: ${silent.join('; ')}`;
  }
  const faults = running.flatMap((node) => {
    const impairment = impairmentOf(node);
    if (impairment !== undefined) return `node ${node.nodeId} ${IMPAIRMENTS[impairment]}`;
    return node.storedIndex < probeIndex ? `node ${node.nodeId} stores no entries in time` : [];
  });
  faults.push(...silent, ...brokenLinks(running).map(describeLink));
  return `fewer than ${wanted} of ${after.length} voters would be sound: ${faults.join('; ')}`;
}
