/**
 * Stops a node whose cluster a restored one has replaced, and keeps it stopped.
 *
 * Invariants:
 * - Only the answer to this node's own call to a fellow member counts (net/peers/peer-dialer.ts).
 * - A node that has served in this run is stopped only by a cluster that can grant.
 * - Nothing is deleted but the note of this file, by --resume-replaced.
 */
import fs from 'node:fs';
import path from 'node:path';
import { replaceFile } from '../storage/replace-file.js';
import { PeerVerdict } from '../wire/peer/messages.js';
import { BootstrapRefused } from './bootstrap/bootstrap.js';
import type { ServeOptions } from './serve-options.js';

type Options = Pick<ServeOptions, 'dataDirectory' | 'resumesReplaced'>;

const REPLACED =
  'a restored cluster has replaced the cluster of this node, and both would grant the same ' +
  'locks. Its data is unchanged. To go back to it, stop the restored cluster and its clients ' +
  'for good, and start the old nodes once with --resume-replaced';

function fileOf({ dataDirectory }: Options): string {
  return path.join(dataDirectory, 'replaced');
}

/** Throws BootstrapRefused if an earlier run learned that this node's cluster was replaced. */
export function demandNotReplaced(options: Options): void {
  if (!options.resumesReplaced && fs.existsSync(fileOf(options))) {
    throw new BootstrapRefused(REPLACED);
  }
}

export class Replacement {
  constructor(
    private readonly options: Options,
    private readonly stop: (reason: string) => void,
  ) {
    if (options.resumesReplaced) fs.rmSync(fileOf(options), { force: true });
  }

  onVerdict(verdict: PeerVerdict, hasServed: boolean): void {
    const isEarly = verdict === PeerVerdict.BeingReplaced && !hasServed;
    if (this.options.resumesReplaced || !(isEarly || verdict === PeerVerdict.Replaced)) return;
    try {
      replaceFile(fileOf(this.options), `${REPLACED}\n`);
    } finally {
      this.stop(REPLACED);
    }
  }
}
