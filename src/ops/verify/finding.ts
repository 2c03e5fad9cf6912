/** The findings of `holdfast verify` in a running cluster, each with its meaning and remedy. */
import { withManualPaths } from '../terminal/manual.js';

export const Check = {
  /** Nodes that applied the same entries have the same state. */
  Digests: 'digests',
  /** The nodes' disk scrubs found no damage. */
  Scrub: 'scrub',
  /** The audit stream is complete and obeys the lock rules. */
  Stream: 'stream',
  /** Replaying the stream gives the live state of each lock. */
  State: 'state',
} as const;
export type Check = (typeof Check)[keyof typeof Check];

export interface Finding {
  readonly check: Check;
  readonly where: string;
  readonly found: string;
  readonly means: string;
  readonly remedy: string;
}

const ADVICE: Readonly<Record<Check, { readonly means: string; readonly remedy: string }>> = {
  [Check.Digests]: {
    means: 'nodes have applied the same entries and do not agree on the result',
    remedy: 'docs/operations/runbooks.md, a snapshot does not agree with the live state',
  },
  [Check.Scrub]: {
    means: 'the node is serving, but its data on disk is damaged',
    remedy: 'docs/operations/runbooks.md, A damaged data directory',
  },
  [Check.Stream]: {
    means: 'this node’s audit stream differs from what was committed',
    remedy: 'ask another node for the same revisions; report it with both',
  },
  [Check.State]: {
    means: 'the audit stream does not match the live state',
    remedy: 'ask another node; report it with the events of the lock',
  },
};

/** The advice after a check has timed out. */
export const WAIT_LONGER = 'if the node is busy, give a longer --timeout';

export function findingOf(check: Check, where: string, found: string): Finding {
  return { check, where, found, ...ADVICE[check] };
}

export function findingLines({ check, where, found, means, remedy }: Finding): string[] {
  return [`${check}: ${where}: ${found}`, `  means: ${means}`, `  do: ${withManualPaths(remedy)}`];
}

/** A bounded list of findings. Those beyond the limit are only counted. */
export class Findings {
  static readonly MAX = 64;
  readonly items: Finding[] = [];
  leftOut = 0;

  add(check: Check, where: string, found: string): void {
    if (this.items.length < Findings.MAX) this.items.push(findingOf(check, where, found));
    else this.leftOut += 1;
  }

  get isFull(): boolean {
    return this.items.length >= Findings.MAX;
  }
}
