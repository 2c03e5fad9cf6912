/**
 * Time per operation and resident memory as a replica holds more leases. Both should be linear in
 * the number of leases. Needs an exposed garbage collector.
 */
import { CommandKind } from '../src/schema/commands.js';
import { FedReplica } from './fed-replica.js';
import { cost, type Measurement, threadCpuMsOf } from './measurement.js';
import { fill } from './worst-cases.js';

const COUNTS = [100_000, 300_000, 1_000_000];
const TRIES = 200_000;
const HOUR_MS = 3_600_000;
const NS_PER_MS = 1_000_000;
const MIB = 2 ** 20;
/** A prime, so that tries visit the locks in an order that defeats the CPU cache. */
const STRIDE = 7_919;

/** Nodes stay reachable, so that the memory of one is not reused by the next. */
function measureAt(count: number, nodes: FedReplica[]): Measurement[] {
  globalThis.gc?.();
  const bytesBefore = process.memoryUsage.rss();
  const node = new FedReplica();
  nodes.push(node);
  const nsOf = (operations: number, work: () => void): number => {
    let cpuMs = 0;
    node.around = (turn) => {
      cpuMs += threadCpuMsOf(turn);
    };
    work();
    return (cpuMs * NS_PER_MS) / operations;
  };
  const [holder, other] = [node.openSession(HOUR_MS), node.openSession(HOUR_MS)];
  const grantNs = nsOf(count, () => fill(node, holder, count, HOUR_MS));
  globalThis.gc?.();
  const bytes = process.memoryUsage.rss() - bytesBefore;
  const tryNs = nsOf(TRIES, () => {
    node.apply(TRIES, (at) => {
      return [CommandKind.Acquire, at + 1, other, at, null, `load/${(at * STRIDE) % count}`];
    });
  });
  const endNs = nsOf(count, () => {
    node.apply(1, () => [CommandKind.SessionClose, null, holder, null, null]);
  });
  const at = `${count.toLocaleString('en-US')} leases`;
  return [
    cost(`${at}: grant one`, 'ns', grantNs),
    cost(`${at}: try a held lock`, 'ns', tryNs),
    cost(`${at}: end one`, 'ns', endNs),
    cost(`${at}: resident memory`, 'MiB', bytes / MIB),
  ];
}

export async function measure(): Promise<Measurement[]> {
  const nodes: FedReplica[] = [];
  // The first pass compiles the code and grows the young generation.
  measureAt(COUNTS[1] as number, nodes);
  return COUNTS.flatMap((count) => measureAt(count, nodes));
}
