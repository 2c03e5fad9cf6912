/**
 * Loopback ports that no other test process can pick, even while the node that uses one is down.
 *
 * A process reserves a block by listening on its first port until the process ends. The blocks lie
 * above Linux's ephemeral range (32768 to 60999) and the range of
 * src/ops/local-cluster/free-ports.ts. A block has the layout of `holdfast dev`: ten ports each at
 * its base, base + 100 and base + 200.
 */
import { createServer, type Server } from 'node:net';
import { HTTP_OFFSET, PEER_OFFSET } from '../../../src/ops/local-cluster/layout.js';

const FIRST_PORT = 61_000;
const ROW_PORTS = 10;
/** Ten blocks interleave in 300 consecutive ports. */
const GROUP_BLOCKS = HTTP_OFFSET / ROW_PORTS;
const GROUP_PORTS = PEER_OFFSET + HTTP_OFFSET;
const BLOCKS = 15 * GROUP_BLOCKS;

/** Reserved ports that have not been handed out. No port is handed out twice. */
const unused: number[] = [];

/** Resolves with null when the port is in use. */
function listen(port: number): Promise<Server | null> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') resolve(null);
      else reject(error);
    });
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}

async function isFree(port: number): Promise<boolean> {
  const server = await listen(port);
  if (server !== null) await new Promise((resolve) => server.close(resolve));
  return server !== null;
}

/** The ports of a block, without the one that reserves it. */
function portsOf(base: number): number[] {
  const rows = [base, base + HTTP_OFFSET, base + PEER_OFFSET];
  return rows.flatMap((row) => Array.from({ length: ROW_PORTS }, (_, at) => row + at)).slice(1);
}

/** Reserves a whole block. Resolves with its base, a value for `holdfast dev --base-port`. */
export async function reserveBasePort(): Promise<number> {
  for (let step = 0; step < BLOCKS; step += 1) {
    const block = (process.pid + step) % BLOCKS;
    const group = Math.floor(block / GROUP_BLOCKS);
    const base = FIRST_PORT + group * GROUP_PORTS + (block % GROUP_BLOCKS) * ROW_PORTS;
    const reservation = (await listen(base))?.unref();
    if (reservation === undefined) continue;
    // An unrelated program, or a node that outlived its test, may listen inside the block.
    if ((await Promise.all(portsOf(base).map(isFree))).every(Boolean)) return base;
    reservation.close();
  }
  throw new Error(`all ${BLOCKS} blocks of test ports from ${FIRST_PORT} on are in use`);
}

/** Reserves two neighbouring blocks, for `holdfast dev --shards 2`. */
export async function reserveTwoBlocks(): Promise<number> {
  for (let last = await reserveBasePort(); ; ) {
    const next = await reserveBasePort();
    if (next === last + ROW_PORTS) return last;
    last = next;
  }
}

/** Resolves with `count` different ports that belong to this process until it ends. */
export async function reservePorts(count: number): Promise<number[]> {
  while (unused.length < count) {
    const base = await reserveBasePort();
    unused.push(...portsOf(base));
  }
  return unused.splice(0, count);
}
