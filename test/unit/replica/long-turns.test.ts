/** No input makes one turn visit a number of rows that grows with the state. */
import t from 'tap';
import { FedReplica } from '../../../native-bench/fed-replica.js';
import { WORST_CASES } from '../../../native-bench/worst-cases.js';
import type { MachineState } from '../../../src/core/locks/machine-state.js';
import {
  APPLY_US_MAX,
  WATCH_BYTES_PER_TURN,
  WATCH_CATCH_UP_MAX,
} from '../../../src/replica/limits.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { FRAME_HEADER_BYTES, frameBytesAt } from '../../../src/wire/client/frame.js';
import { decodeReplies } from '../../../src/wire/client/reply-decoder.js';

const SIZE = 24_000;
/** Room for a few slices or one read, but not for a walk of the whole state. */
const VISITS_MAX = 8_000;
const HOUR_MS = 3_600_000;

/** A node on which each reading of the clock uses half of a turn's time. */
function slowNode(): FedReplica {
  let nowUs = 0;
  return new FedReplica(() => (nowUs += APPLY_US_MAX / 2));
}

/** Counts the reads of columns of which every loop over rows reads one. Returns the undo. */
function countVisits(state: MachineState, onVisit: () => void): () => void {
  const { locks, leases, waits, results, freeResults } = state;
  const wheels = [leases.deadlines, waits.deadlines, freeResults.retentions];
  const columns: (readonly [object, string])[] = [
    [locks, 'holder'],
    [leases, 'session'],
    [waits, 'session'],
    [results, 'session'],
    [results.slots, 'liveFlags'],
    [freeResults.slots, 'liveFlags'],
    ...wheels.map((wheel) => [wheel, 'deadlines'] as const),
  ];
  const undos = columns.map(([owner, key]) => {
    const column = Reflect.get(owner, key) as object;
    const counted = new Proxy(column, {
      get: (target, property) => {
        if (property !== 'length') onVisit();
        return Reflect.get(target, property);
      },
      set: (target, property, value) => Reflect.set(target, property, value),
    });
    Reflect.set(owner, key, counted);
    return () => Reflect.get(owner, key) === counted && Reflect.set(owner, key, column);
  });
  return () => undos.map((undo) => undo());
}

/** A column cannot grow while it is counted, so there is room for all waiters to be granted. */
function makeRoom({ leases }: MachineState): void {
  const slots = Array.from({ length: 2 * SIZE }, (): number =>
    Reflect.get(leases, 'take').call(leases),
  );
  for (const slot of slots.reverse()) Reflect.get(leases, 'give').call(leases, slot);
}

/** These copy columns while they are small, or visit a fixed number of rows. */
const NOT_COUNTED = /grow|longest names|lists|disabled names|searches give up/;

// Watches visit no rows. They have their own test below.
for (const worstCase of WORST_CASES.filter(({ name }) => name !== 'manyWatches')) {
  t.test(worstCase.name, async (t) => {
    const node = slowNode();
    makeRoom(Reflect.get(node.machine, 'state'));
    worstCase(node, SIZE, (name, work) => {
      if (NOT_COUNTED.test(name)) return work();
      let [visits, most] = [0, 0];
      const undo = countVisits(Reflect.get(node.machine, 'state'), () => (visits += 1));
      node.around = (turn) => {
        visits = 0;
        turn();
        most = Math.max(most, visits);
      };
      work();
      undo();
      t.ok(most <= VISITS_MAX, `${name}: ${most} visits`);
    });
  });
}

t.test('the state is not shown while an entry is partly applied', async (t) => {
  const node = slowNode();
  const session = node.openSession(HOUR_MS);
  node.apply(1_000, (at) => [CommandKind.Acquire, at + 1, session, at, null, `load/${at}`]);
  let isAsked = false;
  node.around = (turn) => {
    turn();
    if (isAsked || node.machine.counts.leases === 1_000) return;
    isAsked = true;
    t.not(node.machine.counts.leases, 0, 'the entry has paused');
    t.equal(node.replica.tryFlushDigest(), false, 'a status waits');
    const answeredAt = new Set<number>();
    node.around = (later) => {
      later();
      if (node.replica.summary().counters['reads'] === 1)
        answeredAt.add(node.machine.counts.leases);
    };
    t.equal(node.query(1, [CommandKind.Get, 'load/999', true]), 0);
    t.strictSame([...answeredAt], [0], 'a stale read waits for the end of the entry');
  };
  node.apply(1, () => [CommandKind.SessionClose, null, session, null, null]);
  t.ok(isAsked);
});

/** The revisions of the events in the frames of one write. */
function revisionsIn(bytes: Uint8Array): number[] {
  const revisions: number[] = [];
  for (let at = 0; at < bytes.length; ) {
    const end = at + frameBytesAt(bytes, at, bytes.length);
    for (const { fields } of decodeReplies(bytes, at + FRAME_HEADER_BYTES, end)!) {
      for (const [revision] of fields[0] as number[][]) revisions.push(revision!);
    }
    at = end;
  }
  return revisions;
}

for (const [clock, stepUs] of [
  ['stands still', 0],
  ['runs fast', APPLY_US_MAX / 8],
] as const) {
  t.test(`a burst reaches many watches in parts, when the clock ${clock}`, async (t) => {
    let [nowUs, writes, bytes, mostWrites, mostBytes] = [0, 0, 0, 0, 0];
    const node = new FedReplica(() => (nowUs += stepUs));
    const seen = Array.from({ length: 400 }, (): number[] => []);
    for (const revisions of seen) {
      node.query(1, [CommandKind.Watch, null, 'load/'], (written) => {
        writes += 1;
        bytes += written.length;
        revisions.push(...revisionsIn(written));
      });
    }
    const session = node.openSession(HOUR_MS);
    node.around = (turn) => {
      writes = bytes = 0;
      turn();
      [mostWrites, mostBytes] = [Math.max(mostWrites, writes), Math.max(mostBytes, bytes)];
    };
    const nameOf = (at: number) => `load/${at}`.padEnd(100, 'x');
    node.apply(600, (at) => [CommandKind.Acquire, at + 1, session, at, null, nameOf(at)]);
    if (stepUs === 0)
      t.ok(
        mostBytes < WATCH_BYTES_PER_TURN + 200 * WATCH_CATCH_UP_MAX,
        `${mostBytes} bytes in a turn`,
      );
    else t.ok(mostWrites < seen.length / 2, `${mostWrites} writes in a turn`);
    const last = node.machine.revision;
    const all = Array.from({ length: 600 }, (_, at) => last - 599 + at);
    t.strictSame(new Set(seen.map(String)), new Set([String(all)]), 'each once, in order');
  });
}
