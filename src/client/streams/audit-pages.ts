/**
 * Fetches audit pages from one node at a time, preferring followers because reading history is
 * costly. A failed page is requested again from the same revision, so no event is lost or repeated.
 */

import { CommandKind } from '../../schema/commands.js';
import { auditPageOf } from '../../views/audit-json.js';
import type { Json } from '../../views/event-json.js';
import type { Handshake } from '../../wire/client/handshake.js';
import { AUDITOR_NAME, isLeader } from '../../wire/client/handshake.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import { type Dial, formatEndpoint } from '../../wire/client/transport.js';
import { SEEK_BACKOFF_MS, SEEK_BACKOFF_MS_MAX } from '../bounds.js';
import { type Call, settleWith } from '../connection/call.js';
import { type Connection, type ConnectionListener, isSilence } from '../connection/connection.js';
import { fullJitterMs } from '../connection/retry-budget.js';
import type { ClientContext } from '../context.js';
import { asHoldfastError, ErrorCode, HoldfastError } from '../errors.js';
import type { ClusterAddresses } from '../failover/cluster-addresses.js';
import type { Finding } from '../failover/search-findings.js';
import { NodeRotation } from './node-rotation.js';

/** One page as the wire has it. */
export interface WirePage {
  readonly events: readonly Json[];
  /** The first revision that the page does not cover. */
  readonly next: number;
  readonly oldest: number;
  readonly revision: number;
  /** At least so many events follow. Revisions jump, so their difference is no count. */
  readonly eventsLeft: number;
  readonly clusterId: string;
  /** Of the state that was read: compare the times of the events with it alone. */
  readonly clusterTimeMs: number;
}

/** Which page is wanted. */
export interface PageRequest {
  readonly prefix: string;
  /** First revision wanted; null: the next one. */
  readonly from: number | null;
  readonly limit: number;
  /** How long the node waits for a first event, ms. */
  readonly waitMs: number;
}

/** Where nodes are, how to reach one, and how long to try. */
export interface AuditPlan {
  readonly dial: Dial;
  readonly addresses: ClusterAddresses;
  /** Milliseconds without a page after which one is given up; absent: never. */
  readonly deadlineMs?: number | undefined;
}

/** A page that is not waited for comes sooner than this: a node reads history in short slices. */
const SILENCE_MS = 8_000;
/** For so long a node that is away may still have what the others have dropped. */
const COMPACTED_PATIENCE_MS = 10_000;

export class AuditPages implements ConnectionListener {
  readonly #context: ClientContext;
  readonly #plan: AuditPlan;
  readonly #node: NodeRotation;
  /** True while a node that answered is left for an address that may lead nowhere. */
  #isExploring = false;
  #isOver = false;
  #wake: (() => void) | undefined;

  constructor(context: ClientContext, plan: AuditPlan) {
    this.#context = context;
    this.#plan = plan;
    this.#node = new NodeRotation(context, { ...plan, clientName: AUDITOR_NAME }, this);
  }

