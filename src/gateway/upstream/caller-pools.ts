/**
 * The upstreams of the HTTP gateway, one pool for each credential. A connection to a replica acts
 * for one principal, so requests of different callers never share one.
 */

import { type Identity, OPEN } from '../../replica/connections/identity.js';
import { isBeyondShare } from '../../replica/quotas/share.js';
import {
  HTTP_CALLER_IDLE_MS,
  HTTP_CALLERS_MAX,
  HTTP_CALLERS_RESERVE,
  HTTP_CALLS_MAX,
  HTTP_CALLS_RESERVE,
} from '../limits.js';
import type { Forwarding } from './leader-upstream.js';
import { keyOfCaller, type UpstreamCaller } from './upstream-caller.js';
import { type LeaderAwareReplica, UpstreamPool } from './upstream-pool.js';

interface Entry {
  readonly pool: UpstreamPool;
  tenant: string;
  usedAtMs: number;
}

/** A principal in no tenant is a tenant by itself. */
export function tenantKeyOf({ tenant, name }: Identity): string {
  return tenant === '' ? `principal:${name}` : `tenant:${tenant}`;
}

export class CallerPools {
  private readonly entries = new Map<string, Entry>();
  /** Unanswered requests: as last counted, plus those that were started since. */
  private readonly byTenant = new Map<string, number>();
  private total = 0;
  /** The latest caller's key in `byTenant`. A new string would have to be hashed again. */
  private last = { identity: OPEN, tenant: tenantKeyOf(OPEN) };
  private readonly sweeper = setInterval(
    () => this.closeIdle(HTTP_CALLER_IDLE_MS),
    HTTP_CALLER_IDLE_MS,
  ).unref();

  constructor(
    private readonly replica: LeaderAwareReplica,
    private readonly nodeId: number,
    private readonly forwarding: Forwarding,
  ) {}

  get unanswered(): number {
    this.recount();
    return this.total;
  }

  /** The pool for `count` more requests. Null if the gateway or the caller's share is full. */
  take(
    caller: UpstreamCaller,
    identity: Identity,
    hasReserve: boolean,
    count = 1,
  ): UpstreamPool | null {
    if (identity !== this.last.identity) this.last = { identity, tenant: tenantKeyOf(identity) };
    const { tenant } = this.last;
    const capacity = HTTP_CALLS_MAX + (hasReserve ? HTTP_CALLS_RESERVE : 0) - (count - 1);
    if (this.isFull(identity, tenant, capacity)) {
      this.recount();
      if (this.isFull(identity, tenant, capacity)) return null;
    }
    const entry = this.entryOf(caller, tenant, hasReserve);
    if (entry === null) return null;
    entry.tenant = tenant;
    entry.usedAtMs = performance.now();
    this.total += count;
    this.byTenant.set(tenant, (this.byTenant.get(tenant) ?? 0) + count);
    return entry.pool;
  }

  /** Answers pending requests with UNKNOWN_OUTCOME. */
  close(): void {
    clearInterval(this.sweeper);
    for (const { pool } of this.entries.values()) pool.close();
  }

  private isFull({ kind }: Identity, tenant: string, capacity: number): boolean {
    if (this.total >= capacity) return true;
    return kind !== 'open' && isBeyondShare(this.byTenant.get(tenant) ?? 0, this.total, capacity);
  }

  private recount(): void {
    this.total = 0;
    this.byTenant.clear();
    for (const { pool, tenant } of this.entries.values()) {
      this.total += pool.unanswered;
      this.byTenant.set(tenant, (this.byTenant.get(tenant) ?? 0) + pool.unanswered);
    }
  }

  private entryOf(caller: UpstreamCaller, tenant: string, hasReserve: boolean): Entry | null {
    const key = keyOfCaller(caller);
    const known = this.entries.get(key);
    if (known !== undefined && !known.pool.local.isClosed) return known;
    // The replica closed it when its credential was not valid.
    known?.pool.close();
    this.entries.delete(key);
    const capacity = HTTP_CALLERS_MAX + (hasReserve ? HTTP_CALLERS_RESERVE : 0);
    const forwards = this.forwarding.dials?.forwards;
    const isShortOfDials = forwards !== undefined && 2 * forwards.count >= forwards.max;
    if (isShortOfDials || !this.hasRoom(tenant, capacity)) this.closeIdle(0);
    if (!this.hasRoom(tenant, capacity)) return null;
    const pool = new UpstreamPool(this.replica, this.nodeId, caller, this.forwarding);
    const entry = { pool, tenant: '', usedAtMs: 0 };
    this.entries.set(key, entry);
    return entry;
  }

  /** A workload can obtain any number of tokens, so each tenant has a share of the pools. */
  private hasRoom(tenant: string, capacity: number): boolean {
    const { entries } = this;
    let own = 0;
    for (const entry of entries.values()) if (entry.tenant === tenant) own += 1;
    return entries.size < capacity && !isBeyondShare(own, entries.size, capacity);
  }

  private closeIdle(idleMs: number): void {
    const nowMs = performance.now();
    for (const [key, { pool, usedAtMs }] of this.entries) {
      if (key === '' || pool.unanswered > 0 || nowMs - usedAtMs < idleMs) continue;
      pool.close();
      this.entries.delete(key);
    }
  }
}
