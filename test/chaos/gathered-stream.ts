/**
 * Collects the audit stream from revision 1 while the nodes still have it, since snapshot installs
 * and wiped disks discard history. All nodes must agree on each revision. Gaps are left for the
 * checkers to report.
 */

import { ErrorCode, HoldfastError } from '../../src/client/errors.js';
import { RemoteStreamNode } from '../../src/ops/verify/stream-check.js';
import type { Json } from '../../src/views/event-json.js';
import { endpointOf } from '../cluster/acceptance/raw-connection.js';
import { Verdict } from '../sim/checkers/verdict.js';
import { pause } from './asker.js';

const LOOK_MS = 100;
const TIMEOUT_MS = 1_000;

export class GatheredStream {
  readonly verdict = new Verdict('gathered stream');
  private readonly known = new Map<number, Json>();
  private readonly nodes: RemoteStreamNode[] = [];
  private isClosed = false;

  /** In the order of revisions. */
  get rows(): Json[] {
    return [...this.known].sort(([left], [right]) => left - right).map(([, row]) => row);
  }

  /** Keeps what is new, and compares the rest byte by byte. */
  take(nodeId: number, rows: readonly Json[]): void {
    for (const row of rows) {
      const revision = Number(row['revision']);
      const other = this.known.get(revision);
      if (other === undefined) {
        this.known.set(revision, row);
        continue;
      }
      const [told, before] = [JSON.stringify(row), JSON.stringify(other)];
      this.verdict.demand(told === before, () => `node ${nodeId} tells ${told}, another ${before}`);
    }
  }

  /** Reads what a node tells until close(), over all its deaths and disks. */
  follow(nodeId: number, endpoint: string): void {
    const node = new RemoteStreamNode(endpointOf(endpoint), TIMEOUT_MS);
    this.nodes.push(node);
    this.read(nodeId, node).catch((error: unknown) => {
      if (!this.isClosed) this.verdict.demand(false, () => `node ${nodeId}: ${error}`);
    });
  }

  close(): void {
    this.isClosed = true;
    for (const node of this.nodes) node.close();
  }

  private async read(nodeId: number, node: RemoteStreamNode): Promise<void> {
    let next = 1;
    while (!this.isClosed) {
      try {
        const { oldest } = await node.page(null, 0);
        const page = await node.page(Math.max(next, oldest), 0);
        this.take(nodeId, page.events);
        ({ next } = page);
      } catch (error) {
        if (!isPassing(error)) throw error;
      }
      await pause(LOOK_MS);
    }
  }
}

/** True when a node is away or slow, or has installed a snapshot under its reader. */
export function isPassing(error: unknown): boolean {
  if (!(error instanceof HoldfastError)) return false;
  const { retryable, number } = error;
  return retryable || number === ErrorCode.DeadlinePassed || number === ErrorCode.Compacted;
}
