/**
 * Runs the noisy tenant on a thread of its own, so that its work does not delay the load that is
 * measured. It reports once it is prepared, starts at the first message and stops at the second.
 */
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { ErrorCode } from '../../src/schema/errors.js';
import { type Link, NoisyTenant } from '../../test/cluster/security/noisy-tenant.js';
import { Wire } from '../../test/cluster/security/wire.js';
import type { LoadCredentials } from '../cluster/secured.js';

export interface NoisyOptions extends LoadCredentials {
  readonly endpoint: string;
}

export interface NoisyCounts {
  /** Its complete passes through all commands. */
  rounds: number;
  /** By command number: the replies, and those that were LIMIT. */
  readonly answered: number[];
  readonly limited: number[];
}

const port = parentPort as MessagePort;
const { endpoint, ca, token } = workerData as NoisyOptions;
const counts: NoisyCounts = { rounds: 0, answered: [], limited: [] };
const wire = Wire.tcp(endpoint, ca);

const call: Link['call'] = async (operation) => {
  const reply = await wire.call(operation);
  if (wire.isClosed) throw new Error('the connection of the noisy tenant was closed');
  const kind = Number(operation[0]);
  counts.answered[kind] = (counts.answered[kind] ?? 0) + 1;
  if (reply.code === ErrorCode.Limit) counts.limited[kind] = (counts.limited[kind] ?? 0) + 1;
  wire.replies.length = 0;
  return reply;
};

const tenant = new NoisyTenant({ token, call, pause });
await wire.hello(token);
await tenant.prepare();
// This round has no quota yet, and lets the nodes compile the code of each command.
await tenant.round();
port.postMessage(counts);
await once(port, 'message');
let isOver = false;
port.once('message', () => {
  isOver = true;
});
while (!isOver) {
  await tenant.round(() => isOver);
  if (!isOver) counts.rounds += 1;
}
wire.close();
port.postMessage(counts);
