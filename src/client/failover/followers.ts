/**
 * The followers that a search or a probe has reached. It asks them in turn who leads, so that an
 * election is noticed without a new connection, and chooses one of them for a relay.
 */
import { CommandKind } from '../../schema/commands.js';
import {
  decodeMembers,
  type Leadership,
  leaderOf,
  type Member,
} from '../../wire/client/handshake.js';
import { ELECTION_POLL_MS, LIVENESS_SILENCE_MS } from '../bounds.js';
import type { Connection } from '../connection/connection.js';
import type { ClientContext } from '../context.js';
import { ignore } from '../mark-handled.js';
import type { Timer } from '../time/clock.js';

interface Follower {
  readonly connection: Connection;
  view: Leadership;
  /** The term in which it was last asked for a relay. */
  askedInTerm: number;
}

export class Followers {
  /** The leader of the highest term in which any follower has named one. */
  leader: Member | undefined;
  #term = -1;
  /** The one that was polled longest ago comes first. */
  readonly #all = new Set<Follower>();
  #timer: Timer | undefined;

  /** @param onLeader is called when `leader` has changed, but not inside add() */
  constructor(
    private readonly context: ClientContext,
    private readonly onLeader: () => void,
  ) {}

  get term(): number {
    return this.#term;
  }

  /** True if a follower has become the leader since its handshake. */
  get hasLeader(): boolean {
    return this.#unasked().some((follower) => this.#leads(follower));
  }

  /** The caller keeps the connection. */
  add(connection: Connection): void {
    const { node } = connection;
    if (node === null) return;
    this.#all.add({ connection, view: node, askedInTerm: -1 });
    this.#learn(node);
    this.#timer ??= this.context.after(ELECTION_POLL_MS, () => this.#poll());
  }

  /** The leader itself, or else one of its followers. Each is returned once in a term. */
  takeForRelay(): Connection | undefined {
    // Followers with an unanswered request come last, because they may have gone silent.
    const unasked = this.#unasked().sort(
      (one, other) => Number(one.connection.isWaiting) - Number(other.connection.isWaiting),
    );
    const follower =
      unasked.find((each) => this.#leads(each)) ??
      unasked.find(({ view }) => view.term === this.#term && view.leaderId !== 0);
    if (follower !== undefined) follower.askedInTerm = this.#term;
    return follower?.connection;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#all.clear();
  }

  #leads({ connection }: Follower): boolean {
    return connection.node?.nodeId === this.leader?.nodeId;
  }

  #unasked(): Follower[] {
    return [...this.#all].filter((each) => isUsable(each) && each.askedInTerm < this.#term);
  }

  #learn(view: Leadership): boolean {
    const { term = -1 } = view;
    const leader = leaderOf(view);
    if (leader === undefined || term <= this.#term) return false;
    this.leader = leader;
    this.#term = term;
    return true;
  }

  /** One request at a time to each, so a follower that has gone silent costs a single turn. */
  #poll(): void {
    this.#timer = this.context.after(ELECTION_POLL_MS, () => this.#poll());
    const follower = [...this.#all].find((each) => isUsable(each) && !each.connection.isWaiting);
    if (follower === undefined) return;
    this.#all.delete(follower);
    this.#all.add(follower);
    follower.connection.ask([CommandKind.Members], LIVENESS_SILENCE_MS).then((reply) => {
      follower.view = decodeMembers(reply) ?? follower.view;
      if (this.#all.has(follower) && this.#learn(follower.view)) this.onLeader();
    }, ignore);
  }
}

function isUsable({ connection }: Follower): boolean {
  return !connection.isClosed && !connection.greeting.isSwitching && !connection.greeting.isRelayed;
}
