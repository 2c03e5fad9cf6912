/** What a search has learned of each address, and the error that best explains its failure. */
import { type Handshake, leaderOf } from '../../wire/client/handshake.js';
import { adviceFor } from '../../wire/client/tls-faults.js';
import { describeSilentNodes, REFUSED, type SilentNode } from '../connection/unreachable.js';
import { ErrorCode, HoldfastError, isOtherCluster } from '../errors.js';
import type { Cause } from '../outage-log.js';

/** Why the wanted node was not found at an address. */
export type Finding = { readonly error: HoldfastError } & Reason;

type Reason =
  /** Nothing answered. */
  | { readonly kind: 'silent'; readonly reason: string }
  /** The node rejected a request, or with a notice the whole connection. */
  | { readonly kind: 'refusal' | 'notice' }
  /** Another node answered, perhaps of another cluster. Null: its handshake is malformed. */
  | { readonly kind: 'other'; readonly handshake: Handshake | null };

export class Findings {
  /** The latest finding at each address. */
  readonly at = new Map<string, Finding>();
  /** True once a node has answered with anything but a refusal of the credentials. */
  hasOtherAnswer = false;
  #silent: SilentNode[] = [];
  #unauthenticated: HoldfastError | undefined;
  #lastError: HoldfastError | undefined;

  add(address: string, finding: Finding): void {
    const { kind, error } = finding;
    const earlier = this.at.get(address);
    // Of a host name's addresses, one that refuses says least, and silence less than a reply.
    const isRefused = finding.kind === 'silent' && finding.reason === REFUSED;
    if (kind === 'silent' && earlier !== undefined && (isRefused || earlier.kind !== kind)) return;
    this.at.set(address, finding);
    if (kind === 'refusal' && error.number === ErrorCode.Unauthenticated)
      this.#unauthenticated = error;
    else this.hasOtherAnswer ||= kind !== 'silent';
    if (kind !== 'silent') {
      this.#note(error);
      return;
    }
    this.#silent = this.#silent.filter((node) => node.address !== address);
    this.#silent.push({ address, reason: finding.reason });
    // A node's reply is more informative.
    if (this.hasOtherAnswer || this.#unauthenticated !== undefined) return;
    const message = describeSilentNodes(this.#silent);
    this.#note(new HoldfastError(ErrorCode.NoQuorum, { message }));
  }

  /** A follower that knows a leader has refused to relay. That says more than "no leader". */
  addRelayRefusal(address: string, refusal: HoldfastError): void {
    const finding = this.at.get(address);
    if (finding?.kind !== 'other' || refusal.number === ErrorCode.NoQuorum) return;
    const isRedirect = refusal.number === ErrorCode.NotLeader;
    const why = isRedirect ? 'the leader accepts no relay from it' : refusal.message;
    const message = `${address} does not lead, and has refused a relay to the leader: ${why}`;
    this.add(address, { ...finding, error: new HoldfastError(ErrorCode.NoQuorum, { message }) });
  }

  /**
   * UNAUTHENTICATED if all nodes that replied say so. If none replied, the error lists the silent
   * nodes. TLS faults are final only before the first contact, when the options must be wrong.
   */
  toError(wasEverReached: boolean, shardName = ''): HoldfastError {
    if (this.#unauthenticated !== undefined && !this.hasOtherAnswer) return this.#unauthenticated;
    if (this.#unauthenticated !== undefined && this.#lastError?.number === ErrorCode.NoQuorum) {
      // Nodes disagree while a CA or a revocation list is rolled out.
      const refusal = `a node refused this caller: ${this.#unauthenticated.message}`;
      const message = `${this.#lastError.message}; ${refusal}`;
      return new HoldfastError(ErrorCode.NoQuorum, { message, cause: this.#lastError.cause });
    }
    const refusal = this.#leadersError;
    if (refusal?.number === ErrorCode.Limit) return refusal;
    const silent = this.#silent;
    if (this.hasOtherAnswer || silent.length === 0) {
      const message = 'found no node to ask';
      return this.#lastError ?? new HoldfastError(ErrorCode.NoQuorum, { message });
    }
    const isTlsFault = silent.every(({ reason }) => adviceFor(reason) !== undefined);
    return new HoldfastError(ErrorCode.NoQuorum, {
      message: `${shardName && `the shard ${shardName}: `}${describeSilentNodes(silent)}`,
      details: { silent },
      retryable: !isTlsFault || wasEverReached,
    });
  }

  /** The failure as an outage. Its kind does not depend on the order of the attempts. */
  toCause(shardName: string): Cause {
    const answers = [...this.at.values()].filter(({ kind }) => kind !== 'silent');
    const parts = answers.map(({ error }) => error.message);
    if (this.#silent.length > 0) parts.push(describeSilentNodes(this.#silent));
    const kinds =
      answers.length > 0
        ? answers.map(({ error }) => error.code)
        : this.#silent.map(({ reason }) => reason);
    const message = `${shardName && `the shard ${shardName}: `}${parts.join('; ')}`;
    return {
      kind: this.hasStranger ? 'other cluster' : [...new Set(kinds)].sort().join(),
      message,
    };
  }

  /** True if a node of another cluster has answered. */
  get hasStranger(): boolean {
    return [...this.at.values()].some(({ error }) => isOtherCluster(error.cause ?? error));
  }

  /** What was found at the address of a leader that another node has named. */
  get #leadersError(): HoldfastError | undefined {
    const named = [...this.at.values()].flatMap((each) =>
      each.kind === 'other' ? (leaderOf(each.handshake) ?? []) : [],
    );
    return this.at.get(named[0]?.address ?? '')?.error;
  }

  /** Keeps the latest error, but a permanent error does not replace a retryable one. */
  #note(error: HoldfastError): void {
    if (error.retryable || this.#lastError?.retryable !== true) this.#lastError = error;
  }
}
