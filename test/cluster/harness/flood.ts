/**
 * An open loop of acquires and releases that begins at its full rate. Unlike the benchmark's, it
 * takes no leases beforehand, because that would warm the nodes up.
 */
import type { LoadCredentials } from '../../../loadtest/cluster/secured.js';
import { ClientRing } from '../../../loadtest/loads/client-ring.js';
import {
  Fleet,
  type FleetHandler,
  sharedSessions,
  type VirtualClient,
} from '../../../loadtest/loads/fleet.js';
import { makeNames, REQUEST_DEADLINE_MS } from '../../../loadtest/loads/load.js';
import { Meter, OVERLOAD_CODES } from '../../../loadtest/meters/meter.js';
import { parseEndpoint } from '../../../src/ops/terminal/flag-values.js';

/** Twice the operations that a leader keeps undecided. */
const CALLERS = 131_072;

let floods = 0;

export class Flood implements FleetHandler {
  readonly meter = new Meter(OVERLOAD_CODES);
  /** The first sign that the node stopped leading, or ''. */
  whyLost = '';
  /** The most requests that were sent and not answered. */
  backlogMost = 0;
  private readonly fleet: Fleet;
  private readonly names = makeNames(CALLERS, `load/${floods++}`);
  private readonly idle = new ClientRing(CALLERS);
  private timer: NodeJS.Timeout | undefined;

  constructor(endpoint: string, credentials: LoadCredentials | undefined, connections: number) {
    const onLost = (why: string): void => {
      this.whyLost ||= why;
    };
    const options = {
      leader: { ...parseEndpoint('leader', endpoint), credentials, onLost },
      connections,
      virtualClients: CALLERS,
      sessions: sharedSessions(connections, CALLERS),
      sessionTtlMs: 600_000,
      deadlineMs: REQUEST_DEADLINE_MS,
    };
    this.fleet = new Fleet(options, this.meter, this);
  }

  async start(operationsPerS: number): Promise<void> {
    await this.fleet.open();
    for (const caller of this.fleet.virtualClients) this.idle.push(caller);
    this.meter.isRecording = true;
    const startMs = performance.now();
    let sent = 0;
    this.timer = setInterval(() => {
      const nowMs = performance.now();
      const due = ((nowMs - startMs) * operationsPerS) / 1_000;
      while (sent < due && this.send(nowMs)) sent += 1;
      this.backlogMost = Math.max(this.backlogMost, this.fleet.waiting);
    }, 1);
  }

  /** Waits for the replies and disconnects. The leases stay. */
  async stop(): Promise<void> {
    clearInterval(this.timer);
    await this.fleet.drain(2 * REQUEST_DEADLINE_MS);
    this.fleet.leave();
  }

  onAnswer(caller: VirtualClient): void {
    this.idle.push(caller);
  }

  onQueued(): void {
    // After an unknown outcome, a caller may wait for its own lock.
  }

  /** False if every caller waits for a reply. */
  private send(nowMs: number): boolean {
    const caller = this.idle.take();
    if (caller === null) return false;
    if (caller.isHolding) caller.lane.release(caller, nowMs);
    else caller.lane.acquire(caller, this.names[caller.index] as Uint8Array, nowMs);
    return true;
  }
}
