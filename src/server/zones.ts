/**
 * Tracks the members' zones, and warns while one zone holds a majority of the voters. Zones are
 * only labels: they affect neither elections nor membership changes.
 */
import type { Logger } from '../observe/logger.js';
import { majoritySize } from '../views/tolerance.js';
import type { MemberRecord } from '../wire/disk/membership-record.js';

export type ZonedMember = Pick<MemberRecord, 'nodeId' | 'zone' | 'isLearner'>;

/** The zone with more than half of the voters, or null. Unlabelled voters form no zone. */
export function majorityZone(members: readonly ZonedMember[]): string | null {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const counts = new Map<string, number>();
  for (const { zone } of voters) {
    if (zone === null) continue;
    const count = (counts.get(zone) ?? 0) + 1;
    if (count >= majoritySize(voters.length)) return zone;
    counts.set(zone, count);
  }
  return null;
}

export class Zones {
  private zones: ReadonlyMap<number, string | null> = new Map();
  private held: string | null = null;

  constructor(private readonly logger: Logger) {}

  /** The zone that holds a majority, null when none does. */
  get majority(): string | null {
    return this.held;
  }

  /** Null for an unlabelled member or an unknown node. */
  zoneOf(nodeId: number): string | null {
    return this.zones.get(nodeId) ?? null;
  }

  onMembers(members: readonly ZonedMember[]): void {
    this.zones = new Map(members.map(({ nodeId, zone }) => [nodeId, zone]));
    const before = this.held;
    this.held = majorityZone(members);
    if (this.held === before) return;
    if (this.held === null) {
      this.logger.info({ majorityZone: before }, 'no zone holds a majority of the voters any more');
      return;
    }
    const inZone = members.filter(({ zone, isLearner }) => zone === this.held && !isLearner);
    const nodes = inZone.map(({ nodeId }) => nodeId).join(', ');
    const text = 'a zone holds a majority of the voters: the cluster is lost with it';
    this.logger.warn({ majorityZone: this.held, nodes }, text);
  }

  /** Warns if --zone differs from the zone in this node's membership record. */
  checkOwn(nodeId: number, wanted: string): void {
    const recorded = this.zoneOf(nodeId);
    if (wanted === '' || wanted === recorded) return;
    this.logger.warn(
      { wanted, recorded },
      'the zone of this node was fixed when it became a member; --zone does not change it, ' +
        'holdfast member replace does',
    );
  }
}
