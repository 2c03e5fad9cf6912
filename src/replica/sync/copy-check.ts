/**
 * Tells a shard that has moved from a clone of its machines, which has the same identity. Both find
 * new addresses for their members, and would announce them to the other shards.
 *
 * Invariant: a shard that has reached its original announces no addresses. For example:
 *   1. The three machines of s1 are cloned, and the clones elect their node 2.
 *   2. It finds that the stored addresses are not theirs, and asks at each of them.
 *   3. Another node 2 or another leader answers, so the clone keeps the stored addresses.
 * Otherwise the other shards would send clients to the clone, while the original still grants.
 */
import { otherShards, peerOf, syncOf } from '../../core/locks/sync/sync-state.js';
import { type ShardRecord, shardNumbered } from '../../schema/shards/layout.js';
import { reachableMembers } from '../base/context.js';
import type { ReadContext } from '../read/context.js';
import { ownAddress } from './sync-answers.js';
import { decodeAnswer, encodeMessage, requestToMember } from './sync-messages.js';

const REMEDY = 'if it has moved, stop the old nodes and run holdfast shard set';

/** Empty unless most addresses are gone. The peers decide about a copy of a single member. */
function mostlyGone(former: readonly string[], present: readonly string[]): string[] {
  const gone = former.filter((address) => !present.includes(address));
  return 2 * gone.length > former.length ? gone : [];
}

export class CopyCheck {
  /** The fault that this node has found, which may not be logged yet. */
  private found = '';
  private checked = '';
  /** The addresses that are being asked, and those of them that the exchange waits for. */
  private readonly asked = new Set<string>();
  private awaited = new Set<string>();

  constructor(private readonly state: ReadContext) {}

  /**
   * What a copy logs as the fault of its links. Later leaders read it there, so it holds during an
   * outage of the original too. `shard set` ends it, by giving the addresses a new version.
   * The text is stored, so it must not change.
   */
  get fault(): string {
    const { shards } = this.state.machine;
    const version = shardNumbered(shards, shards.self)?.version;
    return `this shard is a copy (address version ${version}); ${REMEDY}`;
  }

  get isCopy(): boolean {
    const { fault, found } = this;
    const { machine } = this.state;
    return (
      found === fault || otherShards(machine).some((each) => peerOf(machine, each)?.fault === fault)
    );
  }

  /** Begins a check for each term and version of the addresses. False until that has ended. */
  isDecided(): boolean {
    const occasion = `${this.state.raft.term} ${this.fault}`;
    if (this.checked !== occasion) {
      this.checked = occasion;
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
      this.found = this.fault;
      options.shardLinks?.warnOnce?.(
        `this node is a copy, and its original runs at ${address}, so it exchanges nothing with ` +
          `other shards; ${REMEDY}`,
      );
    });
  }
}
