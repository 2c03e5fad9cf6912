/**
 * Divides the open files that a node has for callers between its client port and its HTTP port.
 *
 * A proven connection has a place. Each port is sure of a sixth of the places, and may take those
 * that the other does not use. Unproven connections never take places from the other port.
 *
 * Invariant: the connections of both ports ≤ places + OPERATOR_PLACES + MEMBER_PLACES + 2 × spare.
 */

export type CallerPort = 'client' | 'http';

const SURE_SHARE = 1 / 6;
const OTHER_PORT = { client: 'http', http: 'client' } as const;

export class CallerPlaces {
  private readonly ports = { client: { provenCount: 0 }, http: { provenCount: 0 } };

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

  join(name: CallerPort, port: { readonly provenCount: number }): void {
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
    return this.claimed(name) + this.spare;
  }

  private sure(name: CallerPort): number {
    const isAmple = this.places >= this.portMax.client + this.portMax.http;
    return Math.min(this.portMax[name], Math.floor(this.places * (isAmple ? 1 : SURE_SHARE)));
  }

  private claimed(name: CallerPort): number {
    return Math.max(this.sure(name), this.ports[name].provenCount);
  }
}
