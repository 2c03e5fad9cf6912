/**
 * A DataView of the bytes that were asked for last.
 *
 * Owns: one view, made anew when other bytes come. A word through a view is one checked access
 * where four bytes are four, and the operations of a frame or an entry lie in the same bytes.
 * Never: a copy; the bytes stay their owner's, and reachable from here until others come.
 * Used by: the decoder of operations, the writer of entries.
 */

export class Viewer {
  private bytes: Uint8Array | null = null;
  private view: DataView = new DataView(new ArrayBuffer(0));

  /** A view of exactly `bytes`: its offsets are theirs. */
  of(bytes: Uint8Array): DataView {
    if (bytes !== this.bytes) this.turnTo(bytes);
    return this.view;
  }

  private turnTo(bytes: Uint8Array): void {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }
}
