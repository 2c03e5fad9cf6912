/**
 * The Client class, the public API. One client can serve a whole process; requests made in one
 * event loop turn share a frame.
 */

import type { Member } from '../wire/client/handshake.js';
import { Auth } from './access/auth.js';
import { Policies } from './access/policies.js';
import { Quotas } from './access/quotas.js';
import { AccessRequests } from './access/requests.js';
import { ClusterSettings } from './access/settings.js';
import { Locking, type TakenOver } from './acquire/locking.js';
import { Admin } from './admin.js';
import { CLOSE_DEADLINE_DEFAULT_MS } from './bounds.js';
import { brand } from './brand.js';
import { type CallOptions, checkEnd } from './call-options.js';
import { Closing } from './closing.js';
import type { Counters } from './counters.js';
import { type ExplainQuestion, type Explanation, explain } from './explain.js';
import { type History, type HistoryQuestion, history } from './history.js';
import type { LookupView } from './lock-view.js';
import { checked, markHandled } from './mark-handled.js';
import { Namespace } from './namespace.js';
import { type LookupOptions, Reads, type RequestName } from './reads.js';
import type { Session, SessionCredentials, SessionOptions } from './session/session.js';
import { findOwner, listShards, type ShardView, shardNamed } from './shards/placement.js';
import { needsOneShard, Router } from './shards/router.js';
import { soleShardCheck } from './shards/sole-shard.js';
import { Watches } from './shards/watches.js';
import { type AuditOptions, type AuditPage, checkAudit } from './streams/audit.js';

/** How to close a client. */
export interface CloseOptions {
  /** Milliseconds to wait for the cluster and for aborted work, 1 … 60,000; default 2,000. */
  readonly deadlineMs?: number;
  /**
   * True says that all work has stopped, and releases the leases that the program still has. If
   * work does go on, it has no lock. A withLock that has not returned keeps its lock even so.
   */
  readonly releaseAll?: boolean;
}

/**
 * A connected client. Every promise it gives settles by its deadline, and every failure is a
 * HoldfastError with a stable `code`. Close it, or the process stays alive.
 *
 * With shards, a call covers all that it concerns, unless it names the home shard. That is the one
 * which the client reached first, or the one that shard() has chosen.
 *
 * @example
 * const client = await connect({ endpoints: ['127.0.0.1:7401', '127.0.0.1:7402'] });
 * await client.withLock('reports/daily', { ttlMs: 30_000 }, async (lease) => {
 *   await writeReport({ fencingToken: lease.token, signal: lease.signal });
 * });
 * await client.close();
 */
export class Client extends Namespace implements AsyncDisposable {
  /** Operator commands: forced release, disable and enable, session expiry. */
  readonly admin: Admin;
  /** Authentication: who this client is; principals, tokens and roles. */
  readonly auth: Auth;
  /** Rate limits and quotas. */
  readonly quotas: Quotas;
  /** Limits on the acquires under a prefix. */
  readonly policies: Policies;
  /** The cluster's replicated settings. */
  readonly settings: ClusterSettings;
  readonly #router: Router;
  readonly #locking: Locking;
  readonly #reads: Reads;
  readonly #watches: Watches;
  readonly #closing: Closing;

