/** Decides when one search asks for a relay, and which of the followers that it has reached. */
import { RELAY_AFTER_MS, SEEK_STAGGER_MS } from '../bounds.js';
import type { Connection } from '../connection/connection.js';
import type { Clock, Timer } from '../time/clock.js';
import { afterPatiently } from '../time/patient-timer.js';
import type { Followers } from './followers.js';
import type { Findings } from './search-findings.js';

export const NO_RELAY = Number.POSITIVE_INFINITY;

export class RelayChoice {
  #timer: Timer | undefined;
  /** The highest term of a leader that has answered. */
  #reachedTerm = -1;

  /**
   * @param headStartMs the time that the leader's own address gets first; it may be NO_RELAY
   * @param ask must ask the node of that connection for a relay
   */
  constructor(
    private readonly clock: Clock,
    private readonly followers: Followers,
    private readonly findings: Findings,
    private readonly headStartMs: number,
    private readonly ask: (connection: Connection) => void,
  ) {}

  onLeaderReached(term: number): void {
    this.#reachedTerm = Math.max(this.#reachedTerm, term);
  }

  /** A follower that has become the leader answers a request for a relay itself. */
  plan(isNewLeader: boolean): void {
    if (this.headStartMs === NO_RELAY) return;
    if (this.followers.hasLeader) this.tryNow();
    else if (isNewLeader) this.#tryLater(this.headStartMs);
  }

  /** A leader that has refused this caller would refuse it over a relay too. */
  tryNow(): boolean {
    const { followers } = this;
    const { kind } = this.findings.at.get(followers.leader?.address ?? '') ?? {};
    const isPointless =
      kind === 'notice' || kind === 'refusal' || this.#reachedTerm >= followers.term;
    if (isPointless || this.headStartMs === NO_RELAY) return false;
    const connection = followers.takeForRelay();
    if (connection === undefined) return false;
    this.#tryLater(RELAY_AFTER_MS);
    this.ask(connection);
    return true;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #tryLater(afterMs: number): void {
    this.#timer?.cancel();
    this.#timer = afterPatiently(this.clock, afterMs, () => {
      if (!this.tryNow()) this.#tryLater(SEEK_STAGGER_MS);
    });
  }
}
