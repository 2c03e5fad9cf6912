/**
 * Obtains a node's bootstrap record: the cluster id, the members with their disk ids, and the
 * settings at log index 0.
 *
 * The --bootstrap node creates a record only after every member has answered that it has none. It
 * stores the record on all others first and on itself last, so a crash leaves a record that any
 * member can adopt, and never a second one. `holdfast init` may run on several nodes at once, so
 * its record goes first to the member with the lowest id, which keeps only one.
 */

import { assert } from '../../collections/assert.js';
import { hexOf } from '../../collections/bytes.js';
import type { Logger } from '../../observe/logger.js';
import { FEATURE_LEVEL_FIRST } from '../../schema/define.js';
import { defaultSettings, type SettingName, type Settings } from '../../schema/settings.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import type { BootstrapMember, BootstrapRecord } from '../../wire/disk/bootstrap-record.js';
import { isSameBytes } from '../../wire/disk/membership-record.js';
import type { MemberAddress } from '../serve-options.js';
import { joinRequest, WAITING_FOR_BOOTSTRAP } from './waiting.js';

export interface InitialMember {
  readonly nodeId: number;
  /** 16 random bytes, drawn when the data directory was created. */
  readonly diskId: Uint8Array;
}

/** A member's reply to an identity request. */
export interface PeerIdentity extends InitialMember {
  readonly record: BootstrapRecord | null;
  /** Its failure domain, null if it reports none. */
  readonly zone: string | null;
}

export interface BootstrapPeers {
  /** Rejects when the member cannot be reached in time. */
  ask(member: MemberAddress): Promise<PeerIdentity>;
  /** Resolves when the member has the record on disk; rejects when it is not reached or refuses. */
  offer(member: MemberAddress, record: BootstrapRecord): Promise<void>;
}

/** This node's data directory. */
export interface BootstrapStore {
  readonly nodeId: number;
  readonly diskId: Uint8Array;
  /** The stored record, null before bootstrap. */
  readonly record: BootstrapRecord | null;
  /** Resolves when the record is durable. */
  store(record: BootstrapRecord): Promise<void>;
}

export interface BootstrapPlan {
  readonly members: readonly MemberAddress[];
  readonly bootstrap: boolean;
  /** True while `holdfast init` asks this node to create the cluster. */
  readonly isRequested?: () => boolean;
  /** True if the request came from `init --auth`. */
  readonly startsClosed?: () => boolean;
  /** Called in every round with what the node waits for. */
  readonly onWaiting?: (text: string) => void;
  /** Wait until a running cluster has added this node. */
  readonly joins: boolean;
  /** Failure domain of this node, null when not labelled. */
  readonly zone: string | null;
  readonly settings: Partial<Settings>;
  /** Draws the cluster id: 16 random bytes. */
  readonly drawClusterId: () => Uint8Array;
  /** Resolves after about `ms`; rejects when the node is stopped. */
  readonly pause: (ms: number) => Promise<void>;
  readonly logger: Logger;
}

/** A refusal that needs an operator's action, which the message names. */
export class BootstrapRefused extends Error {
  override readonly name = 'BootstrapRefused';
}

/** Pause between rounds of identity requests. */
export const BOOTSTRAP_ROUND_MS = 250;

function isMember(record: BootstrapRecord, candidate: InitialMember): boolean {
  return record.members.some(
    ({ nodeId, diskId }) => nodeId === candidate.nodeId && isSameBytes(diskId, candidate.diskId),
  );
}

/** Throws BootstrapRefused unless `record` names this node with this disk. */
export function checkMembership(record: BootstrapRecord, nodeId: number, diskId: Uint8Array): void {
  const cluster = hexOf(record.clusterId);
  const member = record.members.find((candidate) => candidate.nodeId === nodeId);
  if (member === undefined) {
    const named = record.members.map((candidate) => candidate.nodeId).join(', ');
    throw new BootstrapRefused(
      `Node ${nodeId} is not a member of cluster ${cluster} (members: ${named}). ` +
        'Check --node-id and --peers; a new member is started with --join.',
    );
  }
  if (isSameBytes(member.diskId, diskId)) return;
  throw new BootstrapRefused(
    `Refusing to join cluster ${cluster} as node ${nodeId}: this data folder has disk id ` +
      `${hexOf(diskId)}, the cluster knows node ${nodeId} by disk id ${hexOf(member.diskId)}. ` +
      'The folder was wiped, swapped or belongs to another node, and its votes would not be ' +
      'remembered. Point --data at the original folder. If that is lost, start the node with ' +
      '--join and an empty folder, and replace it: holdfast member replace.',
  );
}

