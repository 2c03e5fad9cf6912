/** One replica that is fed a leader's messages by hand, with ports that only record their calls. */

import { wordsOf } from '../../../src/collections/bytes.js';
import { LockMachine } from '../../../src/core/locks/lock-machine.js';
import { Entry, EntryKind, Message, type MessageKind } from '../../../src/core/raft/message.js';
import type { SnapshotPort } from '../../../src/replica/ports.js';
import { Replica } from '../../../src/replica/replica.js';
import { Replayer } from '../../../src/replica/snapshot/replay.js';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { defaultSettings } from '../../../src/schema/settings.js';
import { EntryWriter } from '../../../src/wire/disk/entry.js';

const CLUSTER_ID = new Uint8Array(16).fill(7);
const ENTRIES = 80;
const OWN = 2;
const SETTINGS = defaultSettings();

function makeEntries(): Entry[] {
  const writer = new EntryWriter();
  return Array.from({ length: ENTRIES }, (_, at) => {
    writer.open();
    const kind = at === 0 ? EntryKind.NoOp : EntryKind.Batch;
    return new Entry(at + 1, 1, kind, writer.close((at + 1) * 10, 1, new Uint8Array(16)));
  });
}

export const entries = makeEntries();

function machineAt(index: number): LockMachine {
  const machine = new LockMachine(SETTINGS, wordsOf(CLUSTER_ID));
  const replayer = new Replayer(machine);
  for (const entry of entries.slice(0, index)) replayer.apply(entry.index, entry.data);
  return machine;
}

/** A follower with a policy of a snapshot each 20 entries, and what it asks of its snapshots. */
export class Follower {
  readonly asked: string[] = [];
  private readonly onDisk: (() => void)[] = [];
  /** While true, the disk does not say that anything is durable. */
  isDiskBusy = false;
  nowUs = 0;
  readonly sent: Message[] = [];
  readonly replica: Replica;

  /** What the other members announce. A new cluster's leader waits until they do. */
  peerLevel = 0;

  constructor(logBytes = 2 ** 30) {
    const { asked, onDisk } = this;
    const members = [1, OWN, 3].map((nodeId) => {
      const diskId = new Uint8Array(16).fill(nodeId);
      return { nodeId, diskId, peer: 'p', client: 'c', zone: null, isLearner: false };
    });
    const snapshots: SnapshotPort = {
      isPinned: false,
      make: (index, live) => asked.push(`${live === null ? 'make' : 'copy'} ${index}`),
      keep: () => undefined,
      discard: () => undefined,
      fetch: (_nodeId, index) => asked.push(`fetch ${index}`),
    };
    this.replica = new Replica({
      shard: 0,
      nodeId: OWN,
      clusterId: CLUSTER_ID,
      diskId: new Uint8Array(16).fill(OWN),
      members,
      membersIndex: 0,
      settings: SETTINGS,
      featureLevel: FEATURE_LEVEL_MAX,
      seed: 1,
      log: {
        append: ({ appendId }) => onDisk.push(() => this.replica.onDurable(appendId)),
        read: () => undefined,
        close: () => Promise.resolve(),
      },
      logState: {
        hardState: { term: 1, votedFor: 0 },
        firstIndex: 1,
        lastIndex: 0,
        termStarts: [],
        memberships: [],
        tail: [],
        commitIndex: 0,
      },
      snapshots,
      compaction: { entries: 20, logBytes, tailEntries: 1 },
      peers: {
        send: (message) => this.sent.push(message),
        levelOf: () => this.peerLevel,
        flush: () => undefined,
      },
      clock: { nowUs: () => (this.nowUs += 10) },
      entropy: { fill16: (target, at) => target.fill(1, at, at + 16) },
      turn: { soon: () => undefined, after: () => undefined },
    });
  }

  take(kind: MessageKind, from: number, term: number, fields: Partial<Message>): void {
    this.replica.onMessage(Object.assign(new Message(kind, from, OWN), { term, ...fields }));
    this.settle();
  }

  fetched(index: number): void {
    const machine = machineAt(index);
    this.replica.onFetched({ index, term: 1, bytes: 100, machine });
    this.settle();
  }

  /** The draft at `index` is not the state in memory. */
  disagrees(index: number): void {
    this.replica.onDraft({ index, digest: 'another', bytes: 100 });
    this.replica.onDiscarded();
  }

  get appliedIndex(): number {
    return this.replica.status().appliedIndex;
  }

  /** The stamp of the last entry that is applied. */
  get clusterTimeMs(): number {
    return this.replica.status().clusterTime;
  }

  settle(): void {
    for (let turn = 0; turn < 4; turn += 1) {
      this.replica.turn();
      if (!this.isDiskBusy) for (const done of this.onDisk.splice(0)) done();
    }
  }
}
