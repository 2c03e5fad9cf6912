/**
 * Checks in rotation that a session's leases still exist, because a session renewal does not report
 * a forced release. A lease that a read does not find is renewed individually, and that reply
 * decides.
 */

import { REQUEST_DEADLINE_DEFAULT_MS } from '../../limits.js';
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import { LEASES_CHECKED_MAX } from '../bounds.js';
import { ignore } from '../mark-handled.js';
import type { ShardServices } from '../shard-services.js';
import type { OwnedLease } from './owned-lease.js';
import type { SessionLeases } from './session-leases.js';

export class LeaseChecks {
  readonly #shard: ShardServices;
  readonly #leases: SessionLeases;

  constructor(shard: ShardServices, leases: SessionLeases) {
    this.#shard = shard;
    this.#leases = leases;
  }

  /** Checks the next few leases. An unanswered check is repeated in a later round. */
  look(): void {
    const count = Math.min(this.#leases.size, LEASES_CHECKED_MAX);
    for (let looked = 0; looked < count; looked += 1) {
      const ownedLease = this.#leases.rotate();
      if (ownedLease !== undefined) this.#check(ownedLease);
    }
  }

  #check(ownedLease: OwnedLease): void {
    const { name, token, hold } = ownedLease;
    const call = this.#shard.leader.call({
      operation: operationOf(Commands.Check, { name, token }),
      deadlineMs: Math.min(ownedLease.ttlMs, REQUEST_DEADLINE_DEFAULT_MS),
      isLogged: false,
      isRead: true,
      isOwnWork: true,
    });
    const onReply = ({ fields }: Reply): void => {
      if (fields[0] === 'current' || !hold.isLive) return;
      ownedLease.renewInBackground().catch(() => hold.jeopardize());
    };
    call.result.then(onReply, ignore);
  }
}
