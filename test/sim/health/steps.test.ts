/**
 * With random impairments, all tools give one verdict, and a step that is allowed never stops a
 * cluster that was granting.
 */
import t from 'tap';
import { CHANGE_CONFIRM_MS } from '../../../src/replica/limits.js';
import { ErrorCode, OutcomeCode } from '../../../src/schema/errors.js';
import { MembersAction } from '../../../src/schema/events.js';
import { sized } from '../../repo/size.js';
import type { SimNode } from '../sim-cluster.js';
import { Impaired, KINDS, type Kind } from './impaired.js';
import { differingVerdicts } from './verdicts.js';

const SEEDS = sized(60, 1_000);
const STEPS = ['stop', 'remove', 'remove', 'add', 'promote'] as const;
/** With these, a node stores entries sooner or later. */
const STORING: readonly (Kind | undefined)[] = [undefined, 'slow', 'low'];
const QUICK: readonly (Kind | undefined)[] = [undefined, 'low'];

function build(seed: number, size: number) {
  const site = new Impaired(seed, size);
  const { cluster, world } = site;
  const voters = cluster.nodes.slice(0, size);
  const learner = cluster.node(size + 1);
  site.change(MembersAction.Added, learner);
  // Otherwise it has never answered.
  const isLearning = world.chance(0.8);
  site.pass(0.2);
  if (isLearning) cluster.members.letIn();
  site.pass(1);
  const kinds = new Map<SimNode, Kind>();
  if (!isLearning) kinds.set(learner, 'down');
  for (let left = seed % size; left > 0; left -= 1) {
    const node = [...voters, learner][world.prng.below(size + 1)]!;
    const kind = KINDS[world.prng.below(KINDS.length)]!;
    // These two need a leader that commits, and only that leader notices a reverted disk.
    const isOfFollower = kind === 'reverted' || kind === 'fetching';
    if (kinds.has(node) || (isOfFollower && (node === cluster.serving() || !site.grants(1))))
      continue;
    kinds.set(node, kind);
    site.impair(node, kind);
  }
  site.pass(8);
  return { site, voters, learner, kinds };
}

/** A reverted node is sound again once it has installed a snapshot with what it had lost. */
function hasRecovered(kinds: ReadonlyMap<SimNode, Kind>, node: SimNode): boolean {
  const { snapshots_installed, lost_entries } = node.replica?.summary().counters ?? {};
  return kinds.get(node) === 'reverted' && Boolean(snapshots_installed) && !lost_entries;
}

/**
 * A slow disk now and then needs longer for an entry than the leader waits. If it must also store
 * its votes for a new leader, the change can still be in progress when the command gives up.
 */
function askTwiceIfLate(site: Impaired, action: MembersAction, node: SimNode): number | undefined {
  const limitUs = site.world.nowUs + CHANGE_CONFIRM_MS * 1_000;
  const code = site.change(action, node)?.[1];
  const isLate = code === OutcomeCode.Conflict || code === ErrorCode.Overloaded;
  const hasWaitedOut = isLate && site.world.nowUs >= limitUs;
  return hasWaitedOut ? site.change(action, node)?.[1] : code;
}

/** A slow disk cannot fetch a snapshot and store an entry in that time. */
function needsSnapshot({ cluster }: Impaired, node: SimNode): boolean {
  const baseIndex = cluster.serving()?.replica?.summary().counters['log_base_index'] ?? 0;
  return (node.replica?.summary().counters['last_index'] ?? 0) < baseIndex;
}

/** Resolves with what happened, for the count, and with the faults. */
function trySeed(seed: number, size: number): { outcome: string; faults: string[] } {
  const { site, voters, learner, kinds } = build(seed, size);
  const { cluster, world } = site;
  const faults: string[] = [];
  const wasGranting = site.grants(1);
  // The leader learns of a recovery only from the node's next replies.
  if ([...kinds.keys()].some((node) => hasRecovered(kinds, node))) site.pass(1);
  const quorums = cluster.serving()?.replica?.verdict().quorums;
  if (quorums) faults.push(...differingVerdicts(cluster, quorums));
  const step = STEPS[world.prng.below(STEPS.length)]!;
  const node =
    { add: cluster.node(size + 2), promote: learner }[step as string] ??
    voters[world.prng.below(size)]!;
  let isAllowed = quorums?.some((nodes) => !nodes.includes(node.nodeId)) === true;
  if (step === 'stop') {
    if (isAllowed) cluster.crash(node);
  } else {
    const { Added: add, Promoted: promote, Removed: remove } = MembersAction;
    const { index } = cluster.members.config;
    const code = askTwiceIfLate(site, { add, promote, remove }[step], node);
    isAllowed = code === OutcomeCode.Ok || cluster.members.config.index > index;
    if (wasGranting && !isAllowed && code !== OutcomeCode.Conflict) faults.push(`code ${code}`);
    if (isAllowed && step === 'remove') cluster.crash(node);
  }
  const left = voters.filter((each) => each !== node);
  const storing = left.filter((each) => STORING.includes(kinds.get(each)));
  const hasLinks = ![...kinds.values()].includes('link');
  const isQuick = (nodes: readonly SimNode[]): boolean =>
    2 * nodes.filter((each) => QUICK.includes(kinds.get(each))).length > nodes.length;
  const isNeeded = kinds.get(node) === 'low' && isQuick(voters) && !isQuick(left);
  const isRepair =
    step === 'remove' && kinds.has(node) && !isNeeded && storing.length * 2 > left.length;
  const isDue =
    kinds.size === 0 || (step === 'add' ? wasGranting : isRepair && hasLinks && quorums);
  const inTime = storing.filter((each) => kinds.get(each) !== 'slow' || !needsSnapshot(site, each));
  const isTooLate = isRepair && inTime.length * 2 <= left.length;
  const isSpared = step === 'remove' && hasRecovered(kinds, node);
  if (isDue && !isAllowed && !isTooLate && !isSpared) faults.push('it was refused');
  // A repair is never refused, even if the voters that remain are slow or low on space.
  const leavesSound = 2 * left.filter((each) => !kinds.has(each)).length > left.length;
  if (wasGranting && (leavesSound || !isRepair) && !site.grants())
    faults.push('nothing is granted any more');
  cluster.close();
  const state = [...kinds].map(([{ nodeId }, kind]) => `${nodeId} ${kind}`).join(', ');
  const outcome = `${step} ${isAllowed ? 'allowed' : 'refused'}`;
  return {
    outcome,
    faults: faults.map((each) => `seed ${seed}, ${state}: ${step} ${node.nodeId}: ${each}`),
  };
}

for (const size of [3, 5]) {
  t.test(`${size} nodes`, async (t) => {
    const runs = Array.from({ length: SEEDS }, (_, at) => trySeed(at + 1, size));
    t.strictSame(
      runs.flatMap(({ faults }) => faults),
      [],
    );
    for (const wanted of ['stop allowed', 'stop refused', 'remove allowed', 'remove refused']) {
      const { length } = runs.filter(({ outcome }) => outcome === wanted);
      t.ok(length > 0, `${wanted}: ${length}`);
    }
  });
}
