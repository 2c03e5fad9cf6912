/**
 * An exporter's position in the audit stream of each shard. A stream is known by its cluster id, so
 * a restored shard has a new one.
 */
import type { ShardRecord } from '../../schema/shards/layout.js';
import { CliError } from '../terminal/exit-codes.js';
import { type Checkpoint, type Position, writeCheckpoint } from './checkpoint.js';

export class Positions {
  /** The first is that of the cluster at which the export began. */
  private readonly all: Position[];
  /** True until the checkpoint is first written. */
  private isNew: boolean;

  constructor(
    private readonly file: string,
    readonly prefix: string,
    stored: Checkpoint | null,
    private readonly note: (text: string) => void,
  ) {
    const { prefix: _, others = [], ...first } = stored ?? { prefix, clusterId: '', next: null };
    this.all = stored === null ? [] : [first, ...others];
    this.isNew = stored === null;
  }

  /** Throws CliError USAGE unless the checkpoint is new, or has one of these clusters. */
  demandOneOf(clusterIds: readonly string[]): void {
    const [first] = this.all;
    if (first === undefined || this.all.some((each) => clusterIds.includes(each.clusterId))) return;
    const text = `the checkpoint is of cluster ${first.clusterId}, this one is ${clusterIds[0]}`;
    throw new CliError('USAGE', text, { option: '--checkpoint' });
  }

  find(clusterId: string): Position | undefined {
    return this.all.find((each) => each.clusterId === clusterId);
  }

  add(position: Position): Position {
    this.all.push(position);
    return position;
  }

  /** Returns the position in a shard's stream, and adds it if the stream is new. */
  of({ name: shard, cluster_id: clusterId, state, base }: ShardRecord): Position {
    const known = this.find(clusterId);
    if (known !== undefined) return Object.assign(known, { shard });
    if (this.isNew) return this.add({ shard, clusterId, next: null, isEnded: state === 'removed' });
    const before = this.all.findLast((each) => each.shard === shard && !each.isEnded);
    if (before === undefined) {
      this.note(`the shard ${shard} is new to this checkpoint; exporting its events too`);
    } else {
      before.isEnded = true;
      const lost = `its events from revision ${before.next ?? 1} until the restore`;
      this.note(`the shard ${shard} was restored; ${lost} are not exported`);
    }
    // Asking for revision 1 reveals a history that was cut. A restored stream begins far higher.
    const isRestored = before !== undefined || base > 0;
    return this.add({ shard, clusterId, next: isRestored ? null : 1 });
  }

  save(): void {
    const [first, ...others] = this.all;
    if (first === undefined || first.next === null) return;
    writeCheckpoint(this.file, { ...first, next: first.next, prefix: this.prefix, others });
    this.isNew = false;
  }
}
