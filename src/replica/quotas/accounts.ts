/**
 * Tracks what each principal, tenant and source address uses of this node, and its quota.
 * Without authentication and without quotas there are no accounts.
 */

import { assert } from '../../collections/assert.js';
import { byteText } from '../../collections/byte-text.js';
import type { AccessTable } from '../../core/locks/access/access-table.js';
import type { QuotaRecord, QuotaScope } from '../../core/locks/access/records.js';
import { PRINCIPAL_BUILT_IN } from '../../core/locks/command.js';
import { ANONYMOUS } from '../../schema/verbs.js';
import { Account, NO_QUOTA } from '../connections/account.js';
import type { Connection } from '../connections/connection.js';
import { InFlight } from '../connections/in-flight.js';
import type { NamedAcquires } from './named-acquires.js';
import { ConnectionReserve } from './operator-reserve.js';
import { RateBuckets } from './rate-buckets.js';
import { ResultPace } from './result-pace.js';

/** A principal or tenant that has a `rate`. */
export interface Payer {
  readonly key: string;
  readonly rate: number;
}

const NO_PAYERS: readonly Payer[] = [];

function isSameList(left: readonly unknown[], right: readonly unknown[]): boolean {
  return left.length === right.length && left.every((item, at) => item === right[at]);
}

export class Accounts {
  /** The operations in flight of all callers together. */
  readonly inFlight = new InFlight();
  /** Acquires in flight are counted by lock name, but only where a quota bounds waits. */
  readonly acquires = new Map<string, NamedAcquires>();
  /** Maps a session's slot to the log index of a request that was admitted to free a result. */
  readonly freeing = new Map<number, number>();
  /** Maps a lease or session to the log index of a request that was admitted to end it. */
  readonly ending = new Map<string, number>();
  /** Maps a principal and an owner to the log index of their newest acquire in flight. */
  readonly owners = new Map<string, number>();
  /** Maps a principal to the number of records that its latest deadlock search visited. */
  readonly searchVisits = new Map<number, number>();
  /** True if any quota has a rate. */
  hasRates = false;
  private table: AccessTable | null = null;
  private readonly payers = new Map<number, readonly Payer[]>();
  readonly buckets = new RateBuckets();
  readonly reserve = new ConnectionReserve();
  readonly pace = new ResultPace();
  readonly tenantPaces = new WeakMap<Account, ResultPace>();
  /** One retention after any of those has last refused a caller, in ClockPort µs. */
  pacedUntilUs = 0;
  /** The commands in flight that add a bearer token. */
  readonly newTokens = new InFlight();
  /** The number of sockets with an account. The gateway's in-process connections do not count. */
  sockets = 0;
  private readonly byKey = new Map<string, Account>();
  private quotas: ReadonlyMap<string, QuotaRecord> = new Map();
  private isAuthEnabled = false;
  private tenants = new Map<string, number[]>();
  /** The accounts were configured from these values. A quota that changes is a new object. */
  private inputs: readonly unknown[] = [];
  /** The lengths of the prefixes that have a quota, the longest first. */
  private lockLengths: readonly number[] = [];

  get hasLockQuotas(): boolean {
    return this.lockLengths.length > 0;
  }

  /** Takes a new access state. Returns true if each connection must be assigned again. */
  configure(table: AccessTable): boolean {
    this.quotas = table.all('quota');
    this.table = table;
    this.hasRates = [...this.quotas.values()].some(({ rate }) => rate !== undefined);
    this.payers.clear();
    this.searchVisits.clear();
    this.isAuthEnabled = table.cluster.isAuthEnabled;
    this.tenants = new Map();
    const inputs: unknown[] = [this.isAuthEnabled, ...this.quotas.values()];
    for (const { tenant, number } of table.all('principal').values()) {
      if (tenant === '') continue;
      inputs.push(tenant, number);
      const members = this.tenants.get(tenant) ?? [];
      this.tenants.set(tenant, members);
      members.push(number);
    }
    const locks = [...this.quotas.keys()].filter((key) => key.startsWith('lock:'));
    const lengths = new Set(locks.map((key) => key.length - 'lock:'.length));
    this.lockLengths = [...lengths].sort((left, right) => right - left);
    const before = this.inputs;
    this.inputs = inputs;
    return !isSameList(inputs, before);
  }

  /** Returns the subject's own quota, or else the quota of `*`. */
  quotaOf(scope: QuotaScope, subject: string): QuotaRecord {
    if (this.quotas.size === 0) return NO_QUOTA;
    return this.quotaAt(scope, `${scope}:${subject}`);
  }

  /** Returns the principal and the tenant whose rates are charged for this principal's work. */
  payersOf(principal: number): readonly Payer[] {
    if (!this.hasRates) return NO_PAYERS;
    return this.payers.get(principal) ?? this.findPayers(principal);
  }

