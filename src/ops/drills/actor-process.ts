/**
 * A lock holder in its own process (`actor-process.js PLAN`), which the drill controls over IPC and
 * can pause or disconnect. It exits when the channel closes.
 *
 * It writes on command without checking its lease, like a program that was paused right after the
 * check.
 */

import { once } from 'node:events';
import { connectWith } from '../../client/connect.js';
import type { Credentials } from '../../client/connection/credential-options.js';
import { dialWith } from '../../client/connection/tcp.js';
import { HoldfastError, type Lease } from '../../client/index.js';
import { SystemClock } from '../../client/time/clock.js';
import { messageOf } from '../../collections/error-message.js';
import { fenceOf, isStaleToken } from '../../guards/index.js';
import type { ActorInstruction, ActorMessage, ActorPlan } from './actor.js';
import { FaultyDialer } from './faulty-dialer.js';
import { Resource } from './resource.js';
import { monotonicMs } from './timeline.js';

const WAIT_MS = 60_000;

function send(message: ActorMessage): void {
  process.send?.(message);
}

function failureOf(error: unknown): ActorMessage {
  const code = error instanceof HoldfastError ? error.code : 'FAULT';
  const message = messageOf(error);
  return { type: 'failed', code, message };
}

/** Writes, and returns the outcome with the lease's state at that moment. */
function write(resource: Resource, lease: Lease, writer: string): ActorMessage {
  try {
    resource.write(fenceOf(lease), writer);
    return { type: 'wrote', state: lease.state };
  } catch (error) {
    if (!isStaleToken(error)) throw error;
    return { type: 'refused', offered: error.offered, seen: error.seen, state: lease.state };
  }
}

/** The clock is read last, so the result is never earlier than the lease's own deadline. */
function safeDeadlineMs(lease: Lease): number {
  const remainingMs = lease.remainingMs();
  return monotonicMs() + remainingMs;
}

async function carryOut(
  instruction: ActorInstruction,
  lease: Lease,
  resource: Resource,
  dialer: FaultyDialer,
): Promise<void> {
  switch (instruction.type) {
    case 'write':
      send(write(resource, lease, instruction.writer));
      return;
    case 'renew':
      // Only the renewal's frame contains the lease id.
      dialer.sent(Buffer.from(lease.leaseId, 'hex')).then((to) => send({ type: 'sent', to }));
      await lease.renew({ deadlineMs: instruction.deadlineMs });
      send({ type: 'renewed', token: lease.token });
      return;
    case 'release': {
      const { revision } = await lease.release();
      send({ type: 'released', revision });
      return;
    }
    case 'cut':
      dialer.cut();
      send({ type: 'cut', deadlineMs: safeDeadlineMs(lease) });
      return;
  }
}

const plan = JSON.parse(process.argv[2] ?? '') as ActorPlan;
process.on('disconnect', () => process.exit(0));
try {
  const [credentials] = (await once(process, 'message')) as [Credentials];
  const dialer = new FaultyDialer(plan.onlyNode, dialWith(credentials));
  const environment = { clock: new SystemClock(), dial: dialer.dial };
  const client = await connectWith({ endpoints: plan.endpoints, clientName: 'drill' }, environment);
  const resource = await Resource.open(plan.file, plan.isGuarded);
  const { lock, ttlMs, requestId } = plan;
  const lease = await client.acquire(lock, { ttlMs, waitMs: WAIT_MS, session: null, requestId });
  const { token, revision } = lease;
  send({ type: 'holds', token, revision });
  lease.signal.addEventListener('abort', () => {
    const { reason } = lease.signal;
    const code = reason instanceof HoldfastError ? reason.code : String(reason);
    send({ type: 'lost', code, atMs: monotonicMs() });
  });
  process.on('message', (instruction: ActorInstruction) => {
    carryOut(instruction, lease, resource, dialer).catch((error: unknown) =>
      send(failureOf(error)),
    );
  });
} catch (error) {
  send(failureOf(error));
}
