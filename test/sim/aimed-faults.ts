/**
 * Faults that build one rare situation on purpose. Only the seeds whose plan has an aim get them,
 * in addition to the drawn faults, so a new aim leaves the course of every other seed as it is.
 */
import type { Faults } from './faults.js';
import type { Aim } from './plan.js';
import type { SimNode } from './sim-cluster.js';

/** µs between the end of one aimed fault and the next, least and most. */
const GAP_US = [50_000, 250_000] as const;
const LOOK_US = 1_000;
const WAIT_US_MAX = 1_000_000;

/** Injects a fault, and calls `done` when it is over. */
type AimedFault = (faults: Faults, done: () => void) => void;

const AIMED_FAULTS: Partial<Record<Aim, Readonly<Record<string, AimedFault>>>> = {
  'damaged data': {
    'damaged term and vote': damageState,
    'damaged snapshot': damageSnapshot,
    'altered snapshot fetched': serveAlteredSnapshot,
    'crash between snapshot and log': interruptInstall,
    'misplaced record': misplaceRecord,
  },
  'overdue leases': { 'stalled leader': stallLeader },
  'stale reads': { 'deposed leader': deposeLeader },
};

/** Injects the faults of `aim` in turn, one at a time, until the cluster is healed. */
export function injectAimed(faults: Faults, aim: Aim, turn = 0): void {
  const kinds = Object.entries(AIMED_FAULTS[aim] ?? {});
  if (kinds.length === 0) return;
  const [name, inject] = kinds[turn % kinds.length] as [string, AimedFault];
  later(faults, GAP_US, () => {
    faults.tally(name);
    faults.cluster.onNote(`aimed fault: ${name}`);
    inject(faults, () => injectAimed(faults, aim, turn + 1));
  });
}

function damageState(faults: Faults, done: () => void): void {
  const victim = drawFollower(faults);
  const undo = faults.damage(victim, () => victim.disk.flipBit(faults.world, true), 0);
  undoSoon(faults, undo, done);
}

function misplaceRecord(faults: Faults, done: () => void): void {
  const victim = drawFollower(faults);
  const undo = faults.damage(victim, () => victim.disk.damage(faults.world, 'misplaced record'), 0);
  undoSoon(faults, undo, done);
}

function damageSnapshot(faults: Faults, done: () => void): void {
  undoSoon(faults, faults.damageSnapshot(drawFollower(faults)), done);
}

/** A follower misses so much that it needs a snapshot, and at first gets only altered ones. */
function serveAlteredSnapshot(faults: Faults, done: () => void): void {
  leaveBehind(faults, drawFollower(faults), (restart) => {
    const undo = faults.rot();
    restart();
    later(faults, [400_000, 700_000], () => {
      undo();
      done();
    });
  });
}

/** A follower crashes when a fetched snapshot is in place, and its log is still the old one. */
function interruptInstall(faults: Faults, done: () => void): void {
  const { cluster } = faults;
  const victim = drawFollower(faults);
  const { onSnapshotStep } = cluster;
  let isRestored = false;
  cluster.onSnapshotStep = (node, kind) => {
    onSnapshotStep(node, kind);
    if (node !== victim || !faults.isOn) return;
    // The step after a restore publishes the snapshot. A paused node does not hear of its end.
    if (isRestored && kind === 'directory') {
      const wake = faults.pause(victim);
      later(faults, [5_000, 5_000], () => {
        faults.crash([victim])();
        wake();
      });
    }
    isRestored = kind === 'rest';
  };
  leaveBehind(faults, victim, (restart) => {
    restart();
    const { life } = victim;
    const isOver = (): boolean => victim.life !== life;
    when(faults, isOver, () => {
      cluster.onSnapshotStep = onSnapshotStep;
      done();
    });
  });
}

/**
 * A leader sleeps for longer than a TTL, but not for an election timeout. The requests that have
 * waited for it then share an entry with more overdue leases than one sweep ends.
 */
function stallLeader(faults: Faults, done: () => void): void {
  const leader = faults.cluster.serving();
  const wake = leader === undefined ? undefined : faults.pause(leader);
  later(faults, [120_000, 240_000], () => {
    wake?.();
    done();
  });
}

/**
 * A leader sleeps through the election of its successor, and wakes up cut off. Until its timers
 * tell it so, it takes itself for the leader, and clients still reach it (Raft §8).
 */
function deposeLeader(faults: Faults, done: () => void): void {
  const { cluster } = faults;
  const leader = cluster.serving();
  if (leader === undefined) {
    done();
    return;
  }
  const wake = faults.pause(leader);
  const reconnect = faults.isolate([leader]);
  const isReplaced = (): boolean => cluster.serving() !== undefined;
  when(faults, isReplaced, () => {
    later(faults, [20_000, 200_000], () => {
      wake();
      later(faults, [300_000, 600_000], () => {
        reconnect();
        done();
      });
    });
  });
}

/** Crashes `victim`, and calls `run` once the leader has dropped the entries that it lacks. */
function leaveBehind(faults: Faults, victim: SimNode, run: (restart: () => void) => void): void {
  const lastIndex = victim.parts?.raft.lastIndex ?? 0;
  const restart = faults.crash([victim]);
  const isBehind = (): boolean =>
    (faults.cluster.serving()?.parts?.raft.baseIndex ?? 0) > lastIndex;
  when(faults, isBehind, () => run(restart));
}

function drawFollower({ cluster, world }: Faults): SimNode {
  const leader = cluster.serving();
  const others = cluster.sound.filter((node) => node !== leader);
  return others[world.prng.below(others.length)] as SimNode;
}

function undoSoon(faults: Faults, undo: (() => void) | null, done: () => void): void {
  later(faults, [10_000, 50_000], () => {
    undo?.();
    done();
  });
}

/** Runs `run` after a drawn time, unless the cluster is healed by then. */
function later(faults: Faults, us: readonly [number, number], run: () => void): void {
  const { world } = faults;
  world.after(world.between(...us), () => faults.isOn && run());
}

/** Runs `run` as soon as `isReady`, or at `untilUs` at the latest. */
function when(
  faults: Faults,
  isReady: () => boolean,
  run: () => void,
  untilUs = faults.world.nowUs + WAIT_US_MAX,
): void {
  if (isReady() || faults.world.nowUs >= untilUs) run();
  else later(faults, [LOOK_US, LOOK_US], () => when(faults, isReady, run, untilUs));
}
