/**
 * An address that no member advertises may be a load balancer, whose next connection may reach the
 * wanted node. This bounds how often one search dials such an address again.
 */
import { BALANCER_ASKS_MAX } from '../bounds.js';
import type { ClusterAddresses } from './cluster-addresses.js';

/**
 * In all, and until one node has answered this often. A failed search for the leader is repeated,
 * whereas one for a member is not.
 */
export const LEADER_ASKS = { inAll: BALANCER_ASKS_MAX, ofOneNode: 3 };
export const MEMBER_ASKS = { inAll: 48, ofOneNode: 12 };

/** A balancer goes on choosing a node that has vanished, until its health check notices. */
const SILENCES_MAX = 3;

export class BalancerAsks {
  #count = 0;
  #silences = 0;
  /** By address and node id. */
  readonly #answers = new Map<string, number>();

  constructor(
    private readonly addresses: ClusterAddresses,
    private readonly max: typeof LEADER_ASKS,
  ) {}

  /** True if a silent attempt is worth another beside it. Inside, the members' addresses are. */
  isWatched(address: string): boolean {
    return this.addresses.isOutside && this.#mayBalance(address);
  }

  /** Counts a silent attempt. True if another may be made beside it. */
  tryBeside(): boolean {
    this.#silences += 1;
    return this.#silences <= SILENCES_MAX;
  }

  /** Counts an answer of the wrong node. True if its address is worth another attempt. */
  tryAgain(address: string, nodeId: number): boolean {
    if (!this.#mayBalance(address) || this.#count === this.max.inAll) return false;
    const seen = `${address} ${nodeId}`;
    const repeats = (this.#answers.get(seen) ?? 0) + 1;
    this.#answers.set(seen, repeats);
    if (repeats === this.max.ofOneNode) return false;
    this.#count += 1;
    return true;
  }

  #mayBalance(address: string): boolean {
    return this.addresses.isTrusted(address) && !this.addresses.isAdvertised(address);
  }
}
