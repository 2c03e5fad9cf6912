/** Callers that pass leases on through a queue, which delivers each ticket twice. */
import type { AcquireOptions } from '../../../src/client/options.js';
import type { Caller } from './caller.js';
import { LOSS_CODES } from './checkers/calls.js';
import { updateGuarded } from './guarded-work.js';
import { plainAttempt, release, take } from './lock-workload.js';
import { pick } from './plan.js';

export async function sendTicket(caller: Caller): Promise<void> {
  const { world, calls, scene } = caller;
  const options = { detachable: true, ttlMs: pick(world, [1_000, 2_500]), waitMs: 600 };
  const attempt = { ...plainAttempt(caller, caller.sharedLock(), options), mayEnd: true };
  const lease = await take(caller, attempt);
  if (lease === undefined) return;
  await updateGuarded(caller, lease, world.between(0, 50));
  const deadlineMs = caller.drawDeadlineMs();
  const spec = { what: `detach token ${lease.token}`, deadlineMs, ownCodes: () => LOSS_CODES };
  scene.abandonedTags.add(attempt.tag);
  const ticket = await calls.call(spec, () => lease.detach({ deadlineMs }));
  const job = ticket && { ticket, tag: attempt.tag, name: attempt.name };
  if (job) scene.tickets.push(job, job);
  // After a detach, this must free nothing.
  await release(caller, attempt, lease);
}

export async function resumeTicket(caller: Caller): Promise<void> {
  const { world, client, calls, scene } = caller;
  const job = scene.tickets.pop();
  if (job === undefined) return;
  const deadlineMs = caller.drawDeadlineMs();
  const ownCodes = () => ['STALE_TICKET', ...(calls.isClosing ? ['UNKNOWN_OUTCOME'] : [])];
  const spec = { what: `resume ${job.tag}`, deadlineMs, ownCodes };
  const lease = await calls.call(spec, () => client.resume(job.ticket, { deadlineMs }));
  if (lease === undefined) return;
  caller.receive(lease, { mode: lease.mode } as AcquireOptions);
  await updateGuarded(caller, lease, pick(world, [10, 300, 1_500]));
  caller.forecast(lease);
  await release(caller, { ...job, options: { deadlineMs, waitMs: 0 }, mayEnd: true }, lease);
}
