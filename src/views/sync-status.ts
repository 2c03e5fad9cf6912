/** The answer of `shard_sync_status`, and the sentences in which operators read it. */

/** A difference that lasts this long makes a deployment unhealthy. */
export const DIFFERENCE_LASTS_MS = 10_000;
const CONFLICT_SHOWN_MS = 86_400_000;

export type PeerSync = {
  readonly shard: string;
  /** False if none of its nodes answers this shard's leader. */
  readonly answers: boolean;
  /** True once it passes its changes on and takes those of the others. */
  readonly syncing: boolean;
  /** It has this shard's changes up to this position. */
  readonly has_position: number;
  readonly fault: string | null;
  /** For how long it has lacked a change or had other records; 0 if the two agree. */
  readonly differs_ms: number;
  /** How many records differ, and the first of them. */
  readonly differing: number;
  readonly records: readonly string[];
  /** True if no change on its way explains the difference, so that the operator must choose. */
  readonly needs_choice: boolean;
};

export type SyncConflict = {
  /** `discarded`: what authorised it was revoked. `overridden`: a concurrent change has won. */
  readonly cause: 'discarded' | 'overridden';
  readonly made_in: string;
  readonly made_by: string | null;
  readonly records: readonly string[];
  readonly age_ms: number;
};

export type SyncStatus = {
  readonly shard: string;
  readonly syncing: boolean;
  /** The position of this shard's newest change. */
  readonly position: number;
  readonly peers: readonly PeerSync[];
  readonly conflicts: readonly SyncConflict[];
};

/** The shards that lack a change up to `position`. */
export function peersBefore({ peers }: SyncStatus, position: number): PeerSync[] {
  return peers.filter((peer) => peer.has_position < position);
}

/** If a narrowing changed nothing here, these shards may still allow what it would take away. */
export function peersInDoubt({ peers }: SyncStatus): string[] {
  return peers.filter((peer) => !peer.answers || peer.needs_choice).map(({ shard }) => shard);
}

export function unconfirmedText(names: readonly string[]): string {
  return `${shardList(names)} did not confirm the change, so repeat it`;
}

function shardList(names: readonly string[]): string {
  return `the shard${names.length > 1 ? 's' : ''} ${names.join(', ')}`;
}

/** For a change that one shard has made, and that these still lack. */
export function pendingText(names: readonly string[]): string {
  const [verb, rest] = names.length > 1 ? ['do', 'They get'] : ['does', 'It gets'];
  return (
    `the change is made, but ${shardList(names)} ${verb} not have it yet. ` +
    `${rest} it from the other shards, without another command`
  );
}

/** '' if the two shards agree. */
function differenceText(own: string, peer: PeerSync): string {
  const { shard, records, differing, fault } = peer;
  if (differing === 0) return '';
  const all = records.join(', ') + (differing > records.length ? ` (${differing} in all)` : '');
  if (peer.needs_choice) {
    const advice = 'Choose with holdfast shard sync --config-from NAME';
    return `${own} and ${shard} differ in ${all}. ${advice}`;
  }
  return `${shard} lacks changes that ${own} has: ${all}${fault === null ? '' : ` (${fault})`}`;
}

function conflictText({ cause, made_in, made_by, records }: SyncConflict): string {
  const change = `a change${made_by === null ? '' : ` by ${made_by}`} in ${made_in}`;
  const why =
    cause === 'discarded'
      ? 'was discarded, because what allowed it had been taken away in another shard'
      : 'lost to a concurrent change in another shard';
  return `${change} ${why}: ${records.join(', ')}`;
}

/** True if the difference is more than a change that is on its way. */
export function isLasting({ differs_ms }: PeerSync): boolean {
  return differs_ms >= DIFFERENCE_LASTS_MS;
}

/** What an operator should know. A change that is merely on its way is left out. */
export function syncLines(status: SyncStatus): string[] {
  const { shard: own, peers, conflicts } = status;
  const lines = peers.map((peer) => {
    const isNotable = peer.needs_choice || !peer.answers || peer.fault !== null || isLasting(peer);
    const difference = isNotable ? differenceText(own, peer) : '';
    const isUnlinked = peer.fault !== null && difference === '';
    return isUnlinked ? `${own} gets no changes from ${peer.shard}: ${peer.fault}` : difference;
  });
  const recent = conflicts.filter(({ age_ms }) => age_ms < CONFLICT_SHOWN_MS);
  return [...lines.filter((line) => line !== ''), ...recent.map(conflictText)];
}
