/**
 * Gives each tenant a share of the HTTP port's connections. One beyond the share is served, but it
 * stays unproven, so the acceptor closes it when the port is full and another caller arrives.
 */
import type { Acceptor } from '../../../net/acceptor.js';
import type { ByteSocket } from '../../../net/byte-socket.js';
import type { Identity } from '../../../replica/connections/identity.js';
import { isBeyondShare } from '../../../replica/quotas/share.js';
import { tenantKeyOf } from '../../upstream/caller-pools.js';

export class ConnectionShares {
  private readonly counted = new Set<ByteSocket>();
  private readonly byTenant = new Map<string, number>();

  constructor(private readonly acceptor: Pick<Acceptor, 'prove' | 'hasPlaceFor' | 'provenMax'>) {}

  /** True if the connection keeps its place. It counts for the first tenant that proves it. */
  prove(socket: ByteSocket, identity: Identity | null): boolean {
    if (!this.acceptor.hasPlaceFor(socket)) return false;
    if (identity !== null && identity.kind !== 'open' && !this.counted.has(socket)) {
      const tenant = tenantKeyOf(identity);
      const own = this.byTenant.get(tenant) ?? 0;
      if (socket.destroyed || isBeyondShare(own, this.counted.size, this.acceptor.provenMax))
        return false;
      this.byTenant.set(tenant, own + 1);
      this.counted.add(socket);
      socket.once('close', () => this.release(socket, tenant));
    }
    this.acceptor.prove(socket);
    return true;
  }

  private release(socket: ByteSocket, tenant: string): void {
    const left = (this.byTenant.get(tenant) ?? 0) - 1;
    this.counted.delete(socket);
    if (left === 0) this.byTenant.delete(tenant);
    else this.byTenant.set(tenant, left);
  }
}
