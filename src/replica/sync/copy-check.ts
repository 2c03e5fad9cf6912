/**
 * Tells a shard that has moved from a clone of its machines, which has the same identity. Both find
 * new addresses for their members, and would announce them to the other shards.
 *
 * Invariant: a node that has reached its original never announces addresses. For example:
 *   1. The three machines of s1 are cloned, and the clones elect their node 2.
 *   2. It finds that the stored addresses are not theirs, and asks at each of them.
 *   3. Another node 2 or another leader answers, so the clone keeps the stored addresses.
 * Otherwise the other shards would send clients to the clone, while the original still grants.
 */
import { syncOf } from '../../core/locks/sync/sync-state.js';
import type { ShardRecord } from '../../schema/shards/layout.js';
import { reachableMembers } from '../base/context.js';
import type { ReadContext } from '../read/context.js';
import { ownAddress } from '../read/sync-answers.js';
import { decodeAnswer, encodeMessage, requestToMember } from '../read/sync-messages.js';

/** Empty unless most addresses are gone. The peers decide about a copy of a single member. */
function mostlyGone(former: readonly string[], present: readonly string[]): string[] {
  const gone = former.filter((address) => !present.includes(address));
  return 2 * gone.length > former.length ? gone : [];
}

export class CopyCheck {
  /** It stays true, so that the copy also stays out during an outage of its original. */
  isCopy = false;
  private term = -1;
  /** The addresses that are being asked, and those of them that the exchange waits for. */
  private readonly asked = new Set<string>();
  private awaited = new Set<string>();

  constructor(private readonly state: ReadContext) {}

  /** The leader's first call in a term begins the check. It is false until that has ended. */
  isDecided(): boolean {
    if (!this.isCopy && this.term !== this.state.raft.term) {
      this.term = this.state.raft.term;
      this.awaited = new Set(this.formerAddresses());
      for (const address of this.awaited) this.ask(address);
    }
    return this.awaited.size === 0;
  }

  /** Looks again where another shard believes this one to be, in case there was no route before. */
  onLayout(shards: readonly ShardRecord[]): void {
    const { clusterId, shards: own } = this.state.machine;
    const [known, present] = [shards, own.shards].map(
      (all) => all.find(({ cluster_id }) => cluster_id === clusterId)?.addresses ?? [],
    );
    for (const address of mostlyGone(known ?? [], present ?? [])) this.ask(address);
  }

  private get members(): string[] {
    return reachableMembers(this.state).map(({ client }) => client);
  }

  private formerAddresses(): string[] {
    const stored = syncOf(this.state.machine.access).members.map(([client]) => client);
    return mostlyGone(stored, this.members);
  }

  private ask(address: string): void {
    if (this.asked.has(address)) return;
    const { state, members } = this;
    const { machine, options } = state;
    const asker = { nodeId: options.nodeId, address: ownAddress(state), members };
    const request = encodeMessage({ ...requestToMember(machine.clusterId), asker });
    this.asked.add(address);
    options.shardLinks?.ask(address, request, (reply) => {
      this.asked.delete(address);
      this.awaited.delete(address);
      if (!(reply instanceof Uint8Array) || decodeAnswer(reply)?.isOriginal !== true) return;
      this.isCopy = true;
      options.shardLinks?.warnOnce?.(
        `this node is a copy, and its original runs at ${address}, so it exchanges nothing with ` +
          'other shards; if the shard has moved, stop the old nodes and restart this one',
      );
    });
  }
}
