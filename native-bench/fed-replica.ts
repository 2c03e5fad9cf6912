/**
 * A follower without disk or network that is fed committed entries and reads. Its turns are the
 * product's own, and a wrapper can measure each of them.
 */
import { wordsOf } from '../src/collections/bytes.js';
import { Prng } from '../src/collections/prng.js';
import { LockMachine } from '../src/core/locks/lock-machine.js';
import { Outcome } from '../src/core/locks/outcome.js';
import { Entry, EntryKind, Message, MessageKind } from '../src/core/raft/message.js';
import type { ReplicaOptions } from '../src/replica/base/options.js';
import { Connection } from '../src/replica/connections/connection.js';
import { BATCH_BYTES_MAX, BATCH_OPERATIONS_MAX } from '../src/replica/limits.js';
import type { Transport } from '../src/replica/ports.js';
import { Replica } from '../src/replica/replica.js';
import { CommandKind, FEATURE_LEVEL_MAX } from '../src/schema/commands.js';
import { defaultSettings } from '../src/schema/settings.js';
import { beginFrame, endFrame, FRAME_HEADER_BYTES } from '../src/wire/client/frame.js';
import { encodeRequest } from '../src/wire/client/request.js';
import { ENTROPY_BYTES, EntryWriter } from '../src/wire/disk/entry.js';
import { OutBuffer } from '../src/wire/msgpack/out-buffer.js';
import { type PackValue, writeValue } from '../src/wire/msgpack/writer.js';

const CLUSTER_ID = new Uint8Array(16).fill(7);
const [LEADER, OWN, PRINCIPAL] = [1, 2, 1];
const READ_DEADLINE_MS = 60_000;

export type OperationAt = (at: number) => PackValue[];

/** Runs `work` as a phase with this name. */
export type Phase = (name: string, work: () => void) => void;
export type WorstCase = (node: FedReplica, size: number, phase: Phase) => void;

export function demand(holds: boolean, what: string): void {
  if (!holds) throw new Error(`the worst case is not reached: ${what}`);
}

/** An id from its four words. */
export function idOf(words: readonly number[]): Uint8Array {
  const id = Buffer.alloc(16);
  for (const [at, word] of words.entries()) id.writeInt32BE(word | 0, 4 * at);
  return id;
}

/** The options of a node that has an empty log, and whose messages reach nobody. */
export function newNodeOptions(
  nodeId: number,
  memberIds: readonly number[],
): Omit<ReplicaOptions, 'log' | 'clock' | 'entropy' | 'turn'> {
  const diskOf = (id: number): Uint8Array => new Uint8Array(16).fill(id);
  const member = { peer: 'p', client: 'c:1', zone: null, isLearner: false };
  return {
    shard: 0,
    nodeId,
    clusterId: CLUSTER_ID,
    diskId: diskOf(nodeId),
    members: memberIds.map((id) => ({ nodeId: id, diskId: diskOf(id), ...member })),
    membersIndex: 0,
    settings: defaultSettings(),
    featureLevel: FEATURE_LEVEL_MAX,
    seed: 1,
    logState: {
      hardState: { term: 1, votedFor: 0 },
      firstIndex: 1,
      lastIndex: 0,
      termStarts: [],
      memberships: [],
      tail: [],
      commitIndex: 0,
    },
    peers: { send: () => undefined, levelOf: () => 0, flush: () => undefined },
  };
}

export class FedReplica {
  readonly machine = new LockMachine(defaultSettings(), wordsOf(CLUSTER_ID));
  readonly replica: Replica;
  /** The stamp and the feature level of the next entries. */
  stampMs = 0;
  featureLevel: number = FEATURE_LEVEL_MAX;
  /** Runs each turn. */
  around = (turn: () => void): void => turn();
  private readonly writer = new EntryWriter();
  private readonly out = new OutBuffer();
  private readonly prng = new Prng(1);
  private readonly appendIds: number[] = [];
  private isTurnDue = false;
  private index = 0;

