/**
 * Finds out why the leader is silent, while its connection stays open.
 *
 * Invariant: the probe ends in a move only on evidence. Either another node names a leader of a
 * higher term, or a leader has answered on a new connection and the old one has stayed silent after
 * that. For example, a leader stalls for a second and keeps its term. When it goes on, it answers
 * the new connection and the old one together. The owner then stops the probe, and nothing moves.
 */
import { type Handshake, isAdvertised, isLeader, leaderOf } from '../../wire/client/handshake.js';
import {
  type Endpoint,
  formatEndpoint,
  parseEndpoint,
  splitAddress,
} from '../../wire/client/transport.js';
import { MOVE_GRACE_MS, NEXT_FOLLOWER_MS, OTHER_PATH_AFTER_MS } from '../bounds.js';
import type { Connection } from '../connection/connection.js';
import type { ClientContext } from '../context.js';
import type { Timer } from '../time/clock.js';
import { afterPatiently } from '../time/patient-timer.js';
import { Followers } from './followers.js';
import { NodeSearch, type SearchPlan, type SearchTarget } from './node-search.js';

/** A probe calls at most one of these, after it has stopped. */
export interface ProbeEnd {
  /** `hint` is the new leader's address. */
  onReplaced(hint: Endpoint | undefined): void;
  /** The callee takes over this connection to a leader. */
  onOtherPath(connection: Connection): void;
}

export class LeaderProbe {
  readonly #leader: Handshake;
  readonly #followers: Followers;
  readonly #connections = new Set<Connection>();
  readonly #searches = new Set<NodeSearch>();
  readonly #timers: Timer[] = [];
  #graceMs = MOVE_GRACE_MS;
  #seeksPath = false;
  #isCrowded = false;

  constructor(
    private readonly context: ClientContext,
    private readonly target: SearchTarget,
    private readonly silent: Connection,
    private readonly end: ProbeEnd,
  ) {
    this.#leader = silent.node as Handshake;
    this.#followers = new Followers(context, () => this.#review());
    this.#addFollower();
    this.#after(OTHER_PATH_AFTER_MS, () => this.hurry(MOVE_GRACE_MS));
  }

  /** Looks for another path now. The old connection then has `graceMs` to answer too. */
  hurry(graceMs: number): void {
    this.#graceMs = Math.min(this.#graceMs, graceMs);
    if (!this.#seeksPath) this.#seekPath();
  }

  stop(): void {
    this.#followers.stop();
    for (const timer of this.#timers) timer.cancel();
    for (const search of this.#searches) search.abandon();
    for (const connection of this.#connections) connection.close('the probe was over');
  }

  get #followerAddresses(): string[] {
    return [...this.#connections].flatMap(({ isClosed, address }) => (isClosed ? [] : [address]));
  }

  /** A follower may be cut off from the majority, so further ones are added. */
  #addFollower(): void {
    if (this.#isCrowded) return;
    const { address, greeting } = this.silent;
    const skipped = [...this.#followerAddresses, leaderOf(this.#leader)?.address];
    // An address that no member advertises may be a load balancer, so it is worth another try.
    const isDirect = isAdvertised(this.#leader, address);
    if (isDirect) skipped.push(address);
    const candidates = this.target.addresses
      .shuffled(greeting.isRelayed || !isDirect, address)
      .filter((endpoint) => !skipped.includes(formatEndpoint(endpoint)));
    this.#search({ wanted: 'any node', candidates }, (connection) => {
      this.#after(NEXT_FOLLOWER_MS, () => this.#addFollower());
      if (connection !== undefined) this.#followers.add(connection);
      this.#review();
    });
  }

  /** Closes the connections to followers, so that the search for another path fits the quota. */
  #makeRoom(): void {
    if (!this.#seeksPath) return;
    this.#isCrowded = true;
    for (const connection of this.#connections) {
      if (!isLeader(connection.node)) connection.close('its node has too many connections');
    }
  }

  #isNewer(term: number | undefined): boolean {
    return (term ?? 0) > this.#leader.term;
  }

  #review(): void {
    const { leader, term } = this.#followers;
    if (leader === undefined || !this.#isNewer(term)) return;
    this.stop();
    this.end.onReplaced(parseEndpoint(leader.address) ?? undefined);
  }

  /** The same address comes first, because a NAT may have dropped only this connection. */
  #seekPath(): void {
    this.#seeksPath = true;
    const first = [this.silent.address, ...this.#followerAddresses].map(splitAddress);
    const candidates = [...first, ...this.target.addresses.shuffled(true)];
    const replaces = this.#leader.connectionKey;
    this.#search({ wanted: 'leader', candidates, relayAfterMs: 0, replaces }, (connection) => {
      if (connection === undefined) this.#after(OTHER_PATH_AFTER_MS, () => this.#seekPath());
      else if (this.#isNewer(connection.node?.term)) this.#move(connection);
      else this.#after(this.#graceMs + this.silent.times.slackMs, () => this.#move(connection));
    });
  }

  #move(connection: Connection): void {
    this.#connections.delete(connection);
    const { term = Number.POSITIVE_INFINITY } = connection.node ?? {};
    if (term < this.#leader.term) connection.close('it is a former leader');
    if (connection.isClosed) {
      this.#seekPath();
      return;
    }
    this.stop();
    this.end.onOtherPath(connection);
  }

  #search(
    plan: Omit<SearchPlan, keyof SearchTarget>,
    then: (found: Connection | undefined) => void,
  ): void {
    const search = new NodeSearch(
      this.context,
      { ...this.target, ...plan },
      {
        onFound: (connection) => {
          this.#connections.add(connection);
          then(connection);
        },
        onFailed: (_findings, other) => {
          other?.close('it does not lead');
          then(undefined);
        },
        onCrowded: () => this.#makeRoom(),
      },
    );
    this.#searches.add(search);
    search.start();
  }

  #after(afterMs: number, onTime: () => void): void {
    this.#timers.push(afterPatiently(this.context.clock, afterMs, onTime));
  }
}
