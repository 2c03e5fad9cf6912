/**
 * Tells a shard that has moved from a clone of its machines, which has the same identity. Both find
 * new addresses for their members, and would announce them to the other shards.
 *
 * Invariant: a node that has reached its original never announces addresses. For example:
 *   1. The three machines of s1 are cloned, and the clones elect their node 2.
 *   2. It finds that the stored addresses are not theirs, and asks at each for another node 2.
 *   3. The original answers, so the clone stores nothing, and its successor will ask again.
 * Otherwise the other shards would send clients to the clone, while the original still grants.
 */
import { syncOf } from '../../core/locks/sync/sync-state.js';
import { reachableMembers } from '../base/context.js';
import type { ReadContext } from '../read/context.js';
import { ownAddress } from '../read/sync-answers.js';
import { decodeAnswer, encodeMessage, requestToMember } from '../read/sync-messages.js';

export class CopyCheck {
  private term = -1;
  private unanswered = 0;
  private isCopy = false;

  constructor(private readonly state: ReadContext) {}

  /** The leader's first call in a term begins the check. It is false until that has ended. */
  mayExchange(): boolean {
    if (!this.isCopy && this.term !== this.state.raft.term) {
      this.term = this.state.raft.term;
      for (const address of this.formerAddresses()) this.ask(address);
    }
    return !this.isCopy && this.unanswered === 0;
  }

  /** None unless most members have new ones. The peers decide about a copy of a single member. */
  private formerAddresses(): string[] {
    const stored = syncOf(this.state.machine.access).members.map(([client]) => client);
    const present = reachableMembers(this.state).map(({ client }) => client);
    const former = stored.filter((address) => !present.includes(address));
    return 2 * former.length > stored.length ? former : [];
  }

  private ask(address: string): void {
    const { machine, options } = this.state;
    const asker = { nodeId: options.nodeId, address: ownAddress(this.state) };
    const request = encodeMessage({ ...requestToMember(machine.clusterId), asker });
    this.unanswered += 1;
    options.shardLinks?.ask(address, request, (reply) => {
      this.unanswered -= 1;
      if (!(reply instanceof Uint8Array) || decodeAnswer(reply)?.isOriginal !== true) return;
      this.isCopy = true;
      options.shardLinks?.warnOnce?.(
        `this node is a copy, and its original runs at ${address}, so it exchanges nothing with ` +
          'other shards; if the shard has moved, stop the old nodes and restart this one',
      );
    });
  }
}
