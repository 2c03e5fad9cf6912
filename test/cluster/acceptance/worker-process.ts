/**
 * Counter workers in one process: `worker-process.js ENDPOINTS DIRECTORY WORKERS ROUNDS WORK_MS`.
 * Prints `ready` once connected and starts when stdin closes. Then prints its failures by code as
 * one JSON line, and exits with 0 if all writes were made.
 */
import { once } from 'node:events';
import { connect } from '../../../src/client/index.js';
import { CounterFile } from './counter-file.js';
import { addAll } from './counter-worker.js';

const [endpoints = '', directory = '', workers = '', rounds = '', workMs = ''] =
  process.argv.slice(2);
const client = await connect({ endpoints: endpoints.split(','), deadlineMs: 60_000 });
console.log('ready');
await once(process.stdin.resume(), 'end');
const file = new CounterFile(directory);
const work = { clients: [client], file, rounds: Number(rounds), workMs: Number(workMs) };
const failures = await addAll(work, Number(workers));
await client.close();
console.log(JSON.stringify(Object.fromEntries(failures)));
