/**
 * Divides the open files that a node has for callers between its client port and its HTTP port.
 *
 * A proven connection has a place. Each port is sure of a sixth of the places, and may take those
 * that the other does not use. Unproven connections only borrow free places, and are closed when
 * the other port needs those.
 *
 * Invariant: the connections of both ports ≤ places + RESERVED_PLACES + 2 × spare.
 */
import { MEMBER_PLACES, OPERATOR_PLACES, SUCCESSOR_PLACES } from './limits.js';

export const RESERVED_PLACES = SUCCESSOR_PLACES + MEMBER_PLACES + OPERATOR_PLACES;

export type CallerPort = 'client' | 'http';

const SURE_SHARE = 1 / 6;
const OTHER_PORT = { client: 'http', http: 'client' } as const;

export interface PortOfCallers {
  readonly provenCount: number;
  readonly openCount: number;
  /** Closes its oldest unproven connection. */
  evict(): void;
}

const IDLE: PortOfCallers = { provenCount: 0, openCount: 0, evict: () => undefined };

export class CallerPlaces {
  private readonly ports = { client: IDLE, http: IDLE };

  /**
   * @param places the proven connections of both ports
   * @param spare the unproven connections for which a full port still has room
   * @param portMax the bound of each port by itself
   */
  constructor(
    private readonly places: number,
    readonly spare: number,
    private readonly portMax: Readonly<Record<CallerPort, number>>,
  ) {}

  join(name: CallerPort, port: PortOfCallers): void {
    this.ports[name] = port;
  }

  /** The places of a port while the other one is idle. */
  greatest(name: CallerPort): number {
    return Math.min(this.portMax[name], this.places - this.sure(OTHER_PORT[name]));
  }

  /** The places of a port now. */
  provenMax(name: CallerPort): number {
    const free = this.places - this.claimed(OTHER_PORT[name]);
    return Math.max(this.sure(name), Math.min(this.portMax[name], free));
  }

  /** The connections that a port may have now, proven or not. It always exceeds the proven ones. */
  openMax(name: CallerPort): number {
    const borrowing = this.ports[name].openCount + this.freeCount - this.spare;
    return Math.max(this.claimed(name), Math.min(this.portMax[name], borrowing)) + this.spare;
  }

  /** The connections for which both ports together still have files. */
  get freeCount(): number {
    const { client, http } = this.ports;
    const places = Math.max(this.places, this.claimed('client') + this.claimed('http'));
    return places + 2 * this.spare - client.openCount - http.openCount;
  }

  /** Takes a borrowed place back from the other port, if a new connection needs it. */
  makeRoom(name: CallerPort): void {
    const isEntitled = this.ports[name].openCount < this.openMax(name);
    if (isEntitled && this.freeCount <= 0) this.ports[OTHER_PORT[name]].evict();
  }

  private sure(name: CallerPort): number {
    const isAmple = this.places >= this.portMax.client + this.portMax.http;
    return Math.min(this.portMax[name], Math.floor(this.places * (isAmple ? 1 : SURE_SHARE)));
  }

  private claimed(name: CallerPort): number {
    return Math.max(this.sure(name), this.ports[name].provenCount);
  }
}
