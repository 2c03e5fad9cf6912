/** Runs a seeded closed loop on a leader of one, and records its frames and its log. */
import { DEFAULT_TTL, Session } from '../../loadtest/loads/fleet.js';
import {
  makeNames,
  NAMES_DEFAULT,
  REQUEST_DEADLINE_MS,
  RoundRobin,
} from '../../loadtest/loads/load.js';
import {
  encodeAcquire,
  encodeLeaseRelease,
  encodeRenew,
} from '../../loadtest/wire/fast-requests.js';
import { ReplyReader } from '../../loadtest/wire/reply-reader.js';
import { WAIT_DEFAULT_MS } from '../../src/client/bounds.js';
import { Prng } from '../../src/collections/prng.js';
import type { Entry } from '../../src/core/raft/message.js';
import { CommandKind } from '../../src/schema/commands.js';
import { codeName, OutcomeCode } from '../../src/schema/errors.js';
import {
  beginFrame,
  endFrame,
  FRAME_HEADER_BYTES,
  frameBytesAt,
} from '../../src/wire/client/frame.js';
import { FrameAssembler } from '../../src/wire/client/frame-assembler.js';
import { encodeRequest } from '../../src/wire/client/request.js';
import { OutBuffer } from '../../src/wire/msgpack/out-buffer.js';
import { CONNECTIONS, LoneNode, type Product } from './lone-node.js';

const CALLERS = 4_096;
const STEP_OPERATIONS = 512;
const SESSION_TTL_MS = 3_600_000;
const HOT_LOCKS = 256;
/**
 * Of 100 contended operations, 8 take a free lock, 22 wait, 20 find a lock busy and 20 renew. The
 * other 30 release, and 22 of those hand the lock over.
 */
const [FREE, WAITING, BUSY, RENEWING] = [8, 22, 20, 20];

export type LoadName = 'headline' | 'contended';

export interface Step {
  readonly operations: number;
  /** By connection. */
  readonly frames: readonly (Uint8Array | null)[];
  readonly entries: readonly Entry[];
}

export interface Recording {
  readonly featureLevel: number;
  /** The first ones elect the leader and open the sessions. */
  readonly steps: readonly Step[];
  readonly digest: string;
  /** Grants of a free lock and their releases, as a share of the lock operations. */
  readonly plainShare: number;
}

class Caller {
  readonly lease = new Uint8Array(16);
  kind = 0;
  isHolding = false;
  hasWaited = false;

  constructor(
    readonly index: number,
    readonly session: Session,
  ) {}
}

class Recorder {
  readonly steps: Step[] = [];
  plainOperations = 0;
  lockOperations = 0;
  private readonly callers: Caller[];
  private readonly ready: Caller[] = [];
  private readonly names = new RoundRobin(makeNames(NAMES_DEFAULT));
  private readonly hotNames = makeNames(HOT_LOCKS, 'hot');
  private readonly prng = new Prng(1);
  private readonly out = new OutBuffer();
  private readonly assembler = new FrameAssembler(frameBytesAt);
  private readonly reader = new ReplyReader();

  constructor(
    private readonly node: LoneNode,
    private readonly isContended: boolean,
  ) {
    // Callers that wait share no session: see Session.answered.
    const length = isContended ? CALLERS : CONNECTIONS;
    const sessions = Array.from({ length }, () => new Session());
    this.callers = Array.from(
      { length: CALLERS },
      (_, at) => new Caller(at, sessions[at % length] as Session),
    );
    node.onReplies = (bytes) => this.onReplies(bytes);
  }

  /** Opens the sessions. A caller that shares a session finds it by its request id. */
  open(): void {
    this.ready.push(...this.callers);
    for (let opened = 0; opened < CALLERS; opened += STEP_OPERATIONS) this.step();
  }

  step(): void {
    const senders = this.ready.splice(0, STEP_OPERATIONS);
    const frames = Array.from({ length: CONNECTIONS }, (_, at) =>
      this.frameOf(senders.filter(({ index }) => index % CONNECTIONS === at)),
    );
    const entries: Entry[] = [];
    this.node.onEntries = (more) => entries.push(...more);
    this.node.lead(frames);
    this.steps.push({ operations: senders.length, frames, entries });
  }

