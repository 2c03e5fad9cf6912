/** Writes one log line for each change of this node's role, leader, readiness and membership. */
import { whyNotReady } from '../gateway/http/routes/node-routes.js';
import type { Logger } from '../observe/logger.js';
import type { Health } from '../replica/read/health.js';
import { IMPAIRMENTS } from '../views/tolerance.js';
import type { MemberRecord } from '../wire/disk/membership-record.js';

/** The part of a replica that is watched. */
export interface Watched {
  readonly role: Health['role'];
  readonly term: number;
  readonly leaderId: number;
  readonly featureLevel: number;
  health(): Health;
}

function describeRole({ role, leaderId }: Watched, wasLeader: boolean): string {
  if (role === 'leader') return 'this node was elected leader';
  if (role === 'pre-candidate') return 'no leader is heard: asking the others for an election';
  if (role === 'candidate') return 'this node stands for election';
  const now = leaderId === 0 ? 'knows no leader' : `follows the leader, node ${leaderId}`;
  return `this node ${wasLeader ? 'stopped leading, and ' : ''}${now}`;
}

function describeMember(was: MemberRecord | undefined, now: MemberRecord | undefined): string {
  if (now === undefined) return 'was removed from the cluster';
  const role = now.isLearner ? 'learner' : 'voter';
  if (was === undefined) return `was added as a ${role}`;
  if (Buffer.compare(was.diskId, now.diskId) !== 0)
    return `was replaced by a ${role} with a new disk`;
  if (was.isLearner !== now.isLearner) return `became a ${role}`;
  return was.peer === now.peer && was.client === now.client ? '' : 'has a new address';
}

export class ChangeLog {
  private role: Health['role'] = 'follower';
  private leaderId = 0;
  /** A node starts unready, which needs no line. */
  isReady = false;
  wasReady = false;
  private hasLostEntries = false;
  private featureLevel = 0;

  constructor(
    private readonly logger: Logger,
    private members: readonly MemberRecord[],
  ) {}

  /** Call after every turn. It allocates nothing unless the role or the leader has changed. */
  onTurn(replica: Watched): void {
    const { role, leaderId } = replica;
    if (role === this.role && leaderId === this.leaderId) return;
    const fields = { role, term: replica.term, leader: leaderId };
    this.logger.info(fields, describeRole(replica, this.role === 'leader'));
    this.role = role;
    this.leaderId = leaderId;
  }

  /** Readiness also changes as time passes. */
  onTick(replica: Watched): void {
    const health = replica.health();
    if (health.hasLostEntries && !this.hasLostEntries) {
      this.logger.error({}, `this node ${IMPAIRMENTS.lost_entries}`);
    }
    this.hasLostEntries = health.hasLostEntries === true;
    const reason = whyNotReady(health);
    if (this.isReady !== (reason === '')) {
      this.isReady = reason === '';
      this.wasReady ||= this.isReady;
      if (this.isReady) this.logger.info({ ready: true }, 'this node is ready');
      else {
        const level = health.isShuttingDown ? 'info' : 'warn';
        this.logger[level]({ ready: false, reason }, `this node is not ready: ${reason}`);
      }
    }
    if (this.isReady && replica.featureLevel > this.featureLevel) {
      this.featureLevel = replica.featureLevel;
      const fields = { feature_level: this.featureLevel };
      this.logger.info(fields, `the cluster is at feature level ${this.featureLevel}`);
    }
  }

  /** `members` are the committed ones. */
  onMembers(members: readonly MemberRecord[]): void {
    const ids = new Set([...this.members, ...members].map(({ nodeId }) => nodeId));
    const voters = members.filter(({ isLearner }) => !isLearner).map(({ nodeId }) => nodeId);
    for (const member of ids) {
      const [was, now] = [this.members, members].map((all) =>
        all.find(({ nodeId }) => nodeId === member),
      );
      const change = describeMember(was, now);
      const fields = { member, peer: (now ?? was)?.peer, voters };
      if (change !== '') this.logger.info(fields, `node ${member} ${change}`);
    }
    this.members = members;
  }
}
