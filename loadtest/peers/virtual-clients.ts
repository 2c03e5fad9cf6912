/**
 * The closed loop that drives every compared service: each virtual client acquires and releases its
 * own lock. Nothing is allocated per operation.
 */
import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import { makeNames, RoundRobin } from '../loads/load.js';
import type { Meter } from '../meters/meter.js';

const NAMES = 100_000;
const DRAIN_MS_MAX = 30_000;

export class PeerVirtualClient {
  isHolding = false;
  name: Uint8Array = new Uint8Array(0);
  beganMs = 0;

  constructor(readonly index: number) {}
}

export class PeerLoop {
  private meter: Meter | null = null;
  private virtualClients: PeerVirtualClient[] = [];
  private out = 0;
  private isStopping = false;
  private onIdle: (() => void) | null = null;
  private readonly names = new RoundRobin(makeNames(NAMES, 'lock'));

  /**
   * @param send sends the next operation of a virtual client: a release when it holds, else an
   * acquire
   */
  constructor(private readonly send: (virtualClient: PeerVirtualClient) => void) {}

  virtualClient(index: number): PeerVirtualClient | undefined {
    return this.virtualClients[index];
  }

  start(inflight: number, meter: Meter): void {
    this.meter = meter;
    this.isStopping = false;
    this.virtualClients = [];
    for (let index = 0; index < inflight; index += 1)
      this.virtualClients.push(new PeerVirtualClient(index));
    for (const virtualClient of this.virtualClients) this.next(virtualClient);
  }

  /** Sends nothing more but the releases of what is held; resolves when nothing is out. */
  stop(): Promise<void> {
    this.isStopping = true;
    if (this.out === 0) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const fail = (): void => reject(new Error(`${this.out} operations were never answered`));
      const late = setTimeout(fail, DRAIN_MS_MAX);
      this.onIdle = () => {
        clearTimeout(late);
        resolve();
      };
    });
  }

  /** The operation of a virtual client was answered. */
  onAnswer(virtualClient: PeerVirtualClient, isGood: boolean): void {
    this.out -= 1;
    const kind = virtualClient.isHolding ? CommandKind.Release : CommandKind.Acquire;
    const latencyMs = performance.now() - virtualClient.beganMs;
    if (isGood) this.meter?.onAnswer(kind, OutcomeCode.Ok, latencyMs);
    else this.meter?.onWrong('an operation was refused');
    virtualClient.isHolding = isGood && !virtualClient.isHolding;
    if (!this.isStopping || virtualClient.isHolding) this.next(virtualClient);
    else if (this.out === 0) this.onIdle?.();
  }

  private next(virtualClient: PeerVirtualClient): void {
    if (!virtualClient.isHolding) virtualClient.name = this.names.take();
    virtualClient.beganMs = performance.now();
    this.out += 1;
    this.send(virtualClient);
  }
}
