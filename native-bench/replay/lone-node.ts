/**
 * A replica of any build, without disk or network: a leader of one, or a follower. Its clock and
 * its entropy depend only on the number of steps, so the same input gives the same state.
 */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { Prng } from '../../src/collections/prng.js';
import type * as Messages from '../../src/core/raft/message.js';
import type { Connection } from '../../src/replica/connections/connection.js';
import type { AppendRequest, Transport } from '../../src/replica/ports.js';
import type { Replica } from '../../src/replica/replica.js';
import type { Settings } from '../../src/schema/settings.js';
import { FRAME_HEADER_BYTES } from '../../src/wire/client/frame.js';
import { newNodeOptions } from '../fed-replica.js';

export const CONNECTIONS = 8;
const [LEADER, FOLLOWER, PRINCIPAL] = [1, 2, 1];
const STEP_US = 5_000;
const MODULES = [
  'replica/replica.js',
  'replica/connections/connection.js',
  'core/raft/message.js',
  'schema/settings.js',
  'schema/commands.js',
];

export type Role = 'leader' | 'follower';

export type Product = typeof Messages & {
  readonly Replica: typeof Replica;
  readonly Connection: typeof Connection;
  readonly FEATURE_LEVEL_MAX: number;
  defaultSettings(): Settings;
};

/** `root` is a checkout whose dist-test/ is compiled. */
export async function loadProduct(root: string): Promise<Product> {
  const urls = MODULES.map((name) => pathToFileURL(path.join(root, 'dist-test/src', name)).href);
  return Object.assign({}, ...(await Promise.all(urls.map((url) => import(url)))));
}

/** A wall clock makes tokens as wide as they are in production. */
const UNIX_MS = Date.UTC(2027, 0, 1);

export class LoneNode {
  readonly replica: Replica;
  /** The bytes are borrowed for the call. */
  onReplies: (bytes: Uint8Array) => void = () => undefined;
  onEntries: (entries: readonly Messages.Entry[]) => void = () => undefined;
  private readonly connections: Connection[] = [];
  private readonly appends: AppendRequest[] = [];
  private isTurnDue = false;
  private steps = 0;
  private lastTerm = 0;

  constructor(
    private readonly product: Product,
    role: Role,
    featureLevel: number,
  ) {
    const soon = (): void => {
      this.isTurnDue = true;
    };
    const fill16 = (target: Uint8Array, offset: number): void => {
      const prng = new Prng(this.steps + 1);
      for (let at = 0; at < 16; at += 1) target[offset + at] = prng.below(256);
    };
    this.replica = new product.Replica({
      ...(role === 'leader'
        ? newNodeOptions(LEADER, [LEADER])
        : newNodeOptions(FOLLOWER, [LEADER, FOLLOWER, 3])),
      settings: product.defaultSettings(),
      featureLevel,
      log: {
        append: (request) => this.appends.push(request),
        read: () => undefined,
        close: () => Promise.resolve(),
      },
      clock: { nowUs: () => this.steps * STEP_US },
      unixMs: () => UNIX_MS,
      entropy: { fill16 },
      turn: { soon, after: () => undefined },
    });
  }

  /** One step of the leader, which receives a frame or nothing on each connection. */
  lead(frames: readonly (Uint8Array | null)[]): void {
    for (const [at, frame] of frames.entries()) {
      this.connections[at] ??= this.connect(at + 1);
      if (frame === null) continue;
      this.replica.receive(this.connections[at], frame, FRAME_HEADER_BYTES, frame.length);
    }
    this.finishStep();
  }

  /** One step of the follower, which receives these entries as committed. */
  follow(recorded: readonly Messages.Entry[]): void {
    const { Entry, Message, MessageKind } = this.product;
    for (const { index, term, kind, data } of recorded) {
      const entries = [new Entry(index, term, kind, data)];
      const fields = { term, index: index - 1, logTerm: this.lastTerm, commit: index, entries };
      const message = new Message(MessageKind.Append, LEADER, FOLLOWER);
      this.replica.onMessage(Object.assign(message, fields));
      this.lastTerm = term;
    }
    this.finishStep();
  }

  private connect(id: number): Connection {
    const flush = (): void => {
      connection.sealFrame();
      this.onReplies(connection.out.bytes.subarray(0, connection.out.length));
      connection.out.length = 0;
    };
    const transport = { flush, backlogBytes: 0 } as Transport;
    const connection = new this.product.Connection(id, PRINCIPAL, transport, 'local');
    connection.hasHandshake = true;
    this.replica.connectionOpened(connection);
    return connection;
  }

  private finishStep(): void {
    this.replica.runTimers();
    do {
      this.isTurnDue = false;
      this.replica.turn();
      for (const { appendId, entries } of this.appends.splice(0)) {
        this.onEntries(entries);
        this.replica.onDurable(appendId);
      }
    } while (this.isTurnDue);
    this.steps += 1;
  }
}
