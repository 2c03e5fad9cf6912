/** Writes down, as text, everything of a leader that its choice of path must not change. */
import { type InFlight, Tally } from '../../../src/replica/connections/in-flight.js';
import { settledIndex } from '../../../src/replica/quotas/context.js';
import type { Scene } from './scene.js';

function textOf(value: unknown): string {
  return JSON.stringify(value, (_, each) => {
    if (each instanceof Uint8Array) return Buffer.from(each).toString('hex');
    return each instanceof Float64Array ? each.join() : each;
  });
}

export class Observer {
  private entries = 0;
  private revision = 1;

  constructor(private readonly scene: Scene) {}

  /** The present state, and the entries, replies and events since the last call. */
  look(): Map<string, string> {
    const { node, state, users } = this.scene;
    const { machine, counters, accounts, applying } = state;
    const connections = users.map(({ caller }) => caller.connection);
    const inFlight = [accounts, ...connections.flatMap((each) => each.accounts)];
    const parts = {
      log: node.log.slice(this.entries),
      replies: users.map(({ caller }) => caller.received.splice(0)),
      events: this.newEvents(),
      digest: applying.isInEntry ? applying.position : machine.digest(),
      usage: [machine.stateBytes, connections.map(({ principal }) => machine.usage.of(principal))],
      tallies: inFlight.map((each) => this.talliesOf(each.inFlight)),
      connections: connections.map(({ unanswered, waiting }) => [unanswered, waiting]),
      metrics: [counters, this.metrics()],
    };
    this.entries = node.log.length;
    return new Map(Object.entries(parts).map(([what, value]) => [what, textOf(value)]));
  }

  private newEvents(): unknown[] {
    const { events } = this.scene.state;
    const found = [];
    for (let at = events.step(this.revision, 0); at < events.next; at = events.step(at, 1)) {
      found.push([events.indexOf(at), events.eventAt(at)]);
    }
    this.revision = events.next;
    return found;
  }

  /** Tallies are settled only when they are needed, so this settles them first. */
  private talliesOf(inFlight: InFlight): number[] {
    inFlight.settle(settledIndex(this.scene.state));
    return Object.values(Tally).map((tally) => inFlight.count(tally));
  }

  private metrics(): unknown {
    const { meters } = this.scene.state;
    const outcomes: number[][] = [];
    meters.forEachOutcome((...row) => outcomes.push(row));
    return { ...meters, outcomes };
  }
}
