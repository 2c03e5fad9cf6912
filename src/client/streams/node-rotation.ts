/**
 * The connection of a stream. Any node can serve one, so each attempt goes to the next address. If
 * that one is silent, the others are dialled beside it.
 */
import type { Handshake } from '../../wire/client/handshake.js';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import { STREAM_STAGGER_MS } from '../bounds.js';
import type { Connection, ConnectionListener } from '../connection/connection.js';
import type { ClientContext } from '../context.js';
import {
  NodeSearch,
  type SearchEnd,
  type SearchPlan,
  type SearchTarget,
} from '../failover/node-search.js';
import type { Finding, Findings } from '../failover/search-findings.js';
import { ignore } from '../mark-handled.js';
import type { Timer } from '../time/clock.js';
import { SILENT, StreamMonitor } from './stream-monitor.js';

export class NodeRotation {
  /** Set once the node has proved to be of this cluster: revisions mean nothing in another. */
  connection: Connection | undefined;
  /** The address that was dialled or reached last. */
  address: string | undefined;
  readonly monitor: StreamMonitor;
  /** False for a stream that the program has not opened itself. */
  warnsOfOutage = true;
  #searches: NodeSearch[] = [];
  #last: Connection | undefined;
  /** Of the last connection, whose watch may still count against a quota. */
  #lastKey: string | undefined;
  #stagger: Timer | undefined;
  /** Each of these gets an attempt to itself when there is time, in case it is only distant. */
  readonly #overtaken = new Set<string>();
  #outageSinceMs: number | undefined;

  constructor(
    private readonly context: ClientContext,
    private readonly target: SearchTarget,
    private readonly listener: ConnectionListener,
  ) {
    this.monitor = new StreamMonitor(context);
  }

  /** Dials the next address, and calls one of the two functions unless drop() comes first. */
  open(
    onOpen: (connection: Connection, handshake: Handshake) => void,
    onFailed: (finding: Finding | undefined) => void,
  ): void {
    const { addresses } = this.target;
    const previous = this.address;
    const endpoint = addresses.next(previous);
    const address = formatEndpoint(endpoint);
    this.address = address;
    const onFound = (connection: Connection, handshake: Handshake): void => {
      this.#endSearches();
      if (connection.address !== address) this.#overtaken.add(address);
      connection.listener = this.listener;
      this.connection = connection;
      this.#last = connection;
      this.#lastKey = handshake.connectionKey;
      this.address = connection.address;
      this.#outageSinceMs = undefined;
      this.monitor.start(connection);
      onOpen(connection, handshake);
    };
    this.#search([endpoint], {
      onFound,
      onFailed: (found) => onFailed(this.#fail(address, found)),
    });
    const isLate = this.#last?.endReason === SILENT;
    this.#last = undefined;
    if (!isLate && this.#overtaken.delete(address)) return;
    this.#stagger = this.context.after(STREAM_STAGGER_MS, () => {
      const others = addresses
        .shuffled(true, previous)
        .filter((each) => formatEndpoint(each) !== address);
      this.#search(others, { onFound, onFailed: ignore });
    });
  }

  drop(): void {
    const { connection } = this;
    this.connection = undefined;
    this.#endSearches();
    this.monitor.stop();
    connection?.close('another node is asked');
  }

  #search(candidates: readonly Endpoint[], end: SearchEnd): void {
    const plan: SearchPlan = {
      ...this.target,
      wanted: 'any node',
      candidates,
      replaces: this.#lastKey,
    };
    const search = new NodeSearch(this.context, plan, end);
    this.#searches.push(search);
    search.start();
  }

  #endSearches(): void {
    this.#stagger?.cancel();
    for (const search of this.#searches.splice(0)) search.abandon();
  }

  #fail(address: string, findings: Findings): Finding | undefined {
    const { addresses } = this.target;
    const { clock, outages } = this.context;
    const finding = findings.at.get(address);
    this.#endSearches();
    // The search has recorded a node of another cluster as such.
    if (finding?.kind !== 'other' || finding.handshake === null) addresses.fail(address);
    this.#outageSinceMs ??= clock.nowMs();
    if (this.warnsOfOutage)
      outages.report(findings.toCause(addresses.shardName), this.#outageSinceMs);
    return finding;
  }
}
