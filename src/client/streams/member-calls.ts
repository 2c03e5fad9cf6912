/**
 * Connections to the single members of one cluster, for what only some of them have. A member is
 * reached at its advertised address, or else through the given endpoints, as behind a balancer.
 */
import { AUDITOR_NAME, type Handshake, isLeader } from '../../wire/client/handshake.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import { type Dial, type Endpoint, parseEndpoint } from '../../wire/client/transport.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { settleWith } from '../connection/call.js';
import type { Connection, ConnectionListener } from '../connection/connection.js';
import type { ClientContext } from '../context.js';
import { clientClosed, ErrorCode, HoldfastError } from '../errors.js';
import type { ClusterAddresses } from '../failover/cluster-addresses.js';
import { NodeSearch, type SearchPlan } from '../failover/node-search.js';
import type { Findings } from '../failover/search-findings.js';
import { ignore } from '../mark-handled.js';

const LISTENER: ConnectionListener = {
  onReply: (_connection, call, reply) => settleWith(call, reply),
  onNotice: ignore,
  onClosed: (_connection, calls, error) => {
    for (const call of calls) call.fail(error);
  },
};

/** Prefers a refusal, which every member would repeat, and else the first address's failure. */
function errorOf({ at }: Findings): HoldfastError {
  const all = [...at.values()];
  const refusal = all.find(({ kind }) => kind === 'refusal');
  if (refusal !== undefined) return refusal.error;
  const silent = [...at].flatMap(([address, each]) =>
    each.kind === 'silent' ? `${address}: ${each.reason}` : [],
  );
  const message = silent[0] ?? all[0]?.error.message ?? 'it has no address';
  return new HoldfastError(ErrorCode.NoQuorum, { message, outcome: 'none' });
}

export class MemberCalls {
  readonly #connections = new Map<number, Connection>();
  /** Each of these ends a search that is under way. */
  readonly #searches = new Set<() => void>();
  #members: Handshake['members'] = [];
  #isClosed = false;

  constructor(
    private readonly context: ClientContext,
    private readonly target: { readonly dial: Dial; readonly addresses: ClusterAddresses },
  ) {}

  /** The ids of the members, the leader's last, because reading the history is costly. */
  async ids(): Promise<number[]> {
    const handshake = await this.#find('any node', this.target.addresses.shuffled(true));
    const { nodeId, leaderId, members } = handshake;
    this.#members = members;
    const ids = new Set([
      ...(isLeader(handshake) ? [] : [nodeId]),
      ...members.map((each) => each.nodeId),
    ]);
    return [...ids].sort((one, other) => Number(one === leaderId) - Number(other === leaderId));
  }

  /** Rejects with NO_QUORUM if the member cannot be reached, or with its error. */
  async ask(nodeId: number, operation: PackValue[], deadlineMs: number): Promise<Reply> {
    if (this.#connections.get(nodeId)?.isClosed !== false) {
      const advertised = this.#members.find((each) => each.nodeId === nodeId)?.address ?? '';
      const own = parseEndpoint(advertised);
      await this.#find(nodeId, [...(own ? [own] : []), ...this.target.addresses.given]);
    }
    return (this.#connections.get(nodeId) as Connection).request(operation, deadlineMs);
  }

  close(): void {
    this.#isClosed = true;
    for (const end of this.#searches) end();
    for (const connection of this.#connections.values()) connection.close('the query is over');
  }

  #find(wanted: SearchPlan['wanted'], candidates: readonly Endpoint[]): Promise<Handshake> {
    if (this.#isClosed) return Promise.reject(clientClosed('none'));
    return new Promise((resolve, reject) => {
      const { dial, addresses } = this.target;
      const plan = { dial, addresses, clientName: AUDITOR_NAME, wanted, candidates };
      const end = (): void => {
        search.abandon();
        reject(clientClosed('none'));
      };
      const search = new NodeSearch(this.context, plan, {
        onFound: (connection, handshake) => {
          this.#searches.delete(end);
          connection.listener = LISTENER;
          this.#connections.get(handshake.nodeId)?.close('it was replaced');
          this.#connections.set(handshake.nodeId, connection);
          resolve(handshake);
        },
        onFailed: (findings, other) => {
          this.#searches.delete(end);
          other?.close('another member is wanted');
          reject(errorOf(findings));
        },
      });
      this.#searches.add(end);
      search.start();
    });
  }
}
