/**
 * Holds the connection to the leader, and schedules searches with back-off when there is none. It
 * also keeps one connection to a follower, which serves reads in the meantime.
 */
import { isAdvertised } from '../../wire/client/handshake.js';
import type { Endpoint } from '../../wire/client/transport.js';
import {
  LEARN_NAMES_MS,
  RELAY_AFTER_MS,
  SEEK_BACKOFF_MS,
  SEEK_BACKOFF_MS_MAX,
  SEEK_STAGGER_MS,
} from '../bounds.js';
import type { Call } from '../connection/call.js';
import type { Connection, ConnectionListener } from '../connection/connection.js';
import { fullJitterMs } from '../connection/retry-budget.js';
import type { ClientContext } from '../context.js';
import { ErrorCode, HoldfastError, isOtherCluster } from '../errors.js';
import type { Timer } from '../time/clock.js';
import { DirectPath } from './direct-path.js';
import { NodeSearch, type SearchPlan, type SearchTarget } from './node-search.js';
import type { Findings } from './search-findings.js';
import { SilenceWatch } from './silence-watch.js';

/** The reason for closing a connection that has not failed. */
export const NOT_NEEDED = 'another connection takes its place';

export interface TrackerEvents {
  /** Receives the events of the connections to the leader and the follower. */
  readonly listener: ConnectionListener;
  /** `unanswered` are the calls of the former leader. After a move, onLost was not called. */
  onFound(connection: Connection, unanswered: readonly Call[]): void;
  onLost(): void;
  /** The callee takes over `follower`, and decides whether to search again. */
  onSearchFailed(error: HoldfastError, follower: Connection | undefined): void;
}

export class LeaderTracker {
  leader: Connection | undefined;
  silence: SilenceWatch | undefined;
  follower: Connection | undefined;
  /** Set after NO_QUORUM: the next search accepts only a leader that is serving. */
  mustServe = false;
  /** Searches since the leader's last successful reply. It determines the back-off. */
  attempts = 0;

  readonly #context: ClientContext;
  readonly #target: SearchTarget;
  readonly #events: TrackerEvents;
  #search: NodeSearch | undefined;
  #seekTimer: Timer | undefined;
  /** The new leader according to the former one. */
  #hint: Endpoint | undefined;
  #directPath: DirectPath | undefined;
  /** True if the next leader's own address is probably out of reach, as the last one's was. */
  #expectsRelay = false;
  #silentAddress: string | undefined;
  /** Of the last connection that has ended. Its node may not know of that. */
  #lostKey: string | undefined;
  #isClosed = false;

  constructor(context: ClientContext, target: SearchTarget, events: TrackerEvents) {
    this.#context = context;
    this.#target = target;
    this.#events = events;
  }

  /** Starts a search, unless there is a leader or a search is running or scheduled. */
  seek(): void {
    if (this.leader !== undefined || !this.#canSearch) return;
    const wanted = this.mustServe ? 'serving leader' : 'leader';
    const relayAfterMs = this.#expectsRelay ? SEEK_STAGGER_MS : RELAY_AFTER_MS;
    const candidates = this.#candidates();
    const plan: SearchPlan = {
      ...this.#target,
      wanted,
      candidates,
      relayAfterMs,
      replaces: this.#lostKey,
    };
    this.#hint = undefined;
    this.#search = new NodeSearch(this.#context, plan, {
      onFound: (connection, handshake) => {
        this.#learnNames(isAdvertised(handshake, connection.address));
        this.#search = undefined;
        this.mustServe = false;
        this.#context.outages.leaderless = undefined;
        this.#adopt(connection);
      },
      onFailed: (findings, follower) => {
        this.#search = undefined;
        this.#context.counters.seekFailures += 1;
        const cause = findings.toCause(this.#target.addresses.shardName);
        this.#context.outages.leaderless = cause;
        const replaced = follower === undefined ? this.#target.addresses.foreignError : undefined;
        this.#events.onSearchFailed(replaced ?? this.#errorOf(findings, cause.message), follower);
      },
      onCrowded: () => this.follower?.close(NOT_NEEDED),
    });
    this.#search.start();
  }

