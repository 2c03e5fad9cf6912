/**
 * Warns of a lease that the program has dropped, such as that of an acquire that lost a
 * `Promise.race`. It stays held, because work may rely on a lock without a reference to its lease.
 */
import { printableJson } from '../../views/shell-quote.js';
import type { ClientContext } from '../context.js';
import type { Hold } from './hold.js';

/** The program's share of a lease. It has no reference to the program's object. */
interface Handle {
  readonly isReleased: boolean;
  readonly ownedLease: {
    readonly name: string;
    readonly hold: Hold;
    readonly shard: { readonly context: ClientContext };
  };
}

const registry = new FinalizationRegistry<Handle>(({ isReleased, ownedLease }) => {
  if (isReleased || ownedLease.hold.hasEnded) return;
  const what = `the program has dropped its lease of ${printableJson(ownedLease.name)}`;
  const advice = 'to give up an acquire, use waitMs or signal';
  const message = `${what}, which stays held while the client is open; ${advice}`;
  ownedLease.shard.context.warn?.(message, 'HOLDFAST_KEPT_LOCK');
});

/** A lease that the program has got. Registering is slow, so it waits for the first renewal. */
export class HandedOut {
  constructor(
    private readonly lease: object,
    private readonly handle: Handle,
  ) {}

  watch(): void {
    registry.register(this.lease, this.handle);
  }
}