  private frameOf(senders: readonly Caller[]): Uint8Array | null {
    if (senders.length === 0) return null;
    const { out } = this;
    out.length = 0;
    const position = beginFrame(out);
    for (const caller of senders) caller.kind = this.encodeNext(caller);
    endFrame(out, position, senders.length);
    return new Uint8Array(out.bytes.subarray(0, out.length));
  }

  /** Returns the command. */
  private encodeNext({ index, kind, session, lease, isHolding }: Caller): number {
    const { out, prng, isContended } = this;
    const head = [out, index + 1, REQUEST_DEADLINE_MS] as const;
    if (kind === 0) {
      const id = `open-${isContended ? index : index % CONNECTIONS}`;
      encodeRequest(...head, [CommandKind.SessionOpen, id, null, null, null, SESSION_TTL_MS]);
      return CommandKind.SessionOpen;
    }
    this.lockOperations += 1;
    if (isHolding && isContended && prng.below(FREE + WAITING + RENEWING) < RENEWING) {
      encodeRenew(...head, lease, DEFAULT_TTL);
      return CommandKind.Renew;
    }
    if (isHolding) {
      encodeLeaseRelease(...head, lease);
      return CommandKind.Release;
    }
    const drawn = isContended ? prng.below(FREE + WAITING + BUSY) : 0;
    const hotName = this.hotNames[Math.floor((index * HOT_LOCKS) / CALLERS)] as Uint8Array;
    const name = drawn < FREE ? this.names.take() : hotName;
    const waitMs = drawn < FREE + WAITING ? WAIT_DEFAULT_MS : 0;
    session.sequence += 1;
    encodeAcquire(
      ...head,
      session.id,
      session.sequence,
      session.answered,
      name,
      DEFAULT_TTL,
      waitMs,
    );
    return CommandKind.Acquire;
  }

  private onReplies(bytes: Uint8Array): void {
    const { assembler, reader } = this;
    assembler.push(bytes);
    while (assembler.next()) {
      reader.open(assembler.bytes, assembler.frameStart + FRAME_HEADER_BYTES, assembler.frameEnd);
      while (reader.next()) this.onReply(this.callers[reader.correlation - 1] as Caller);
    }
  }

  private onReply(caller: Caller): void {
    const { code, fieldsStart } = this.reader;
    const { kind, session } = caller;
    if (code === OutcomeCode.Queued) {
      caller.hasWaited = true;
      return;
    }
    session.answered = session.sequence;
    this.ready.push(caller);
    if (code === OutcomeCode.LockBusy || (code === OutcomeCode.Ok && kind === CommandKind.Renew))
      return;
    if (code !== OutcomeCode.Ok) throw new Error(`command ${kind} was answered ${codeName(code)}`);
    caller.isHolding = kind === CommandKind.Acquire;
    if (kind !== CommandKind.SessionOpen && !caller.hasWaited) this.plainOperations += 1;
    if (kind === CommandKind.Release) caller.hasWaited = false;
    else {
      const id = this.assembler.bytes.subarray(fieldsStart + 2, fieldsStart + 18);
      (caller.isHolding ? caller.lease : session.id).set(id);
    }
  }
}

/** Each of the last `count` steps is one entry of lock operations. */
export function record(product: Product, load: LoadName, count: number): Recording {
  const featureLevel = product.FEATURE_LEVEL_MAX;
  const node = new LoneNode(product, 'leader', featureLevel);
  const recorder = new Recorder(node, load === 'contended');
  while (!node.replica.isServing || node.replica.featureLevel < featureLevel) recorder.step();
  recorder.open();
  for (let step = 0; step < count; step += 1) recorder.step();
  const plainShare = recorder.plainOperations / recorder.lockOperations;
  return { featureLevel, steps: recorder.steps, digest: node.replica.status().digest, plainShare };
}