  /**
   * One page; undefined after close(). Rejects COMPACTED when no node has what is wanted, NO_QUORUM
   * (or the last refusal) when none gave a page within the plan's deadline, and at once with a
   * refusal that no other node would lift.
   */
  async page(request: PageRequest): Promise<WirePage | undefined> {
    const { clock } = this.#context;
    const startedAtMs = clock.nowMs();
    const { addresses, deadlineMs = Number.POSITIVE_INFINITY } = this.#plan;
    const compacted = new Set<string>();
    let gone: HoldfastError | undefined;
    for (let setbacks = 0; !this.#isOver; setbacks += 1) {
      try {
        return await this.#ask(request, setbacks);
      } catch (thrown) {
        if (this.#isOver) break;
        const error = asHoldfastError(thrown);
        if (error.number === ErrorCode.Compacted) {
          gone = error;
          compacted.add(this.#node.address ?? '');
        } else if (!error.retryable) {
          throw error;
        }
        const triedMs = clock.nowMs() - startedAtMs;
        const isEverywhere = addresses.all.every((at) => compacted.has(formatEndpoint(at)));
        const isHopeless = isEverywhere || triedMs >= COMPACTED_PATIENCE_MS;
        if (gone !== undefined && isHopeless) throw gone;
        if (addresses.foreignError !== undefined) throw addresses.foreignError;
        if (triedMs >= deadlineMs && !this.#isExploring)
          throw gone ?? unanswered(error, deadlineMs);
        this.#isExploring = false;
        this.#node.drop();
        await this.#pause(fullJitterMs(clock, setbacks, SEEK_BACKOFF_MS, SEEK_BACKOFF_MS_MAX));
      }
    }
    return undefined;
  }

  /** Ends what is under way; page() gives undefined from now on. */
  close(): void {
    this.#isOver = true;
    this.#node.drop();
    this.#wake?.();
  }

  onReply(_connection: Connection, call: Call, reply: Reply): void {
    settleWith(call, reply);
  }

  /** It is stopping, or leads no more: it answers reads as long as it is there. */
  onNotice(): void {
    // Nothing was asked of the node that only a leader gives.
  }

  onClosed(connection: Connection, calls: Call[], error: HoldfastError): void {
    if (connection === this.#node.connection) this.#node.drop();
    for (const call of calls) call.fail(error);
  }

  async #ask(request: PageRequest, setbacks: number): Promise<WirePage> {
    const { prefix, from, limit, waitMs } = request;
    this.#node.monitor.needsLeader = waitMs > 0;
    const connection = this.#node.connection ?? (await this.#open(setbacks === 0));
    const operation = [CommandKind.Audit, prefix, from, limit, waitMs];
    const page = this.#pageOf(await connection.request(operation, waitMs + SILENCE_MS));
    // A partitioned node would report no events indefinitely, so try the next one.
    if (waitMs > 0 && page.next === from && this.#plan.addresses.all.length > 1) this.#turnAway();
    return page;
  }

  /** True once a node has answered as a shard. */
  get isOfShard(): boolean {
    return this.#plan.addresses.isShard;
  }

  /** Opens a connection, to the leader only if no other node answers. */
  async #open(isChoosing: boolean): Promise<Connection> {
    if (this.#isOver) throw new HoldfastError(ErrorCode.NoQuorum);
    const [connection, handshake] = await new Promise<[Connection, Handshake]>(
      (resolve, reject) => {
        this.#wake = reject;
        this.#node.open(
          (...found) => resolve(found),
          (finding) => reject(errorAt(finding)),
        );
      },
    );
    this.#isExploring = false;
    if (!isChoosing || !isLeader(handshake) || this.#plan.addresses.all.length < 2)
      return connection;
    this.#turnAway();
    return this.#open(false);
  }

  #pageOf(reply: Reply): WirePage {
    const page = auditPageOf(reply);
    const [next, oldest, revision] = [
      Number(page['next_revision']),
      Number(page['oldest_revision']),
      Number(page['revision']),
    ];
    if (![next, oldest, revision].every(Number.isSafeInteger)) throw malformed('a page');
    const events = page['events'] as readonly Json[];
    const clusterId = String(page['cluster_id']);
    const eventsLeft = Number(page['events_left']);
    const { clusterTimeMs } = reply;
    return { events, next, oldest, revision, eventsLeft, clusterId, clusterTimeMs };
  }

  #turnAway(): void {
    this.#node.drop();
    this.#isExploring = true;
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#context.clock.startTimer(ms, resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
  }
}

/** Unless a node has refused the caller, another address may still reach the right cluster. */
function errorAt(finding: Finding | undefined): HoldfastError {
  if (finding === undefined) return malformed('a handshake');
  const { kind, error } = finding;
  if (kind === 'refusal' || kind === 'silent') return error;
  const number = kind === 'notice' ? ErrorCode.NoQuorum : error.number;
  return new HoldfastError(number, { message: error.message, retryable: true });
}

function unanswered(error: HoldfastError, deadlineMs: number): HoldfastError {
  if (!isSilence(error)) return error;
  const message = `no node gave a page within ${deadlineMs} ms; last: ${error.message}`;
  return new HoldfastError(ErrorCode.NoQuorum, { message, outcome: 'none', cause: error });
}

/** A node that answers so is left for another one. */
function malformed(what: string): HoldfastError {
  const message = `read the audit stream: ${what} that cannot be read`;
  return new HoldfastError(ErrorCode.BadRequest, { message, retryable: true });
}
