/** The kinds of damage to a data directory, with the meaning and remedy of each. */

export const FaultKind = {
  /** The record of term, vote and identity. */
  Identity: 'identity',
  /** An entry that the node needs, or a segment of them. */
  Log: 'log',
  /** A snapshot that the node may start from. */
  Snapshot: 'snapshot',
  /** What is kept for the audit stream alone. */
  History: 'history',
  /** The checksums are valid, but replay gives the wrong state. */
  State: 'state',
} as const;
export type FaultKind = (typeof FaultKind)[keyof typeof FaultKind];

export interface FaultRow {
  /** The consequence for the node. */
  readonly means: string;
  readonly remedy: string;
  /** The heading of its runbook. */
  readonly section: string;
}

export const FAULT_ROWS: Readonly<Record<FaultKind, FaultRow>> = {
  [FaultKind.Identity]: {
    means: 'the node cannot prove who it is and for whom it voted: it refuses to start',
    remedy: 'leave it stopped, and put a new node in its place: holdfast member replace',
    section: 'A damaged data directory',
  },
  [FaultKind.Log]: {
    means: 'an entry that it may have acknowledged is lost here: its next start is refused',
    remedy: 'bring it back from another node’s snapshot',
    section: 'A damaged data directory',
  },
  [FaultKind.Snapshot]: {
    means: 'the node cannot start from it, nor make the next one',
    remedy: 'bring it back from another node’s snapshot',
    section: 'A damaged data directory',
  },
  [FaultKind.History]: {
    means: 'older pages of the audit stream are lost here; locks are not touched',
    remedy: '`holdfast verify --repair`, while the node serves: other nodes have the events',
    section: 'A damaged data directory',
  },
  [FaultKind.State]: {
    means: 'disk, memory or program is wrong: the checksums hold and the state does not',
    remedy: 'keep a copy of the folder, compare the digest with the other nodes’, report it',
    section: 'a snapshot does not agree with the live state',
  },
};

export interface ScrubFault {
  readonly kind: FaultKind;
  /** File or directory, as a path. */
  readonly file: string;
  /** Index of the entry, or of the snapshot; 0 where the fault has none. */
  readonly index: number;
  readonly found: string;
}

/** The table in Markdown, for the runbooks. */
export function faultTable(): string {
  const lines = ['| kind | what it means | what to do |', '|---|---|---|'];
  for (const [kind, { means, remedy }] of Object.entries(FAULT_ROWS)) {
    lines.push(`| \`${kind}\` | ${means} | ${remedy} |`);
  }
  return lines.join('\n');
}

export function isSameFault(left: ScrubFault, right: ScrubFault): boolean {
  return left.file === right.file && left.index === right.index && left.found === right.found;
}
