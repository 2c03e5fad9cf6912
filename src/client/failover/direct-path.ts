/** While a connection is relayed, this dials the leader itself from time to time. */
import { isAdvertised, leaderOf } from '../../wire/client/handshake.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import { DIRECT_RETRY_MS, DIRECT_RETRY_MS_MAX } from '../bounds.js';
import type { Connection } from '../connection/connection.js';
import type { ClientContext } from '../context.js';
import type { Timer } from '../time/clock.js';
import { NodeSearch, type SearchPlan, type SearchTarget } from './node-search.js';
import { NO_RELAY } from './relay-choice.js';

/** A move resends the undecided requests, so it first looks for a moment without any. */
const CALM_CHECK_MS = 10;
const CALM_CHECKS_MAX = 20;

export class DirectPath {
  #pauseMs = DIRECT_RETRY_MS;
  #timer: Timer | undefined;
  #search: NodeSearch | undefined;
  #found: Connection | undefined;

  /** @param onFound takes over a direct connection to the leader; it is called at most once */
  constructor(
    private readonly context: ClientContext,
    private readonly target: SearchTarget,
    private readonly relayed: Connection,
    private readonly onFound: (connection: Connection) => void,
  ) {
    this.#seekLater();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#search?.abandon();
    this.#found?.close('the relay has ended');
  }

  #seekLater(): void {
    const pauseMs = this.#pauseMs * (1 - this.context.clock.random() / 4);
    this.#pauseMs = Math.min(2 * this.#pauseMs, DIRECT_RETRY_MS_MAX);
    this.#timer = this.context.after(pauseMs, () => this.#seek());
  }

  /**
   * An endpoint that no member advertises may be another address of the leader. So may the
   * relay's own address, if several nodes have answered there.
   */
  #seek(): void {
    const { node, address: current } = this.relayed;
    const candidates = this.target.addresses.all.filter((endpoint) => {
      const address = formatEndpoint(endpoint);
      const mayLead = address === leaderOf(node)?.address || !isAdvertised(node, address);
      return mayLead && (address !== current || this.target.addresses.isBalanced(address));
    });
    const plan: SearchPlan = {
      ...this.target,
      wanted: 'leader',
      candidates,
      relayAfterMs: NO_RELAY,
      asksOnce: this.target.addresses.isBalanced(current),
    };
    this.#search = new NodeSearch(this.context, plan, {
      onFound: (connection) => this.#moveWhenCalm(connection, CALM_CHECKS_MAX),
      onFailed: (_findings, other) => {
        other?.close('it does not lead');
        this.#seekLater();
      },
    });
    this.#search.start();
  }

  #moveWhenCalm(connection: Connection, checksLeft: number): void {
    this.#found = connection;
    if (connection.isClosed) {
      this.#seekLater();
    } else if (this.relayed.isWaiting && checksLeft > 0) {
      const again = (): void => this.#moveWhenCalm(connection, checksLeft - 1);
      this.#timer = this.context.after(CALM_CHECK_MS, again);
    } else {
      this.#found = undefined;
      this.onFound(connection);
    }
  }
}