  constructor(nowUs = (): number => performance.now() * 1_000) {
    const soon = (): void => {
      this.isTurnDue = true;
    };
    this.replica = new Replica({
      ...newNodeOptions(OWN, [LEADER, OWN, 3]),
      start: { index: 0, term: 0, bytes: 0, machine: this.machine },
      log: {
        append: ({ appendId }) => this.appendIds.push(appendId),
        read: () => undefined,
        close: () => Promise.resolve(),
      },
      clock: { nowUs },
      entropy: { fill16: (target, at) => target.fill(1, at, at + 16) },
      turn: { soon, after: () => undefined },
    });
  }

  /** Applies `count` operations in full entries, or one empty entry if there are none. */
  apply(count = 0, operationAt: OperationAt = () => []): void {
    const { writer, out } = this;
    for (let at = 0; at < count; at += 1) {
      out.length = 0;
      writeValue(out, operationAt(at));
      writer.addOperation(PRINCIPAL, 1, out.bytes, 0, out.length);
      const isFull = writer.count === BATCH_OPERATIONS_MAX || writer.length >= BATCH_BYTES_MAX;
      if (isFull && at + 1 < count) this.commit();
    }
    this.commit();
  }

  /** Opens a session and returns its id. */
  openSession(ttlMs: number): Uint8Array {
    const request = `open-${this.index}`;
    this.apply(1, () => [CommandKind.SessionOpen, request, null, null, null, ttlMs]);
    const outcome = new Outcome();
    this.machine.lookupFree(PRINCIPAL, Buffer.from(request), outcome);
    return idOf([outcome.id0, outcome.id1, outcome.id2, outcome.id3]);
  }

  /**
   * Sends `count` copies of a query in one frame, on a new connection whose writes go to `onWrite`.
   * Returns how many are still unanswered.
   */
  query(count: number, query: PackValue[], onWrite?: (bytes: Uint8Array) => void): number {
    const flush = (): void => {
      connection.sealFrame();
      onWrite?.(connection.out.bytes.subarray(0, connection.out.length));
      connection.out.length = 0;
    };
    const transport = { flush, backlogBytes: 0 } as Transport;
    const connection = new Connection(1, PRINCIPAL, transport, 'local');
    connection.hasHandshake = true;
    const frame = new OutBuffer();
    const position = beginFrame(frame);
    for (let at = 1; at <= count; at += 1) encodeRequest(frame, at, READ_DEADLINE_MS, query);
    endFrame(frame, position, count);
    this.replica.receive(connection, frame.bytes, FRAME_HEADER_BYTES, frame.length);
    this.settle();
    return connection.unanswered;
  }

  /** Opens a connection that has presented the token with this hash, and sends nothing. */
  connect(tokenHash: string): Connection {
    const nothing = (): void => undefined;
    const transport = { flush: nothing, close: nothing, backlogBytes: 0 } as Transport;
    const connection = new Connection(1, PRINCIPAL, transport, 'local');
    connection.credential = { ...connection.credential, tokenHash };
    connection.hasHandshake = true;
    this.replica.connectionOpened(connection);
    return connection;
  }

  private commit(): void {
    const entropy = Uint8Array.from({ length: ENTROPY_BYTES }, () => this.prng.below(256));
    const data = this.writer.close(this.stampMs, this.featureLevel, entropy);
    const { index } = this;
    this.index += 1;
    const entries = [new Entry(this.index, 1, EntryKind.Batch, data)];
    const fields = { term: 1, index, logTerm: Math.min(index, 1), commit: this.index, entries };
    this.replica.onMessage(Object.assign(new Message(MessageKind.Append, LEADER, OWN), fields));
    this.settle();
    if (this.replica.summary().appliedIndex !== this.index) throw new Error('an entry is stuck');
  }

  private settle(): void {
    while (this.isTurnDue) {
      this.isTurnDue = false;
      this.around(() => this.replica.turn());
      for (const appendId of this.appendIds.splice(0)) this.replica.onDurable(appendId);
    }
  }
}
