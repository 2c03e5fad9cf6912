/**
 * Checks that a held lease gives a reentrant acquire all that it asks for. Such an acquire sends
 * nothing, so each condition that the cluster would have checked is checked here, or refused.
 */
import type { ClientContext } from '../context.js';
import { badRequest, ErrorCode, HoldfastError } from '../errors.js';
import { optionOfField } from '../field-options.js';
import type { KeptOptions } from '../lease/kept-options.js';
import type { OwnedLease } from '../lease/owned-lease.js';
import type { AcquirePlan } from '../options.js';
import { elapsedMs } from '../time/clock.js';
import { cancelled } from './acquire-plan.js';

/** Throws the reason why `plan` cannot enter `lease`. Queueing instead would wait for itself. */
export function checkReentry(context: ClientContext, lease: OwnedLease, plan: AcquirePlan): void {
  const { name, names = [name] } = plan;
  if (plan.signal?.aborted === true) throw cancelled(plan, 'none');
  if (!lease.hold.isLive) {
    throw lease.hold.error ?? new HoldfastError(ErrorCode.LeaseExpired, { outcome: 'none' });
  }
  const missing = names.find((each) => !lease.has(each));
  if (missing !== undefined) {
    throw badRequest('names', `the ${lease.description} cannot be entered: it lacks ${missing}`);
  }
  checkMode(lease, plan.keptOptions);
  checkTimes(lease, plan);
  const { expectedRevision, notAfter } = plan.fields;
  if (expectedRevision != null) checkRevision(lease, names, expectedRevision);
  if (notAfter != null) checkNotAfter(context, notAfter);
}

function checkMode({ mode, keptOptions, description }: OwnedLease, asked: KeptOptions): void {
  const hasPermits =
    asked.capacity === keptOptions.capacity && asked.permits <= keptOptions.permits;
  if (hasPermits && (asked.mode === mode || mode === 'exclusive')) return;
  const held = modeText({ ...keptOptions, mode });
  const message = `the ${description} is ${held}, which does not cover ${modeText(asked)}`;
  const details = { capacity: keptOptions.capacity };
  throw new HoldfastError(ErrorCode.ModeMismatch, { message, details });
}

function modeText({ mode, permits, capacity }: KeptOptions): string {
  return mode === 'semaphore' ? `${permits} of ${capacity} permits` : mode;
}

function checkTimes(lease: OwnedLease, { keptOptions: asked, fields }: AcquirePlan): void {
  const { keptOptions, holdMsMax, description } = lease;
  const refuse = (field: string, held: number, wanted: number): never => {
    const has = held === 0 ? `no ${optionOfField(field)}` : `${optionOfField(field)} ${held}`;
    const why = `the ${description} has ${has}, which does not cover ${wanted}`;
    const message = `${why}; give the option to the outermost acquire`;
    const details = { field, capacity: keptOptions.capacity };
    throw new HoldfastError(ErrorCode.ModeMismatch, { message, details });
  };
  if (asked.holdMsMin > keptOptions.holdMsMin)
    refuse('hold_ms_min', keptOptions.holdMsMin, asked.holdMsMin);
  if (asked.lockDelayMs > keptOptions.lockDelayMs) {
    refuse('lock_delay_ms', keptOptions.lockDelayMs, asked.lockDelayMs);
  }
  if (fields.holdMsMax != null && (holdMsMax === 0 || holdMsMax > fields.holdMsMax)) {
    refuse('hold_ms_max', holdMsMax, fields.holdMsMax);
  }
}

/** While a lease is exclusive, the last revision of each of its locks is that of the grant. */
function checkRevision(lease: OwnedLease, names: readonly string[], expected: number): void {
  const last = lease.revision + Math.max(...names.map((name) => lease.names.indexOf(name)));
  if (expected < last) {
    const message = `${lease.name} was granted at revision ${last}, after the expected ${expected}`;
    throw new HoldfastError(ErrorCode.Conflict, { message });
  }
  if (lease.mode === 'exclusive') return;
  const why = `others may change the revision while the ${lease.description} is ${lease.mode}`;
  throw badRequest('expected_revision', `a reentrant acquire cannot compare it: ${why}`);
}

function checkNotAfter({ clock, sample }: ClientContext, notAfterMs: number): void {
  if (sample === undefined) return;
  const nowMs = sample.clusterTimeMs + elapsedMs(clock, sample.sentAt, clock.read());
  if (nowMs < notAfterMs) return;
  const message = `notAfterMs is ${notAfterMs}, which cluster time may have passed`;
  throw new HoldfastError(ErrorCode.DeadlinePassed, { message, outcome: 'none' });
}