  /** Schedules a search after a full-jitter back-off. */
  seekLater(): void {
    if (!this.#canSearch) return;
    const { clock } = this.#context;
    const delayMs = fullJitterMs(clock, this.attempts, SEEK_BACKOFF_MS, SEEK_BACKOFF_MS_MAX);
    this.attempts += 1;
    this.#seekTimer = this.#context.after(delayMs, () => {
      this.#seekTimer = undefined;
      this.seek();
    });
  }

  /** `connection` has ended, or its node is no longer the leader. */
  demote(connection: Connection, hint?: Endpoint): void {
    if (connection !== this.leader) return;
    this.leader = undefined;
    this.#stopWatching();
    this.#hint = hint;
    if (connection.isClosed) this.#lostKey = connection.node?.connectionKey;
    else this.keepFollower(connection);
    this.#events.onLost();
    // Only the first hint is followed at once, because two nodes may point at each other.
    if (hint === undefined || this.attempts > 0) {
      this.seekLater();
    } else {
      this.attempts += 1;
      this.seek();
    }
  }

  /** Replaces the connection to a follower. */
  keepFollower(follower: Connection): void {
    const former = this.follower;
    follower.listener = this.#events.listener;
    this.follower = follower;
    former?.close('another node answers reads');
  }

  close(): void {
    this.#isClosed = true;
    this.#search?.abandon();
    this.follower?.close('the client was closed');
    this.leader?.close('the client was closed');
  }

  #adopt(connection: Connection): void {
    const [context, target] = [this.#context, this.#target];
    const unanswered = [this.follower, this.leader].flatMap((old) => old?.takeUnanswered() ?? []);
    this.#stopWatching();
    connection.listener = this.#events.listener;
    this.leader = connection;
    this.#lostKey = undefined;
    // It would count against the client's quotas.
    this.follower?.close(NOT_NEEDED);
    this.#expectsRelay = connection.greeting.isRelayed || target.addresses.isOutside;
    this.silence = new SilenceWatch(context, target, connection, {
      onReplaced: (hint) => this.#leaveSilent(connection, () => this.demote(connection, hint)),
      onOtherPath: (other) => this.#leaveSilent(connection, () => this.#adopt(other)),
      onTimeout: () => this.#closeSilent(connection),
    });
    if (connection.greeting.isRelayed) {
      this.#directPath = new DirectPath(context, target, connection, (direct) => {
        this.#adopt(direct);
        connection.close(NOT_NEEDED);
      });
    }
    this.#events.onFound(connection, unanswered);
  }

  #leaveSilent(connection: Connection, move: () => void): void {
    this.#silentAddress = connection.address;
    this.attempts = 0;
    move();
    this.#closeSilent(connection);
  }

  #closeSilent(connection: Connection): void {
    this.#context.counters.connectionsSilent += 1;
    connection.close(`silent for ${Math.round(connection.silentMs())} ms`);
  }

  #stopWatching(): void {
    this.silence?.stop();
    this.#directPath?.stop();
    this.silence = undefined;
    this.#directPath = undefined;
  }

  /**
   * Resolves the other nodes' names while DNS works. From outside the cluster's network those
   * lookups may hang, which would delay the exit of a short program, so they begin later there.
   */
  #learnNames(isInside: boolean): void {
    const { dial, addresses } = this.#target;
    if (dial.names === undefined) return;
    const learn = (): void => {
      for (const { host } of addresses.all) dial.names?.learn(host);
    };
    if (isInside) learn();
    else this.#context.after(LEARN_NAMES_MS, learn);
  }

  /** A node of another cluster is only an outage while the client's own may be elsewhere. */
  #errorOf(findings: Findings, message: string): HoldfastError {
    const { wasReached, shardName } = this.#target.addresses;
    const error = findings.toError(wasReached, shardName);
    const isOutage = findings.hasStranger && (error.code === 'NO_QUORUM' || isOtherCluster(error));
    return isOutage ? new HoldfastError(ErrorCode.NoQuorum, { message }) : error;
  }

  get #canSearch(): boolean {
    return !this.#isClosed && this.#search === undefined && this.#seekTimer === undefined;
  }

  #candidates(): Endpoint[] {
    const candidates = this.#target.addresses.shuffled(this.#expectsRelay, this.#silentAddress);
    return this.#hint === undefined ? candidates : [this.#hint, ...candidates];
  }
}
