/**
 * The trace: every change and flush of the recorded files, and every acknowledgement, in one order.
 * A record is, little-endian: u32 bytes of the payload, u32 kind, u64 inode, u64 offset, payload.
 * test/shim/write-recorder.c writes all kinds but Note, whose payload is JSON.
 */
import fs from 'node:fs';

export const Kind = {
  /** The payload of these is a path. Link and Rename add a zero byte and the source. */
  Create: 1,
  Mkdir: 2,
  Link: 3,
  Rename: 4,
  Remove: 5,
  Write: 6,
  /** The file's latest write went through a descriptor with O_DSYNC, and has returned. */
  WriteFlushed: 7,
  /** The offset is the new size. */
  Resize: 8,
  Flush: 9,
  /** The file at this path is mapped shared and writable. */
  Map: 10,
  Note: 11,
} as const;

/** The files of the master keys that a command was given. */
export interface KeyFiles {
  readonly current?: string | undefined;
  readonly previous?: string | undefined;
}

/** What a node, a client or an operator did or was told. */
export type Fact =
  /** A directory that was there, and durable, before the recording. */
  | { readonly is: 'present'; readonly path: string; readonly inode: number }
  | { readonly is: 'started'; readonly keys: KeyFiles }
  | { readonly is: 'opened'; readonly diskId: string }
  | { readonly is: 'bootstrapped' }
  /** Entries that were handed to the log, as index, term and checksum of the data. */
  | { readonly is: 'appending'; readonly entries: readonly (readonly [number, number, number])[] }
  /** The log was asked to discard its entries from this index on. */
  | { readonly is: 'discarding'; readonly from: number; readonly isInstall: boolean }
  | { readonly is: 'discarded' }
  /** `votedFor` is 0 if only the term was acknowledged. */
  | { readonly is: 'voted'; readonly term: number; readonly votedFor: number }
  /** The log up to `index` was acknowledged. `term` is that entry's, or 0 if unknown. */
  | { readonly is: 'stored'; readonly index: number; readonly term: number }
  | { readonly is: 'snapshot'; readonly index: number }
  /** Between these, the node runs on files that a killed process left unflushed. */
  | { readonly is: 'killed' | 'recovered' }
  | { readonly is: 'granted'; readonly name: string; readonly token: number }
  | { readonly is: 'releasing' | 'released'; readonly name: string }
  /** A backup or restore has reported success. It covers the tokens up to this one. */
  | { readonly is: 'finished'; readonly token: number };

/** A disk is a directory directly below the root. Clients' facts name their cluster's first. */
export type Note = Fact & { readonly disk: string };

export interface TraceRecord {
  readonly kind: number;
  readonly inode: number;
  readonly offset: number;
  readonly payload: Buffer;
  readonly note: Note | null;
}

const HEADER_BYTES = 24;

export function appendNote(traceFile: string, disk: string, fact: Fact): void {
  const payload = Buffer.from(JSON.stringify({ ...fact, disk }));
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32LE(payload.length, 0);
  header.writeUInt32LE(Kind.Note, 4);
  fs.appendFileSync(traceFile, Buffer.concat([header, payload]));
}

export function readTrace(traceFile: string): TraceRecord[] {
  const bytes = fs.readFileSync(traceFile);
  const records: TraceRecord[] = [];
  for (let at = 0; at < bytes.length; ) {
    const end = at + HEADER_BYTES + bytes.readUInt32LE(at);
    if (end > bytes.length) throw new Error(`${traceFile} ends within a record`);
    const kind = bytes.readUInt32LE(at + 4);
    const payload = bytes.subarray(at + HEADER_BYTES, end);
    records.push({
      kind,
      inode: Number(bytes.readBigUInt64LE(at + 8)),
      offset: Number(bytes.readBigUInt64LE(at + 16)),
      payload,
      note: kind === Kind.Note ? (JSON.parse(payload.toString()) as Note) : null,
    });
    at = end;
  }
  return records;
}
