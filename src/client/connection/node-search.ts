/**
 * One search for the leader: connects to the candidates in turn until one claims to be the leader.
 *
 * Attempts overlap, so a silent node delays the search by SEEK_STAGGER_MS, not by its timeout.
 * Unless it is abandoned, a search calls exactly one of onFound and onFailed.
 */

import { CommandKind } from '../../schema/commands.js';
import { type Handshake, isAdvertised, isLeader, leaderOf } from '../../wire/client/handshake.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import { adviceFor } from '../../wire/client/tls-faults.js';
import {
  type Dial,
  type Endpoint,
  formatEndpoint,
  parseEndpoint,
} from '../../wire/client/transport.js';
import { BALANCER_ASKS_MAX, SEEK_STAGGER_MS } from '../bounds.js';
import type { ClientContext } from '../context.js';
import { asHoldfastError, ErrorCode, HoldfastError, isHoldfastError } from '../errors.js';
import type { Timer } from '../time/clock.js';
import { Call } from './call.js';
import type { ClusterAddresses } from './cluster-addresses.js';
import { Connection, type ConnectionListener, settleWith } from './connection.js';
import { errorOf } from './reply.js';
import {
  describeSilentNodes,
  NO_ANSWER,
  NO_HANDSHAKE_REPLY,
  type SilentNode,
  WRONG_PROTOCOL,
} from './unreachable.js';

/** After this many answers from the same follower, an address is not treated as a load balancer. */
const SAME_NODE_ANSWERS_MAX = 3;

/** The wait before a leader whose status may not be read is taken to be serving. */
const DENIED_PAUSE_MS = 200;

export interface SearchTarget {
  readonly dial: Dial;
  readonly addresses: ClusterAddresses;
  readonly clientName: string;
}

export interface SearchPlan extends SearchTarget {
  /** Nodes to try, the most likely leader first. */
  readonly candidates: readonly Endpoint[];
  /** Also check with a status request that the leader is serving. */
  readonly mustServe: boolean;
}

/** The callee takes over the connection that it is given. */
export interface SearchEnd {
  onFound(connection: Connection): void;
  /** `follower` is a connection to a node that is not the leader, if any answered. */
  onFailed(error: HoldfastError, follower: Connection | undefined): void;
}

export class NodeSearch implements ConnectionListener {
  readonly #context: ClientContext;
  readonly #plan: SearchPlan;
  readonly #end: SearchEnd;
  readonly #candidates: Endpoint[];
  readonly #asked = new Set<string>();
  /** Open or opening connections. The value is true once the handshake is complete. */
  readonly #connections = new Map<Connection, boolean>();
  #unanswered = 0;
  #balancerAsks = 0;
  /** Answers per address and node id, for addresses that may be load balancers. */
  readonly #answers = new Map<string, number>();
  #stagger: Timer | undefined;
  #isOver = false;
  #lastError: HoldfastError;
  #hasError = false;
  readonly #silent: SilentNode[] = [];
  /** True once any node has replied, even with an error. */
  #isHeard = false;
  #hasTimedOut = false;
  /** A node's refusal of the credentials, and whether any node has answered otherwise. */
  #unauthenticated: HoldfastError | undefined;
  #hasOtherAnswer = false;

  constructor(context: ClientContext, plan: SearchPlan, end: SearchEnd) {
    this.#context = context;
    this.#plan = plan;
    this.#end = end;
    this.#candidates = [...plan.candidates];
    this.#lastError = new HoldfastError(ErrorCode.NoQuorum, { message: 'found no node to ask' });
  }

  /** Must be called only once. */
  start(): void {
    this.#askNext();
  }

  /** Ends the search without calling either callback. */
  abandon(): void {
    this.#finish(undefined);
  }

  onReply(_connection: Connection, call: Call, reply: Reply): void {
    settleWith(call, reply);
  }

  onNotice(connection: Connection, reply: Reply): void {
    this.#isHeard = true;
    this.#hasOtherAnswer = true;
    this.#note(errorOf(reply, false));
    connection.close('it refused the connection');
  }

  onClosed(connection: Connection, calls: Call[], error: HoldfastError): void {
    this.#connections.delete(connection);
    for (const call of calls) call.fail(error);
  }

