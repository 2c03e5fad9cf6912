/** How a long operation reports what it has done so far. */

export interface Progress {
  /** For example `fetching the snapshot`. */
  readonly step: string;
  /** What `done` and `total` count. A step that only waits has none of the three. */
  readonly unit?: 'bytes' | 'entries' | 'events' | 'locks' | 'directories' | 'slots';
  readonly done?: number;
  /** Absent if it is not known beforehand. */
  readonly total?: number;
}

/** Undefined when nobody watches, so that `onProgress?.(…)` then costs nothing. */
export type OnProgress = ((progress: Progress) => void) | undefined;