/** Warns of requested settings that differ from the bootstrap record's and so have no effect. */
export function warnOfSettings(
  asked: Partial<Settings>,
  record: BootstrapRecord,
  logger: Logger,
): void {
  for (const [name, wanted] of Object.entries(asked)) {
    const bootstrapped = record.settings[name as SettingName];
    if (bootstrapped === wanted) continue;
    logger.warn(
      { name, wanted, founded: bootstrapped },
      '--setting is ignored: the setting was fixed at bootstrap',
    );
  }
}

export class Bootstrap {
  private adopted: BootstrapRecord | null;
  private storing: Promise<void> | null = null;
  private lastLogged = '';

  constructor(
    private readonly store: BootstrapStore,
    private readonly peers: BootstrapPeers,
    private readonly plan: BootstrapPlan,
  ) {
    this.adopted = store.record;
  }

  /** The record this node has on disk, null while it has none. */
  get record(): BootstrapRecord | null {
    return this.adopted;
  }

  /**
   * Resolves with the record once it is durable on this node. Rejects with BootstrapRefused if an
   * operator has to act, or with the reason of `pause` if the node is stopped.
   */
  async run(): Promise<BootstrapRecord> {
    while (this.adopted === null) {
      await this.round();
      if (this.adopted === null) await this.plan.pause(BOOTSTRAP_ROUND_MS);
    }
    checkMembership(this.adopted, this.store.nodeId, this.store.diskId);
    return this.adopted;
  }

  /**
   * Stores an offered record. Rejects with BootstrapRefused if it does not name this node and disk,
   * or if the node already belongs to another cluster.
   */
  async accept(record: BootstrapRecord): Promise<void> {
    checkMembership(record, this.store.nodeId, this.store.diskId);
    if (this.adopted === null) this.storing ??= this.keep(record);
    await this.storing;
    const kept = this.adopted;
    assert(kept !== null, 'bootstrap: the stored record is adopted');
    if (isSameBytes(kept.clusterId, record.clusterId)) return;
    throw new BootstrapRefused(
      `Node ${this.store.nodeId} belongs to cluster ${hexOf(kept.clusterId)} and was offered ` +
        `cluster ${hexOf(record.clusterId)}: only one node may bootstrap.`,
    );
  }

  private async keep(record: BootstrapRecord): Promise<void> {
    await this.store.store(record);
    this.adopted = record;
  }

  private get others(): MemberAddress[] {
    return this.plan.members.filter((member) => member.nodeId !== this.store.nodeId);
  }

  /** Asks all other members for their identity, and acts on the replies. */
  private async round(): Promise<void> {
    const answers = new Map<number, PeerIdentity>();
    const asked = this.others.map(async (member) => {
      const answer = await this.ask(member);
      if (answer !== null) answers.set(member.nodeId, answer);
    });
    await Promise.all(asked);
    if (this.storing !== null) return this.storing;
    for (const member of this.others) this.checkAnswer(member, answers.get(member.nodeId));
    const existing = this.currentRecord(answers);
    if (this.plan.joins) return this.join(existing);
    if (existing !== null) return this.adopt(existing, answers);
    if (!this.plan.bootstrap && this.plan.isRequested?.() !== true) {
      return this.logOnce(WAITING_FOR_BOOTSTRAP);
    }
    const missing = this.others.filter((member) => !answers.has(member.nodeId));
    if (missing.length > 0) {
      const names = missing.map((member) => member.nodeId).join(', ');
      return this.logOnce(`bootstrap waits for every member; not reached yet: ${names}`);
    }
    const record = this.draw(answers);
    const lowest = this.others.find(({ nodeId }) => nodeId === record.members[0]?.nodeId);
    if (this.plan.bootstrap || lowest === undefined || (await this.offer(lowest, record))) {
      await this.adopt(record, answers);
    }
  }

  /** Null if the member is unreachable, which is normal while nodes start. */
  private async ask(member: MemberAddress): Promise<PeerIdentity | null> {
    try {
      return await this.peers.ask(member);
    } catch (error) {
      if (error instanceof BootstrapRefused) throw error;
      this.plan.logger.debug({ peer: member.nodeId, reason: String(error) }, 'member not reached');
      return null;
    }
  }

