/**
 * How holders use the guarded resource: they read, and later write what they computed from that.
 * They do not look at their lease first, because the guard alone has to keep their updates safe.
 */
import type { Lease } from '../../../src/client/lease/lease.js';
import { fencesOf } from '../../../src/guards/fence.js';
import type { Caller } from './caller.js';

const US_PER_MS = 1_000;
/** The share of accesses that are held up on their way, and for how long at most. */
const DELAYED_SHARE = 0.03;
const DELAYED_MS_MAX = 1_200;

/** By lock, the version that a holder has read. A lock whose guard refused the read is absent. */
export type Reading = ReadonlyMap<string, number>;

/** Runs `access` at the resource after a network delay, unless the process is killed before. */
function atResource({ world, process, scene }: Caller, access: () => void): Promise<void> {
  const isDelayed = world.chance(DELAYED_SHARE);
  const delayUs = world.between(100, isDelayed ? DELAYED_MS_MAX * US_PER_MS : 2_000);
  return new Promise((resolve) => {
    scene.world.after(delayUs, () => {
      if (!process.isKilled) access();
      process.deliver(resolve);
    });
  });
}

/** Reads the values of all locks of `lease`. Guards take no semaphore and no best-effort lease. */
export async function readGuarded(caller: Caller, lease: Lease): Promise<Reading> {
  const { scene, process, calls } = caller;
  const reading = new Map<string, number>();
  const canFence = lease.mode !== 'semaphore' && lease.fencing === 'required';
  if (!scene.plan.hasPrimitives || !canFence) return reading;
  const fences = fencesOf(lease);
  await atResource(caller, () => {
    for (const fence of fences) {
      const version = scene.resource.read(process.id, fence);
      if (version !== undefined) reading.set(fence.lock, version);
      calls.note(`reads ${fence.lock} with ${fence.kind} ${fence.token}: ${version ?? 'refused'}`);
    }
  });
  return reading;
}

/** Writes under the present fence of `lease`. A shared one is a mistake that the guard refuses. */
export async function writeGuarded(caller: Caller, lease: Lease, reading: Reading): Promise<void> {
  const { scene, process, calls } = caller;
  if (reading.size === 0) return;
  const fences = fencesOf(lease);
  await atResource(caller, () => {
    for (const fence of fences) {
      const basedOn = reading.get(fence.lock);
      if (basedOn === undefined) continue;
      const result = scene.resource.write(process.id, fence, basedOn) ? 'accepted' : 'refused';
      calls.note(`writes ${fence.lock} with ${fence.kind} ${fence.token}: ${result}`);
    }
  });
}

/** Reads, works for `workMs`, and writes. */
export async function updateGuarded(caller: Caller, lease: Lease, workMs: number): Promise<void> {
  const reading = await readGuarded(caller, lease);
  await caller.process.sleep(workMs);
  await writeGuarded(caller, lease, reading);
}
