/**
 * Serves this node's newest snapshot to other members, chunk by chunk and asynchronously. Recent
 * requests pin the snapshot, which postpones the next one. Chunks are sent decrypted, because
 * each node has its own keys; a missing or damaged one is sent as empty.
 */
import fs from 'node:fs/promises';
import type { ChunkName } from '../../wire/peer/snapshot-transfer.js';
import { decrypt, type OptionalKeys, Purpose } from '../encryption/cipher.js';
import { SNAPSHOT_PINNED_MS } from '../limits.js';
import { snapshotPath } from './snapshot-directory.js';
import { chunkFile, manifestBody } from './snapshot-files.js';

const NOTHING = new Uint8Array(0);

export class SnapshotSender {
  private pinnedAtMs = Number.NEGATIVE_INFINITY;

  /**
   * `index`: that of the newest snapshot, 0 for none. `nowMs`: elapsed time.
   */
  constructor(
    protected readonly dataDirectory: string,
    public index: number,
    private readonly nowMs: () => number = () => performance.now(),
    private readonly keys?: OptionalKeys,
  ) {}

  get isEncrypted(): boolean {
    return Boolean(this.keys);
  }

  get isPinned(): boolean {
    return this.nowMs() - this.pinnedAtMs < SNAPSHOT_PINNED_MS;
  }

  /** Unpins the snapshot. */
  giveBack(): void {
    this.pinnedAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Pins the snapshot and returns its directory; '' if it is older than `leastIndex`. */
  serveManifest(leastIndex: number): string {
    const { index } = this;
    if (index === 0 || index < leastIndex) return '';
    this.pinnedAtMs = this.nowMs();
    return snapshotPath(this.dataDirectory, index);
  }

  /** Pins the snapshot and returns the chunk's path; '' if it is no longer the newest. */
  serveChunk({ index, position }: ChunkName): string {
    if (index !== this.index) return '';
    this.pinnedAtMs = this.nowMs();
    return chunkFile(snapshotPath(this.dataDirectory, index), position);
  }

  /** The manifest's bytes, empty when there is no snapshot of `leastIndex` or later. */
  async manifest(leastIndex: number): Promise<Uint8Array> {
    const directory = this.serveManifest(leastIndex);
    return directory === '' ? NOTHING : this.read(() => manifestBody(directory));
  }

  /** The chunk's bytes, empty when it is gone. The receiver checks them against the manifest. */
  async chunk(name: ChunkName): Promise<Uint8Array> {
    const file = this.serveChunk(name);
    if (file === '') return NOTHING;
    const stored = await this.read(() => fs.readFile(file));
    const chunk = decrypt(this.keys, stored, Purpose.Chunk, name.index, name.position);
    return typeof chunk === 'string' ? NOTHING : chunk;
  }

  private async read(work: () => Promise<Uint8Array>): Promise<Uint8Array> {
    try {
      return await work();
    } catch {
      return NOTHING; // replaced meanwhile, or a bad disk: the receiver retries
    }
  }
}