  private checkAnswer(member: MemberAddress, answer: PeerIdentity | undefined): void {
    if (answer === undefined) return;
    const address = formatEndpoint(member.peer);
    if (answer.nodeId !== member.nodeId) {
      throw new BootstrapRefused(
        `The node at ${address} says it is node ${answer.nodeId}, --peers says ${member.nodeId}.`,
      );
    }
    if (isSameBytes(answer.diskId, this.store.diskId)) {
      throw new BootstrapRefused(
        `Node ${answer.nodeId} at ${address} has the disk id of this node: the data folder was ` +
          'copied. Every node needs a folder of its own.',
      );
    }
  }

  /** Adopts the running cluster's record once it includes this node. */
  private async join(existing: BootstrapRecord | null): Promise<void> {
    const { nodeId, diskId } = this.store;
    if (existing === null) return this.logOnce('waiting for a member of the cluster to join');
    if (isMember(existing, { nodeId, diskId })) {
      await this.accept(existing);
      return this.logOnce(`this node has joined cluster ${hexOf(existing.clusterId)}`);
    }
    const self = this.plan.members.find((member) => member.nodeId === nodeId);
    assert(self !== undefined, 'bootstrap: --peers includes this node');
    const isTaken = existing.members.some((member) => member.nodeId === nodeId);
    const words = [isTaken ? 'replace' : 'add', String(nodeId), '--disk', hexOf(diskId)];
    words.push('--peer', formatEndpoint(self.peer), '--client', formatEndpoint(self.client));
    if (this.plan.zone !== null) words.push('--zone', this.plan.zone);
    this.logOnce(joinRequest(words));
  }

  /** The newest record that any member has; null if none has one. */
  private currentRecord(answers: ReadonlyMap<number, PeerIdentity>): BootstrapRecord | null {
    let existing: BootstrapRecord | null = null;
    for (const { record, nodeId } of answers.values()) {
      if (record === null) continue;
      if (existing !== null && !isSameBytes(existing.clusterId, record.clusterId)) {
        throw new BootstrapRefused(
          `Node ${nodeId} belongs to cluster ${hexOf(record.clusterId)}, another member to ` +
            `${hexOf(existing.clusterId)}. Check --peers; ` +
            'wipe the nodes that were bootstrapped twice.',
        );
      }
      if (existing === null || record.membersIndex > existing.membersIndex) existing = record;
    }
    return existing;
  }

  private draw(answers: ReadonlyMap<number, PeerIdentity>): BootstrapRecord {
    const members = this.plan.members.map((member): BootstrapMember => {
      const isSelf = member.nodeId === this.store.nodeId;
      const own = { diskId: this.store.diskId, zone: this.plan.zone };
      const identity = isSelf ? own : answers.get(member.nodeId);
      assert(identity !== undefined, 'bootstrap: every member has answered');
      const { diskId, zone } = identity;
      const peer = formatEndpoint(member.peer);
      const client = formatEndpoint(member.client);
      return { nodeId: member.nodeId, diskId, peer, client, zone, isLearner: false };
    });
    members.sort((left, right) => left.nodeId - right.nodeId);
    return {
      clusterId: this.plan.drawClusterId(),
      members,
      membersIndex: 0,
      settings: { ...defaultSettings(), ...this.plan.settings },
      featureLevel: FEATURE_LEVEL_FIRST,
      ...(this.plan.startsClosed?.() && { startsClosed: true }),
    };
  }

  /**
   * Stores the record. The --bootstrap node first offers it to every member without one. A failed
   * offer ends the round, and the next round continues with the same record.
   */
  private async adopt(
    record: BootstrapRecord,
    answers: ReadonlyMap<number, PeerIdentity>,
  ): Promise<void> {
    checkMembership(record, this.store.nodeId, this.store.diskId);
    if (this.plan.bootstrap) {
      for (const member of this.others) {
        const answer = answers.get(member.nodeId);
        if (answer === undefined || answer.record !== null) continue;
        // A member with another disk id reports the mismatch itself.
        if (!isMember(record, answer)) continue;
        if (!(await this.offer(member, record))) return;
      }
    }
    await this.accept(record);
    this.plan.logger.info({ cluster: hexOf(record.clusterId) }, 'bootstrap record stored');
  }

  /** Resolves with true if the member has stored the record. */
  private async offer(member: MemberAddress, record: BootstrapRecord): Promise<boolean> {
    const failure = await this.peers.offer(member, record).catch((error: unknown) => error);
    if (failure === undefined) return true;
    this.logOnce(`node ${member.nodeId} has not stored the bootstrap record: ${failure}`);
    return false;
  }

  /** Logs a message unless it repeats the previous one. */
  private logOnce(text: string): void {
    this.plan.onWaiting?.(text);
    if (text === this.lastLogged) return;
    this.lastLogged = text;
    this.plan.logger.info({}, text);
  }
}
