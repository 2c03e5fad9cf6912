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
import type { PackValue } from '../../wire/msgpack/writer.js';
import { SEEK_BACKOFF_MS, SEEK_BACKOFF_MS_MAX } from '../bounds.js';
import { type Call, settleWith } from '../connection/call.js';
import { type Connection, type ConnectionListener, isSilence } from '../connection/connection.js';
import { fullJitterMs } from '../connection/retry-budget.js';
import type { ClientContext } from '../context.js';
import { asHoldfastError, ErrorCode, HoldfastError } from '../errors.js';
import type { ClusterAddresses } from '../failover/cluster-addresses.js';
import type { Finding } from '../failover/search-findings.js';
import { MemberCalls } from './member-calls.js';
import { NodeRotation } from './node-rotation.js';

/** One page as the wire has it. */
export interface WirePage {
  readonly events: readonly Json[];
  /** The first revision that the page does not cover. */
  readonly next: number;
  readonly oldest: number;
  readonly revision: number;
  /** A lower bound on the events after this page. Revisions jump, so they cannot tell that. */
  readonly eventsLeft: number;
  readonly clusterId: string;
  /** The cluster time of the read. Compare the times of the events only with this. */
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

/** Where the stream begins, for the members together. */
export interface StreamStart {
  readonly revision: number;
  /** The members that did not answer, and so may have older events. */
  readonly silent: readonly number[];
}

/** The request for a page that says only where the stream begins and ends. */
export const HEAD: PageRequest = { prefix: '', from: null, limit: 1, waitMs: 0 };

/** Where nodes are, how to reach one, and how long to try. */
export interface AuditPlan {
  readonly dial: Dial;
  readonly addresses: ClusterAddresses;
  /** Milliseconds without a page after which one is given up; absent: never. */
  readonly deadlineMs?: number | undefined;
}

/** A node must answer this soon after a request's `waitMs`, since it reads history in slices. */
const SILENCE_MS = 8_000;
/** How long to defer COMPACTED, because a node that does not answer may still have the events. */
const COMPACTED_PATIENCE_MS = 10_000;

export class AuditPages implements ConnectionListener {
  readonly #context: ClientContext;
  readonly #plan: AuditPlan;
  readonly #node: NodeRotation;
  /** True while a node that answered is left for an address that may lead nowhere. */
  #isExploring = false;
  /** The member with the oldest events, and the revision from which all members have them. */
  #keeper: { readonly nodeId: number; readonly until: number } | undefined;
  #members: MemberCalls | undefined;
  #isOver = false;
  #wake: (() => void) | undefined;

  constructor(context: ClientContext, plan: AuditPlan) {
    this.#context = context;
    this.#plan = plan;
    this.#node = new NodeRotation(context, { ...plan, clientName: AUDITOR_NAME }, this);
  }

  /**
   * A new member has only what has happened since its snapshot, so every member is asked unless
   * the first has everything. Resolves and rejects as page() does.
   */
  async oldest(): Promise<StreamStart | undefined> {
    const head = await this.page(HEAD);
    if (head === undefined || head.oldest <= 1)
      return head && { revision: head.oldest, silent: [] };
    this.#members ??= new MemberCalls(this.#context, this.#plan);
    const ids = await this.#members.ids().catch(() => []);
    const pages = await Promise.all(ids.map((id) => this.#askMember(id, HEAD)));
    if (this.#isOver) return undefined;
    const known = [head.oldest, ...pages.flatMap((page) => page?.oldest ?? [])];
    const revision = Math.min(...known);
    const nodeId = ids.find((_, at) => pages[at]?.oldest === revision);
    if (nodeId !== undefined) this.#keeper = { nodeId, until: Math.max(...known) };
    return { revision, silent: ids.filter((_, at) => pages[at] === undefined) };
  }

  /**
   * One page; undefined after close(). Rejects COMPACTED when no node has what is wanted, NO_QUORUM
   * (or the last refusal) when none gave a page within the plan's deadline, and at once with a
   * refusal that no other node would lift.
   */
  async page(request: PageRequest): Promise<WirePage | undefined> {
    const kept = this.#keeper && (await this.#askKeeper(request, this.#keeper));
    if (kept !== undefined) return kept;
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
          gone = firstResuming(gone, error);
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
    this.#members?.close();
    this.#wake?.();
  }

  onReply(_connection: Connection, call: Call, reply: Reply): void {
    settleWith(call, reply);
  }

  /** Ignores a notice that the node is stopping or no longer leads. */
  onNotice(): void {
    // Any node serves audit pages for as long as it runs.
  }

  onClosed(connection: Connection, calls: Call[], error: HoldfastError): void {
    if (connection === this.#node.connection) this.#node.drop();
    for (const call of calls) call.fail(error);
  }

  /** Asks the member with the oldest events directly, because a balancer may never choose it. */
  async #askKeeper(request: PageRequest, { nodeId, until }: { nodeId: number; until: number }) {
    const isOld = request.from !== null && request.from < until;
    const page = isOld ? await this.#askMember(nodeId, { ...request, waitMs: 0 }) : undefined;
    if (page !== undefined || request.from === null) return page;
    this.#keeper = undefined;
    this.#members?.close();
    this.#members = undefined;
    return undefined;
  }

  /** Undefined if the member gives no page, for whatever reason. */
  async #askMember(nodeId: number, request: PageRequest): Promise<WirePage | undefined> {
    const reply = this.#members?.ask(nodeId, operationFor(request), SILENCE_MS);
    return reply?.then((answer) => this.#pageOf(answer)).catch(() => undefined);
  }

  async #ask(request: PageRequest, setbacks: number): Promise<WirePage> {
    const { from, waitMs } = request;
    this.#node.monitor.needsLeader = waitMs > 0;
    const connection = this.#node.connection ?? (await this.#open(setbacks === 0));
    const page = this.#pageOf(await connection.request(operationFor(request), waitMs + SILENCE_MS));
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

function operationFor({ prefix, from, limit, waitMs }: PageRequest): PackValue[] {
  return [CommandKind.Audit, prefix, from, limit, waitMs];
}

/** Of two COMPACTED errors, returns the one with the lower `oldestRevision`. */
function firstResuming(known: HoldfastError | undefined, other: HoldfastError): HoldfastError {
  const oldestOf = ({ details }: HoldfastError): number => details.oldestRevision ?? 0;
  return known !== undefined && oldestOf(known) < oldestOf(other) ? known : other;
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

/** The error for an unreadable page. It is retryable, so that another node is asked. */
function malformed(what: string): HoldfastError {
  const message = `read the audit stream: ${what} that cannot be read`;
  return new HoldfastError(ErrorCode.BadRequest, { message, retryable: true });
}