  /** Programs call connect. `whole` is the client whose shard() makes this one. */
  constructor(router: Router, whole?: Client) {
    const locking = new Locking(router, whole ? whole.#locking : undefined);
    const watches = whole ? whole.#watches : new Watches();
    super(router, locking, watches);
    this.#router = router;
    this.admin = new Admin(router);
    const access = new AccessRequests(router);
    this.auth = new Auth(access);
    this.quotas = new Quotas(access);
    this.policies = new Policies(access);
    this.settings = new ClusterSettings(access);
    this.#locking = locking;
    this.#reads = new Reads(router);
    this.#watches = watches;
    this.#closing = whole ? whole.#closing : new Closing(router.mapCache, locking, watches);
  }

  /** @internal */
  static routerOf(client: Client): Router {
    return client.#router;
  }

  /** The id of the cluster, 32 hexadecimal digits. With shards, that of the home shard. */
  get clusterId(): string {
    return this.#router.home.leader.addresses.clusterId ?? '';
  }

  /**
   * A client of one shard, which rejects WRONG_SHARD for the locks of others. It shares this
   * client's connections and leases, so closing either closes both. Throws BAD_REQUEST `shard` for
   * a name that this client does not know; shards() finds those that were added lately.
   *
   * @example
   * for await (const page of client.shard('eu').audit()) await deliver(page.events);
   */
  shard(name: string): Client {
    const { mapCache } = this.#router;
    return new Client(new Router(mapCache, shardNamed(mapCache, name)), this);
  }

  /** Reads the list of shards. A cluster without shards has one, `main`. */
  shards(options: CallOptions = {}): Promise<ShardView[]> {
    return markHandled(listShards(this.#router.mapCache, options));
  }

  /** The name of the shard that owns a lock. If it is down, the other shards' maps decide. */
  shardOf(name: string, options: CallOptions = {}): Promise<string> {
    return markHandled(findOwner(this.#router.mapCache, name, options));
  }

  /** Read-only counts of events in this client, including errors handled in the background. */
  get counters(): Readonly<Counters> {
    return this.#router.mapCache.context.counters;
  }

  /**
   * Opens a session of its own: for leases that shall live and end together, or to signal liveness.
   * Rejects BAD_REQUEST `ttl_ms`, LIMIT, OVERLOADED, NO_QUORUM, UNKNOWN_OUTCOME, DEADLINE_PASSED.
   *
   * With shards, its first part is in the home shard. For a session that depends on one shard only,
   * call `client.shard(name).openSession()`.
   *
   * @example
   * const session = await client.openSession({ ttlMs: 15_000 });
   * const lease = await client.acquire('shards/7', { session });
   */
  openSession(options: SessionOptions = {}): Promise<Session> {
    return markHandled(this.#locking.openSession(options));
  }

  /**
   * Takes over the session of another process of the same principal. The session and each lease get
   * a new id, and each lease a new token; the other process loses them, and its waits end. Rejects
   * SESSION_EXPIRED, FORBIDDEN for a wrong secret, and as openSession does. It takes the leases in
   * all shards, unless `credentials` is an element of `session.parts`.
   *
   * The old process must not close the session meanwhile, because that frees the parts that are not
   * taken yet. If the shard of a part is down, this rejects NO_QUORUM and changes nothing.
   *
   * @example
   * const { session, leases } = await client.takeOverSession({ id, secret });
   */
  takeOverSession(credentials: SessionCredentials, options: CallOptions = {}): Promise<TakenOver> {
    return markHandled(this.#locking.takeOverSession(credentials, options));
  }

  /** The state of a request id: done (with its result), queued, unknown or forgotten. */
  lookup(request: RequestName, options: LookupOptions = {}): Promise<LookupView> {
    return markHandled(this.#reads.lookup(request, options));
  }

  /**
   * Why a lock is held or free, and what became of a request or a lease of one's own, in a word and
   * in sentences. Without `name` the lock is found by the request or the lease. Of a session:
   * whether it lives, what it holds and waits for, or how it ended, by the newest events.
   *
   * @example
   * console.log((await client.explain({ request: 'nightly-7' })).says.join('\n'));
   */
  explain(question: ExplainQuestion): Promise<Explanation> {
    return markHandled(explain(question, this.#router));
  }

  /**
   * Who held and who waited for a lock, or the locks under a prefix, at a time. It asks whichever
   * member or shard has that part of the past, and names what none has in `gaps`. It needs the
   * verb `audit`, and `inventory` for processes and metadata. Rejects BAD_REQUEST for a time that
   * cannot be read, NO_QUORUM if no member answers, and DEADLINE_PASSED.
   *
   * @example
   * const { spans, gaps } = await client.history({ name: 'jobs/nightly', at: '03:12' });
   */
  history(question: HistoryQuestion): Promise<History> {
    return markHandled(history(question, this.#router));
  }

  /**
   * The audit stream: every committed event with what caused it, old ones too, in pages. Each page
   * has a checkpoint from which any process goes on, so that an event is delivered at least once
   * however the consumer ends. Goes on over lost connections and changes of leader. Throws
   * COMPACTED when no node keeps what comes next (`details.oldestRevision`); NO_QUORUM at
   * `deadlineMs`; BAD_REQUEST. Each shard has its own stream: use shard(), or it
   * throws CROSS_SHARD, also when a shard is added later.
   *
   * Order events by their revision, because `wallTimeMs` can step back.
   *
   * @example for await (const page of client.audit({ checkpoint })) {
   *   await deliver(page.events);
   *   await store(page.checkpoint); }
   */
  audit(options: AuditOptions = {}): AsyncIterable<AuditPage> {
    const router = this.#router;
    if (router.live.length > 1) throw needsOneShard('audit');
    return router.home.audits.audit(checkAudit(options), soleShardCheck(router));
  }

  /** The status of one node of the home shard: role, term, leader, indexes and counts. */
  status(options: CallOptions = {}): Promise<Readonly<Record<string, unknown>>> {
    return markHandled(this.#reads.status(options));
  }

  /** The nodes of the home shard with their client addresses and roles. */
  members(options: CallOptions = {}): Promise<Member[]> {
    return markHandled(this.#reads.members(options));
  }

  /** Resolves when a node of the home shard has answered. */
  ping(options: CallOptions = {}): Promise<void> {
    return markHandled(this.#reads.ping(options));
  }

  /** Asks the home shard's leader to hand leadership to a node. Rejects BAD_REQUEST `node_id`. */
  transferLeadership(nodeId: number, options: CallOptions = {}): Promise<void> {
    return markHandled(this.#reads.transfer(nodeId, options));
  }

  /**
   * Refuses new acquires, and lets holders finish for `drainTimeoutMs`. It then ends every call
   * with SHUTTING_DOWN, aborts the signals of leases and disconnects.
   *
   * It waits up to 2 s for the release of each lease that the program still has. A lease that takes
   * longer keeps its lock until it is released or expires.
   *
   * What the cluster did not confirm in time ends by its TTL and is counted in releaseFailures.
   * Idempotent. Rejects only BAD_REQUEST, and is then still open.
   *
   * It settles within `drainTimeoutMs` plus its deadline. During the drain, reads, watches,
   * releases and reentrant acquires still work. A second call waits for the first, and can still
   * give `releaseAll`.
   */
  close(options: CloseOptions | number = {}): Promise<void> {
    return checked(() =>
      this.#closing.close(...checkEnd('close', 'releaseAll', options, CLOSE_DEADLINE_DEFAULT_MS)),
    );
  }

  /** close() for `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}
brand(Client, 'Client');
