/** The messages between the benchmark and the process that runs a lock library. */
import type { LibraryChoice } from './libraries.js';

export interface LibraryOptions {
  readonly library: LibraryChoice;
  readonly endpoints: string[];
  readonly inflight: number;
  /** Instances of the library, over which the callers are spread. */
  readonly clients: number;
  /** How many lock names are used in rotation. */
  readonly names: number;
  /** Of those, only the names whose hash slot is in this range are used. */
  readonly slots: readonly [start: number, end: number];
}

/** Each step except `start` is answered with `done` when it is complete. */
export type Step =
  | { readonly kind: 'open'; readonly options: LibraryOptions }
  | { readonly kind: 'start' | 'stop' | 'close' };

export type Notice =
  | { readonly kind: 'done' }
  | { readonly kind: 'failed'; readonly reason: string }
  | {
      readonly kind: 'latencies';
      /** Of the operations that ended since the last such notice, in ms. */
      readonly acquires: Float32Array;
      readonly releases: Float32Array;
      /** Sent and received so far on the library's sockets. */
      readonly bytes: number;
    };
