/**
 * Acquires many leases, one per lock, that outlast the run, and records their tokens. Its
 * connections close once all are acquired, so the nodes may then be restarted.
 */

import { Meter } from '../meters/meter.js';
import { Fleet, type FleetHandler, type Leader, type VirtualClient } from './fleet.js';
import { REQUEST_DEADLINE_MS } from './load.js';

const VIRTUAL_CLIENTS = 1_024;
const TTL_MS = 86_400_000;
const TAKING_MS_MAX = 600_000;

export class PreloadedLeases implements FleetHandler {
  readonly meter = new Meter();
  /** Token of each lease. */
  readonly tokens: Float64Array;
  private readonly fleet: Fleet;
  /** The lease that each virtual client has asked for. */
  private readonly asked = new Uint32Array(VIRTUAL_CLIENTS);
  private sent = 0;

  constructor(leader: Leader, connections: number, leases: number) {
    const times = { sessionTtlMs: TTL_MS, deadlineMs: REQUEST_DEADLINE_MS };
    const options = {
      leader,
      connections,
      virtualClients: VIRTUAL_CLIENTS,
      sessions: VIRTUAL_CLIENTS,
      ...times,
    };
    this.fleet = new Fleet(options, this.meter, this);
    this.tokens = new Float64Array(leases);
  }

  static nameOf(lease: number): string {
    return `large/${lease}`;
  }

  /** Rejects unless every lease was granted. */
  async take(): Promise<void> {
    await this.fleet.open();
    for (const virtualClient of this.fleet.virtualClients) this.takeNext(virtualClient);
    await this.fleet.drain(TAKING_MS_MAX);
    this.fleet.leave();
    if (this.meter.errors > 0) {
      throw new Error(`taking leases: ${JSON.stringify(this.meter.answersByCode())}`);
    }
  }

  onAnswer(virtualClient: VirtualClient): void {
    if (!virtualClient.isHolding) return;
    this.tokens[this.asked[virtualClient.index] as number] = virtualClient.token;
    virtualClient.isHolding = false; // The session keeps the lease from here on.
    this.takeNext(virtualClient);
  }

  onQueued(): void {
    this.meter.onWrong('an uncontended acquire was queued');
  }

  private takeNext(virtualClient: VirtualClient): void {
    if (this.sent === this.tokens.length) return;
    this.asked[virtualClient.index] = this.sent;
    virtualClient.lane.acquire(
      virtualClient,
      Buffer.from(PreloadedLeases.nameOf(this.sent)),
      performance.now(),
      TTL_MS,
    );
    this.sent += 1;
  }
}
