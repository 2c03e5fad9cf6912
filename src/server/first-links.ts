/**
 * Delays a node's first readiness until the running voters reach it, because a rolling update stops
 * the next node once this one is ready. A link that breaks later never makes a node unready.
 */
import type { PeerLinks } from '../net/peers/peer-links.js';
import type { Logger } from '../observe/logger.js';

/** Longer than the 30 s for which the DNS caches of Kubernetes keep a pod's old address. */
export const FIRST_LINKS_MS_MAX = 45_000;
const NONE: readonly number[] = [];

export class FirstLinks {
  /** The other voters. */
  voters = NONE;
  private untilMs = Number.POSITIVE_INFINITY;
  private isOver = false;

  constructor(
    private readonly links: Pick<PeerLinks, 'isSettled'>,
    private readonly logger: Pick<Logger, 'warn'>,
    private readonly nowMs: () => number,
  ) {}

  start(): void {
    this.untilMs = this.nowMs() + FIRST_LINKS_MS_MAX;
  }

  /** The node has been ready, so nothing is awaited from now on. */
  end(): void {
    this.isOver = true;
  }

  get awaited(): readonly number[] {
    if (this.isOver) return NONE;
    const awaited = this.voters.filter((nodeId) => !this.links.isSettled(nodeId));
    if (awaited.length === 0 || this.nowMs() < this.untilMs) return awaited;
    const text = `the link with node ${awaited.join(', ')} works in only one direction`;
    this.logger.warn({}, `${text}; readiness no longer waits for it, but stop no other node`);
    this.end();
    return NONE;
  }
}
