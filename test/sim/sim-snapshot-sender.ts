/**
 * Serves a simulated node's snapshot through the production sender, with reads that complete at
 * once.
 */
import { crc32 } from 'node:zlib';
import { checksum } from '../../src/net/peers/peer-socket.js';
import { snapshotPath } from '../../src/storage/snapshots/snapshot-directory.js';
import { chunkFile } from '../../src/storage/snapshots/snapshot-files.js';
import { SnapshotSender } from '../../src/storage/snapshots/snapshot-sender.js';
import { decodeManifest, encodeManifest } from '../../src/wire/disk/snapshot-manifest.js';
import { OutBuffer } from '../../src/wire/msgpack/out-buffer.js';
import { isPeerFrameIntact, PEER_HEADER_BYTES } from '../../src/wire/peer/messages.js';
import {
  decodeChunkRequest,
  decodeSnapshotRequest,
  encodeChunkResponse,
  encodeSnapshotResponse,
} from '../../src/wire/peer/snapshot-transfer.js';
import { SimFile } from './devices/files.js';
import type { Media } from './devices/media.js';

const CRC_BYTES = 4;
const PRIME = 7_919;
const NOTHING = new Uint8Array(0);

export class SimSnapshotSender extends SnapshotSender {
  /** True while it sends altered data with matching checksums. */
  isRotten: () => boolean = () => false;
  /** The index of the snapshot for which `rottenPosition` was chosen. */
  private chosenIndex = 0;
  /**
   * The one chunk of that snapshot that is altered. With several, one of them would nearly always
   * fail to decode, and the digest would not be asked. The first chunk has the head, and stays.
   */
  private rottenPosition = 1;
  /** Manifests that it has sent. Each fetch gets another bit altered. */
  private fetches = 0;

  /** The frame that answers `frame`; null when the connection would be ended. */
  answer(media: Media, frame: Uint8Array): Uint8Array | null {
    if (!isPeerFrameIntact(frame, 0, frame.length, checksum)) return null;
    const out = new OutBuffer();
    const leastIndex = decodeSnapshotRequest(frame, PEER_HEADER_BYTES, frame.length);
    const name = decodeChunkRequest(frame, PEER_HEADER_BYTES, frame.length);
    if (leastIndex >= 0) {
      this.fetches += 1;
      const directory = this.serveManifest(leastIndex);
      const bytes = directory === '' ? NOTHING : bytesOf(media, `${directory}/MANIFEST`);
      const body = bytes.subarray(CRC_BYTES);
      encodeSnapshotResponse(
        out,
        this.isRotting(media) ? this.rottenManifest(media, body) : body,
        checksum,
      );
    } else if (name !== null) {
      const file = this.serveChunk(name);
      const bytes = file === '' ? NOTHING : bytesOf(media, file);
      const isChanged = this.isRotting(media) && name.position === this.rottenPosition;
      encodeChunkResponse(out, name, isChanged ? this.rotten(bytes) : bytes, checksum);
    } else return null;
    return out.bytes.slice(0, out.length);
  }

  private isRotting(media: Media): boolean {
    if (!this.isRotten()) return false;
    if (this.chosenIndex !== this.index) {
      this.chosenIndex = this.index;
      const chunks = this.readChunks(media);
      this.rottenPosition = 1 + (this.index % Math.max(1, chunks.length - 1));
    }
    return true;
  }

  private readChunks(media: Media): Uint8Array[] {
    const directory = snapshotPath(this.dataDirectory, this.index);
    const chunks: Uint8Array[] = [];
    for (;;) {
      const chunk = bytesOf(media, chunkFile(directory, chunks.length));
      if (chunk.length === 0) return chunks;
      chunks.push(chunk);
    }
  }

  /** Only its digest tells it from a sound one. */
  private rottenManifest(media: Media, body: Uint8Array): Uint8Array {
    const manifest = decodeManifest(body);
    if (typeof manifest === 'string') return body;
    const chunks = manifest.chunks.map((chunk, position) => {
      if (position !== this.rottenPosition) return chunk;
      const file = this.serveChunk({ index: this.index, position });
      return { ...chunk, crc: crc32(this.rotten(bytesOf(media, file))) };
    });
    return encodeManifest({ ...manifest, chunks });
  }

  /** The chunk as a bad memory would have written it. */
  private rotten(bytes: Uint8Array): Uint8Array {
    if (bytes.length === 0) return bytes;
    const changed = bytes.slice();
    const bit = ((this.index + this.fetches) * PRIME) % (bytes.length * 8);
    changed[bit >>> 3] = (changed[bit >>> 3] as number) ^ (1 << (bit & 7));
    return changed;
  }
}

/** Nothing when the file is gone: its snapshot was replaced. */
function bytesOf(media: Media, path: string): Uint8Array {
  const file = media.files.find(path);
  return file instanceof SimFile ? file.bytes : NOTHING;
}
