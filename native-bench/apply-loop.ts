/**
 * The load generator's closed loop without disk, network or clock: encode, decode and apply with
 * the product's codecs and lock machine. Each entry has a fixed number of operations, and every
 * result is checked.
 */

import { encodeAcquire, encodeLeaseRelease } from '../loadtest/wire/fast-requests.js';
import { WAIT_DEFAULT_MS } from '../src/client/bounds.js';
import { Command } from '../src/core/locks/command.js';
import { LockMachine } from '../src/core/locks/lock-machine.js';
import { Outcome } from '../src/core/locks/outcome.js';
import { CommandKind } from '../src/schema/commands.js';
import { OutcomeCode } from '../src/schema/errors.js';
import { defaultSettings } from '../src/schema/settings.js';
import { beginFrame, endFrame, FRAME_HEADER_BYTES, FrameReader } from '../src/wire/client/frame.js';
import { decodeOperation } from '../src/wire/client/operation.js';
import { encodeOutcome } from '../src/wire/client/reply.js';
import { encodeRequest } from '../src/wire/client/request.js';
import { ENTROPY_BYTES, EntryReader, EntryWriter } from '../src/wire/disk/entry.js';
import { OutBuffer } from '../src/wire/msgpack/out-buffer.js';

const PRINCIPAL = 1;
const STAMP_STEP_MS = 5;
const DEFAULT_TTL = -1;
/** Virtual clients that share a session, like the callers of one client. */
const SESSION_CALLERS = 256;
const SESSION_TTL_MS = 3_600_000;
const DEADLINE_MS = 10_000;

class Session {
  readonly id = new Uint8Array(16);
  sequence = 0;
  /** Every sequence up to this one has its reply. */
  mark = 0;
}

class VirtualClient {
  readonly lease = new Uint8Array(16);
  isHolding = false;

  constructor(readonly session: Session) {}
}

function putId(target: Uint8Array, outcome: Outcome): void {
  putWord(target, 0, outcome.id0);
  putWord(target, 4, outcome.id1);
  putWord(target, 8, outcome.id2);
  putWord(target, 12, outcome.id3);
}

function putWord(target: Uint8Array, at: number, word: number): void {
  target[at] = word >>> 24;
  target[at + 1] = word >>> 16;
  target[at + 2] = word >>> 8;
  target[at + 3] = word;
}

export class ApplyLoop {
  readonly machine = new LockMachine(defaultSettings(), new Uint32Array(4).fill(7));
  private readonly virtualClients: VirtualClient[] = [];
  private readonly names: Uint8Array[] = [];
  private readonly requests = new OutBuffer();
  private readonly replies = new OutBuffer();
  private readonly frames = new FrameReader();
  private readonly writer = new EntryWriter();
  private readonly entries = new EntryReader();
  private readonly command = new Command();
  private readonly outcome = new Outcome();
  private readonly entropy = new Uint8Array(ENTROPY_BYTES);
  private index = 0;
  private nextName = 0;
  private nextClient = 0;
  private entry: Uint8Array = new Uint8Array(0);

  /**
   * @param virtualClients at least `operations`, so that no virtual client is twice in one entry
   */
  constructor(
    virtualClients: number,
    names: number,
    private readonly operations: number,
  ) {
    this.writer.open();
    while (this.virtualClients.length < virtualClients) {
      const session = this.openSession();
      const count = Math.min(SESSION_CALLERS, virtualClients - this.virtualClients.length);
      for (let i = 0; i < count; i += 1) this.virtualClients.push(new VirtualClient(session));
    }
    for (let i = 0; i < names; i += 1) this.names.push(Buffer.from(`load/${i}`));
  }

  /** The client's work: encodes the requests of the next virtual clients into one frame. */
  encode(): void {
    const { requests } = this;
    requests.length = 0;
    const position = beginFrame(requests);
    for (let i = 0; i < this.operations; i += 1) {
      const virtualClient = this.virtualClients[
        (this.nextClient + i) % this.virtualClients.length
      ] as VirtualClient;
      this.encodeNext(virtualClient, i + 1);
    }
    endFrame(requests, position, this.operations);
  }

