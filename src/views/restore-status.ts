/** What a restored cluster waits for, in the words of both the nodes and the commands. */

/** Which part of the old cluster still contacts a restored one, as the counter `restore_caller`. */
export const Caller = { None: 0, Node: 1, Shard: 2 } as const;
export type Caller = (typeof Caller)[keyof typeof Caller];

export const CALLER_TEXTS: Readonly<Record<Caller, string>> = {
  [Caller.None]: '',
  [Caller.Node]:
    'nodes of the old cluster still run, and call this restored one. Stop them, or stop this ' +
    'cluster if it is a rehearsal',
  [Caller.Shard]:
    'a shard of the old cluster still runs, and this restored cluster would grant its names. ' +
    'Stop this cluster, and restore it again with --shard, and with that shard’s address as ' +
    '--layout-from',
};

export const CLOSED_TEXT =
  'this cluster was restored, and waits for its operator to run holdfast admin open, or for a ' +
  'shard holdfast shard rejoin, with the token of the restore';

type Answer = { readonly counters: Readonly<Record<string, number>> };

/** The most serious Caller that any of the nodes reports. */
export function callerOf(answers: readonly Answer[]): Caller {
  return Math.max(0, ...answers.map(({ counters }) => counters['restore_caller'] ?? 0)) as Caller;
}

/** A sentence for each reason that keeps a restored cluster from granting, besides its wait. */
export function restoreLines(answers: readonly Answer[]): string[] {
  const isClosed = answers.some(({ counters }) => counters['restore_closed'] === 1);
  return [isClosed ? CLOSED_TEXT : '', CALLER_TEXTS[callerOf(answers)]].filter(Boolean);
}