  private findPayers(principal: number): readonly Payer[] {
    const name =
      principal === PRINCIPAL_BUILT_IN ? ANONYMOUS : (this.table?.nameOf(principal) ?? '');
    const subjects = { principal: name, tenant: this.table?.all('principal').get(name)?.tenant };
    const payers = (['principal', 'tenant'] as const).flatMap((scope) => {
      const subject = subjects[scope];
      const rate = subject ? this.quotaOf(scope, subject).rate : undefined;
      return rate === undefined ? [] : [{ key: `${scope}:${subject}`, rate }];
    });
    this.payers.set(principal, payers);
    return payers;
  }

  private quotaAt(scope: QuotaScope, key: string): QuotaRecord {
    return this.quotas.get(key) ?? this.quotas.get(`${scope}:*`) ?? NO_QUOTA;
  }

  /** Returns the quota of the longest prefix of this name. */
  lockQuotaOf(bytes: Uint8Array, offset: number, length: number): QuotaRecord {
    for (const prefixBytes of this.lockLengths) {
      if (prefixBytes > length) continue;
      const quota = this.quotas.get(`lock:${byteText(bytes, offset, prefixBytes)}`);
      if (quota !== undefined) return quota;
    }
    return NO_QUOTA;
  }

  /** Moves a connection and its watches to the accounts of its present identity. */
  assign(connection: Connection, watches: number): void {
    const before = connection.accounts;
    const accounts = connection.closed ? [] : this.accountsOf(connection);
    if (isSameList(accounts, before)) return;
    this.count(connection, -1, watches);
    connection.accounts = accounts;
    this.count(connection, 1, watches);
  }

  /** @param index the index up to which no operation is in flight */
  onTick(index: number, nowUs: number): void {
    this.buckets.onTick(nowUs);
    this.inFlight.settle(index);
    this.newTokens.settle(index);
    for (const [name, inFlight] of this.acquires) {
      inFlight.settle(index);
      if (inFlight.isEmpty) this.acquires.delete(name);
    }
    for (const [slot, at] of this.freeing) if (at <= index) this.freeing.delete(slot);
    for (const [id, at] of this.ending) if (at <= index) this.ending.delete(id);
    for (const [owner, at] of this.owners) if (at <= index) this.owners.delete(owner);
    for (const account of this.unused) {
      account.inFlight.settle(index);
      if (account.users === 0 && !account.inFlight.isEmpty) continue;
      assert(this.byKey.get(account.key) === account, 'a key has only one account');
      this.unused.delete(account);
      if (account.users === 0) this.byKey.delete(account.key);
    }
  }

  /** Accounts that lost their last connection. They are dropped once nothing is in flight. */
  private readonly unused = new Set<Account>();

  private count(connection: Connection, sign: 1 | -1, watches: number): void {
    const isSocket = connection.id !== 0 && !connection.origin.isMember;
    if (isSocket && connection.accounts.length > 0) this.sockets += sign;
    assert(this.sockets >= 0, 'the number of sockets with an account is not negative');
    for (const account of connection.accounts) {
      account.users += sign;
      account.watches += sign * watches;
      if (isSocket) account.sockets += sign;
      assert(
        account.sockets >= 0 && account.users >= account.sockets,
        'an account counts each connection once',
      );
      assert(account.watches >= 0, 'an account counts each watch once');
      if (account.users === 0) this.unused.add(account);
    }
  }

  private accountsOf({ identity, origin, principal }: Connection): Account[] {
    const { kind, name, tenant } = identity;
    if (kind === 'node' || kind === 'nobody') return [];
    const own = this.open('principal', name, [principal], tenant === '');
    const accounts = own === null ? [] : [own];
    const shared =
      tenant === '' ? null : this.open('tenant', tenant, this.tenants.get(tenant) ?? [], true);
    if (shared !== null) accounts.push(shared);
    const hasAddress = origin.address !== '' && !origin.isMember;
    const source = hasAddress ? this.open('address', origin.address, [], false) : null;
    if (source !== null) accounts.push(source);
    return accounts;
  }

  /** `isTenant`: the account stands for a whole tenant, or for a principal that is in none. */
  private open(
    scope: QuotaScope,
    subject: string,
    principals: readonly number[],
    isTenant: boolean,
  ): Account | null {
    const key = `${scope}:${subject}`;
    const quota = this.quotas.size === 0 ? NO_QUOTA : this.quotaAt(scope, key);
    const hasShare = isTenant && this.isAuthEnabled;
    if (quota === NO_QUOTA && !hasShare) return null;
    let account = this.byKey.get(key);
    if (account === undefined) {
      account = new Account(key);
      this.byKey.set(key, account);
    }
    account.configure(quota, principals, hasShare);
    return account;
  }
}