  /** The leader's part before the log: the frame's requests, validated and copied into an entry. */
  admit(): void {
    const { frames, requests, writer, command } = this;
    const { bytes } = requests;
    frames.open(bytes, FRAME_HEADER_BYTES, requests.length);
    while (frames.next()) {
      const { operationStart, operationEnd } = frames;
      if (decodeOperation(bytes, operationStart, operationEnd, command) !== 0) {
        throw new Error('a request was refused');
      }
      writer.addOperation(PRINCIPAL, 1, bytes, operationStart, operationEnd);
    }
    this.entropy[0] = this.index & 0xff;
    this.entropy[1] = (this.index >> 8) & 0xff;
    this.entry = writer.close(this.index * STAMP_STEP_MS, 1, this.entropy);
  }

  /** What every replica does: decode and apply; the leader encodes a reply to each as well. */
  apply(): void {
    this.applyEntry(true);
    this.nextClient = (this.nextClient + this.operations) % this.virtualClients.length;
  }

  /** encode, admit and apply: the whole of one entry. */
  step(): void {
    this.encode();
    this.admit();
    this.apply();
  }

  /** Bytes of the last entry and of what was sent for it, both ways, frames included. */
  get entryBytes(): number {
    return this.entry.length;
  }

  get requestBytes(): number {
    return this.requests.length;
  }

  get replyBytes(): number {
    return this.replies.length;
  }

  private encodeNext(virtualClient: VirtualClient, correlation: number): void {
    const { requests } = this;
    const { session, lease } = virtualClient;
    if (virtualClient.isHolding) {
      encodeLeaseRelease(requests, correlation, DEADLINE_MS, lease);
      return;
    }
    session.sequence += 1;
    const name = this.names[this.nextName] as Uint8Array;
    this.nextName = this.nextName + 1 === this.names.length ? 0 : this.nextName + 1;
    encodeAcquire(
      requests,
      correlation,
      DEADLINE_MS,
      session.id,
      session.sequence,
      session.mark,
      name,
      DEFAULT_TTL,
      WAIT_DEFAULT_MS,
    );
  }

  private applyEntry(hasCallers: boolean): void {
    const { machine, entries, command, outcome, replies } = this;
    this.index += 1;
    if (!entries.open(this.entry)) throw new Error('an entry that is none');
    machine.beginEntry(
      this.index,
      entries.stampMs,
      entries.entropy0,
      entries.entropy1,
      entries.entropy2,
      entries.entropy3,
    );
    replies.length = 0;
    let position = 0;
    while (entries.next()) {
      decodeOperation(this.entry, entries.start, entries.end, command);
      command.principal = entries.principal;
      machine.apply(command, outcome);
      if (outcome.code !== OutcomeCode.Ok) throw new Error(`answered ${outcome.code}`);
      encodeOutcome(replies, position + 1, outcome);
      if (!hasCallers) continue;
      const virtualClient = this.virtualClients[
        (this.nextClient + position) % this.virtualClients.length
      ] as VirtualClient;
      if (!virtualClient.isHolding) putId(virtualClient.lease, outcome);
      virtualClient.isHolding = !virtualClient.isHolding;
      virtualClient.session.mark = virtualClient.session.sequence;
      position += 1;
    }
    machine.endEntry();
  }

  private openSession(): Session {
    const { requests } = this;
    requests.length = 0;
    const position = beginFrame(requests);
    const open = [CommandKind.SessionOpen, `open-${this.index}`, null, null, null, SESSION_TTL_MS];
    encodeRequest(requests, 1, DEADLINE_MS, open);
    endFrame(requests, position, 1);
    this.admit();
    this.applyEntry(false);
    const session = new Session();
    putId(session.id, this.outcome);
    return session;
  }
}
