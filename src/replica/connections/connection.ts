/** The replica's state for one client connection: principal, output buffer and request counts. */
import { FRAME_OPERATIONS_MAX } from '../../limits.js';
import { beginFrame, endFrame, isFrameFull } from '../../wire/client/frame.js';
import type { Query } from '../../wire/client/query.js';
import { OutBuffer } from '../../wire/msgpack/out-buffer.js';
import { type Origin, UNKNOWN_ORIGIN } from '../base/origin.js';
import type { Transport } from '../ports.js';
import type { Account } from './account.js';
import { type Credential, type Identity, NO_CREDENTIAL, NOBODY } from './identity.js';

const NO_NAME = new Uint8Array(0);
/** Most connections of a large fleet never have more than one short reply to send. */
const OUT_BYTES_INITIAL = 256;

export class Connection {
  readonly out = new OutBuffer(OUT_BYTES_INITIAL);
  /** The principal's number; every request of the connection acts for it. */
  principal: number;
  /** Set by the transport before the connection is opened. */
  origin: Origin = UNKNOWN_ORIGIN;
  /** What the caller presented. A transport may set it before the connection is opened. */
  credential: Credential = NO_CREDENTIAL;
  identity: Identity = NOBODY;
  /** Wall clock ms at which the credential expires. */
  expiryMs = Number.POSITIVE_INFINITY;
  /** The principal, tenant and address that its requests count against. */
  accounts: readonly Account[] = [];
  /** True once hello was answered; no other request is served before that. */
  hasHandshake = false;
  /** True once another shard has presented its token. It can still send nothing else. */
  isShardLink = false;
  /** True while its hello waits for the check of a token's signature. */
  isVerifying = false;
  /** False for a client whose hello shows that it does not understand WRONG_SHARD. */
  knowsShards = true;
  /** The client name from its hello; may be empty. */
  clientName: Uint8Array = NO_NAME;
  /** A sequence number from 1, across all ports; assigned when the connection opens. */
  number = 0;
  /** For a gateway's connection, the HTTP caller that it has last named, or 0. */
  httpCaller = 0;
  /** Its `connection_key`; '' until a hello was answered with one. */
  key = '';
  /** True if its hello has named a connection that it replaces. */
  isSuccessor = false;
  /** When its last frame arrived, in ClockPort µs. */
  heardAtUs = 0;
  /** True while the connection is in the replica's list of those to flush this turn. */
  dirty = false;
  /** Requests received and not decided. */
  unanswered = 0;
  /** Queued acquires that await their final result. */
  waiting = 0;
  readingPaused = false;
  closed = false;

  private framePosition = 0;
  private frameItems = 0;

  constructor(
    /** 0 for a connection within this process. */
    readonly id: number,
    /** The principal while authentication is off. */
    readonly openPrincipal: number,
    readonly transport: Transport,
    /** Peer address for logs and limits. */
    readonly remoteAddress: string,
  ) {
    this.principal = openPrincipal;
  }

  /** True once the other end is a known caller or shard, so that its port need not limit it. */
  get isProven(): boolean {
    return this.hasHandshake || this.isShardLink;
  }

  /** Makes sure that a frame is open; the caller appends exactly one item, then calls endItem. */
  beginItem(): OutBuffer {
    if (this.frameItems === 0) this.framePosition = beginFrame(this.out);
    return this.out;
  }

  endItem(): void {
    this.frameItems += 1;
    const isLast = this.frameItems === FRAME_OPERATIONS_MAX;
    if (isLast || isFrameFull(this.out, this.framePosition)) this.sealFrame();
  }

  /** Ends the open frame; a transport calls it before the out buffer leaves. */
  sealFrame(): void {
    if (this.frameItems === 0) return;
    endFrame(this.out, this.framePosition, this.frameItems);
    this.frameItems = 0;
  }
}

/** A query of a connection that has not been answered. */
export interface PendingRead {
  readonly connection: Connection;
  readonly correlation: number;
  readonly query: Query;
  /** ClockPort µs. */
  readonly deadlineUs: number;
  /** True for a request that was refused, and is decided again at its read point. */
  readonly isConfirming?: boolean;
}