  #askNext(): void {
    this.#stagger?.cancel();
    this.#stagger = undefined;
    const candidate = this.#nextCandidate();
    if (candidate !== undefined) {
      this.#ask(candidate);
      this.#stagger = this.#context.clock.startTimer(SEEK_STAGGER_MS, () => this.#askNext());
    } else if (this.#unanswered === 0) {
      this.#fail();
    }
  }

  #nextCandidate(): Endpoint | undefined {
    for (;;) {
      const candidate = this.#candidates.shift();
      if (candidate === undefined) return undefined;
      const address = formatEndpoint(candidate);
      if (this.#asked.has(address)) continue;
      this.#asked.add(address);
      return candidate;
    }
  }

  #ask(endpoint: Endpoint): void {
    const { dial, clientName, addresses } = this.#plan;
    const options = { dial, endpoint, clientName, handshakeMs: addresses.helloMs };
    const connection = new Connection(this.#context, options, this);
    const { clock } = this.#context;
    const dialledAtMs = clock.nowMs();
    this.#connections.set(connection, false);
    this.#unanswered += 1;
    connection.handshake.then(
      (handshake) => this.#onHandshake(connection, handshake, clock.nowMs() - dialledAtMs),
      (error: unknown) => this.#onSilence(connection, error, false),
    );
  }

  #onHandshake(connection: Connection, handshake: Handshake | null, tookMs: number): void {
    this.#isHeard = true;
    this.#hasOtherAnswer = true;
    if (this.#isOver) {
      connection.close('the search was over');
      return;
    }
    this.#unanswered -= 1;
    if (connection.isClosed || !this.#accepts(connection, handshake, tookMs)) {
      this.#askNext();
      return;
    }
    this.#context.counters.connections += 1;
    this.#connections.set(connection, true);
    if (isLeader(handshake)) {
      this.#onLeader(connection);
      return;
    }
    const leader = leaderOf(handshake);
    const endpoint = leader === undefined ? null : parseEndpoint(leader.address);
    if (endpoint !== null) this.#candidates.unshift(endpoint);
    if (leader !== undefined) this.#askAgainIfBalancer(connection.address, handshake);
    const message = `${connection.address} does not lead and knows no leader that answers`;
    this.#note(new HoldfastError(ErrorCode.NoQuorum, { message }));
    this.#askNext();
  }

  /**
   * An address that no member advertises may be a load balancer, whose next connection may reach
   * the leader. It is tried again right after the leader's advertised address.
   */
  #askAgainIfBalancer(address: string, handshake: Handshake): void {
    if (isAdvertised(handshake, address)) return;
    const endpoint = parseEndpoint(address);
    if (endpoint === null || this.#balancerAsks === BALANCER_ASKS_MAX) return;
    const seen = `${address} ${handshake.nodeId}`;
    const repeats = (this.#answers.get(seen) ?? 0) + 1;
    this.#answers.set(seen, repeats);
    if (repeats === SAME_NODE_ANSWERS_MAX) return;
    this.#balancerAsks += 1;
    this.#asked.delete(address);
    this.#candidates.splice(1, 0, endpoint);
  }

  #onLeader(connection: Connection): void {
    if (!this.#plan.mustServe) {
      this.#find(connection);
      return;
    }
    this.#unanswered += 1;
    const status = new Call(this.#context, {
      operation: [CommandKind.Status],
      deadlineMs: this.#plan.addresses.helloMs,
      isLogged: false,
    });
    connection.send(status);
    status.result.then(
      (reply) => this.#onStatus(connection, reply),
      (error: unknown) => {
        // A caller without the verb status has to trust the handshake. The pause prevents a tight
        // loop while the leader does not serve yet.
        if (!isDenied(error)) this.#onSilence(connection, error, true);
        else this.#context.after(DENIED_PAUSE_MS, () => this.#onStatus(connection, null));
      },
    );
  }

  #onStatus(connection: Connection, reply: Reply | null): void {
    if (this.#isOver) return;
    this.#unanswered -= 1;
    if (!connection.isClosed && (reply === null || isServing(reply))) {
      this.#find(connection);
      return;
    }
    const message = `${connection.address} leads but does not serve: it reaches no majority`;
    this.#note(new HoldfastError(ErrorCode.NoQuorum, { message }));
    this.#askNext();
  }

  /** Keeps the latest error, but a permanent error does not replace a retryable one. */
  #note(error: HoldfastError): void {
    if (this.#lastError.retryable && this.#hasError && !error.retryable) return;
    this.#lastError = error;
    this.#hasError = true;
  }

  /** Closes the connection and returns false unless the node belongs to this cluster. */
  #accepts(
    connection: Connection,
    handshake: Handshake | null,
    tookMs: number,
  ): handshake is Handshake {
    const message = `${connection.address} answered hello with unreadable fields`;
    const error =
      handshake === null
        ? new HoldfastError(ErrorCode.BadRequest, { message, retryable: false })
        : this.#plan.addresses.recordHandshake(connection.address, handshake, tookMs);
    if (error === undefined) return true;
    this.#note(error);
    connection.close('it is not a node of this cluster');
    return false;
  }

  #onSilence(connection: Connection, error: unknown, hadHandshake: boolean): void {
    this.#isHeard ||= connection.hasReplied;
    this.#noteSilence(connection, asHoldfastError(error), hadHandshake);
    connection.close('hello was not answered');
    if (this.#isOver) return;
    this.#unanswered -= 1;
    this.#askNext();
  }

  /** Silence is reported as NO_QUORUM. A node's own error is reported as it is. */
  #noteSilence(connection: Connection, error: HoldfastError, hadHandshake: boolean): void {
    if (error.number === ErrorCode.Unauthenticated) this.#unauthenticated = error;
    else this.#hasOtherAnswer ||= connection.hasReplied;
    if (!SILENCE.has(error.number)) {
      this.#note(error);
      return;
    }
    const reason = silenceReason(connection, hadHandshake);
    if (!this.#isOver) this.#plan.addresses.fail(connection.address);
    if (error.number === ErrorCode.DeadlinePassed) this.#hasTimedOut = true;
    this.#silent.push({ address: connection.address, reason });
    if (this.#isHeard) return; // A node's reply is more informative.
    this.#note(
      new HoldfastError(ErrorCode.NoQuorum, { message: describeSilentNodes(this.#silent) }),
    );
  }

  #find(connection: Connection): void {
    this.#connections.delete(connection);
    this.#finish(undefined);
    this.#end.onFound(connection);
  }

  #fail(): void {
    const follower = [...this.#connections].find(([, hasHandshake]) => hasHandshake)?.[0];
    this.#finish(follower);
    this.#context.counters.seekFailures += 1;
    if (this.#hasTimedOut) this.#plan.addresses.onSilence();
    this.#end.onFailed(this.#failure(), follower);
  }

  /**
   * UNAUTHENTICATED if all nodes that replied say so. If none replied, the error lists the silent
   * nodes. TLS faults are final only before the first contact, when the options must be wrong.
   */
  #failure(): HoldfastError {
    if (this.#unauthenticated !== undefined && !this.#hasOtherAnswer) return this.#unauthenticated;
    if (this.#isHeard || this.#silent.length === 0) return this.#lastError;
    const silent = this.#silent;
    const isTlsFault = silent.every(({ reason }) => adviceFor(reason) !== undefined);
    return new HoldfastError(ErrorCode.NoQuorum, {
      message: describeSilentNodes(silent),
      details: { silent },
      retryable: !isTlsFault || this.#plan.addresses.wasReached,
    });
  }

  /** Closes the search's connections, except `kept`. */
  #finish(kept: Connection | undefined): void {
    this.#isOver = true;
    this.#stagger?.cancel();
    this.#stagger = undefined;
    const connections = [...this.#connections.keys()];
    this.#connections.clear();
    for (const connection of connections) {
      if (connection !== kept) connection.close('the search was over');
    }
  }
}

/** Error codes of an unanswered call. */
const SILENCE: ReadonlySet<number> = new Set([
  ErrorCode.UnknownOutcome,
  ErrorCode.DeadlinePassed,
  ErrorCode.NoQuorum,
]);

function silenceReason(connection: Connection, hadHandshake: boolean): string {
  if (connection.endReason === '') return connection.wasOpen ? NO_HANDSHAKE_REPLY : NO_ANSWER;
  return connection.wasOpen && !hadHandshake ? WRONG_PROTOCOL : connection.endReason;
}

function isDenied(error: unknown): boolean {
  return isHoldfastError(error, 'FORBIDDEN') || isHoldfastError(error, 'UNAUTHENTICATED');
}

/** A node whose status lacks the `serving` counter is assumed to be serving. */
function isServing(reply: Reply): boolean {
  const [status] = reply.fields;
  if (typeof status !== 'object' || status === null) return true;
  const counters: unknown = Reflect.get(status, 'counters');
  if (typeof counters !== 'object' || counters === null) return true;
  return Reflect.get(counters, 'serving') !== 0;
}
