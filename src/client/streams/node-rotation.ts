/** The connection of a stream. Any node can serve one, so each attempt goes to the next address. */
import type { Handshake } from '../../wire/client/handshake.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import type { Connection, ConnectionListener } from '../connection/connection.js';
import { NodeSearch, type SearchPlan, type SearchTarget } from '../connection/node-search.js';
import type { Finding } from '../connection/search-findings.js';
import type { ClientContext } from '../context.js';

export class NodeRotation {
  /** Set once the node has proved to be of this cluster: revisions mean nothing in another. */
  connection: Connection | undefined;
  /** The address that was dialled last. */
  address: string | undefined;
  #search: NodeSearch | undefined;
  #outageSinceMs: number | undefined;

  constructor(
    private readonly context: ClientContext,
    private readonly target: SearchTarget,
    private readonly listener: ConnectionListener,
  ) {}

  /** Dials the next address, and calls one of the two functions unless drop() comes first. */
  open(
    onOpen: (connection: Connection, handshake: Handshake) => void,
    onFailed: (finding: Finding | undefined) => void,
  ): void {
    const endpoint = this.target.addresses.next(this.address);
    const address = formatEndpoint(endpoint);
    const plan: SearchPlan = { ...this.target, wanted: 'any node', candidates: [endpoint] };
    this.address = address;
    this.#search = new NodeSearch(this.context, plan, {
      onFound: (connection, handshake) => {
        connection.listener = this.listener;
        this.connection = connection;
        this.#outageSinceMs = undefined;
        onOpen(connection, handshake);
      },
      onFailed: (findings) => {
        const finding = findings.at.get(address);
        // The search has recorded a node of another cluster as such.
        if (finding?.kind !== 'other' || finding.handshake === null) plan.addresses.fail(address);
        this.#outageSinceMs ??= this.context.clock.nowMs();
        this.context.outages.report(
          findings.toCause(plan.addresses.shardName),
          this.#outageSinceMs,
        );
        onFailed(finding);
      },
    });
    this.#search.start();
  }

  drop(): void {
    const { connection } = this;
    this.connection = undefined;
    this.#search?.abandon();
    connection?.close('another node is asked');
  }
}
