/**
 * Runs one benchmark in a fresh process, unaffected by the heap of the others, and prints its
 * results as JSON.
 */
import { measure as apply } from './apply.js';
import { measure as codec } from './codec.js';
import { measure as disk } from './disk.js';
import { measure as leases } from './leases.js';
import { measure as log } from './log.js';
import type { Measurement } from './measurement.js';
import { measure as memory } from './memory.js';
import { measure as quorum } from './quorum.js';
import { measure as ratio } from './ratio.js';
import { measure as scaling } from './scaling.js';
import { measure as socket } from './socket.js';
import { measure as sweep } from './sweep.js';
import { measure as threads } from './threads.js';
import { measure as turns } from './turns.js';

const BENCHES: Readonly<Record<string, () => Promise<Measurement[]>>> = {
  apply,
  codec,
  disk,
  leases,
  log,
  memory,
  quorum,
  ratio,
  scaling,
  socket,
  sweep,
  threads,
  turns,
};

const name = process.argv[2] ?? '';
const bench = BENCHES[name];
if (bench === undefined) throw new Error(`no bench ${name}`);
console.log(JSON.stringify(await bench()));
