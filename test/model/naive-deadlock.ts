/** Deadlock as plain fixpoints, and a check that a reported cycle is real. */

import { OutcomeCode } from '../../src/schema/errors.js';
import { Mode } from '../../src/schema/primitives.js';
import type { ModelCommand, ModelOutcome } from './model-types.js';
import { fits } from './naive-grants.js';
import type { NaiveMachine } from './naive-machine.js';
import { type Claim, leaseDeadline, waitDeadline } from './naive-records.js';

/** Empty for a claim without an owner. */
function ownerOf({ principal, options }: Claim): string {
  return options.owner === undefined ? '' : `${principal}\t${options.owner}`;
}

/** The live leases, and the live waits in the order of their places with `asked` last. */
function liveClaims(machine: NaiveMachine, asked: Claim): { leases: Claim[]; waits: Claim[] } {
  return {
    leases: machine.leases.filter((lease) => machine.now < leaseDeadline(lease)),
    waits: [...machine.waits.filter((wait) => machine.now < waitDeadline(wait)), asked],
  };
}

/** The waits that are blocked while the owner of `asked` releases nothing. */
function blockedWaits(leases: Claim[], waits: Claim[], asked: Claim): Set<Claim> {
  let keepers = new Set([...leases, ...waits].map(ownerOf));
  for (;;) {
    const { blocked, owners } = spread(leases, waits, asked, keepers);
    if (owners.size === keepers.size) return blocked;
    keepers = owners;
  }
}

/** The blocked waits and owners, if the owners `keepers` return no permits. */
function spread(leases: Claim[], waits: Claim[], asked: Claim, keepers: ReadonlySet<string>) {
  const blocked = new Set<Claim>();
  const owners = new Set([ownerOf(asked)]);
  const isBlockedAt = (wait: Claim, name: string): boolean => {
    const isHere = ({ names }: Claim): boolean => names.includes(name);
    const ahead = waits.slice(0, waits.indexOf(wait)).filter(isHere);
    if (ahead.some((one) => blocked.has(one))) return true;
    const claimsOf = (whose: ReadonlySet<string>): Claim[] =>
      [...leases.filter(isHere), ...ahead].filter((one) => whose.has(ownerOf(one)));
    if (claimsOf(owners).length === 0) return false;
    return !fits(wait.options, claimsOf(wait.options.mode === Mode.Semaphore ? keepers : owners));
  };
  for (;;) {
    const next = waits.find((wait) => {
      return !blocked.has(wait) && wait.names.some((name) => isBlockedAt(wait, name));
    });
    if (next === undefined) return { blocked, owners };
    blocked.add(next);
    if (ownerOf(next) !== '') owners.add(ownerOf(next));
  }
}

/**
 * A second opinion that knows no cycles: lets every wait go on that fits what is left, and every
 * owner release that no longer waits. Returns the waits that never go on.
 */
function stuckWaits(leases: Claim[], waits: Claim[]): Claim[] {
  for (let stuck = waits; ; ) {
    const keepers = new Set(stuck.map(ownerOf).filter((owner) => owner !== ''));
    const left = stuck.filter((wait) => {
      return wait.names.some((name) => {
        const isHere = ({ names }: Claim): boolean => names.includes(name);
        const ahead = waits.slice(0, waits.indexOf(wait)).filter(isHere);
        const kept = [...leases.filter(isHere), ...ahead].filter((one) =>
          keepers.has(ownerOf(one)),
        );
        return ahead.some((one) => stuck.includes(one)) || !fits(wait.options, kept);
      });
    });
    if (left.length === stuck.length) return stuck;
    stuck = left;
  }
}

/** Whether `asked` would be blocked at the end of its queues. */
export function isDeadlock(machine: NaiveMachine, asked: Claim): boolean {
  if (ownerOf(asked) === '') return false;
  const { leases, waits } = liveClaims(machine, asked);
  const isBlocked = blockedWaits(leases, waits, asked).has(asked);
  const isStuck = stuckWaits(leases, waits).includes(asked);
  // An upgrade is not checked, so the wait may be stuck behind a deadlock that it did not close.
  const isFirst = stuckWaits(leases, waits.slice(0, -1)).length === 0;
  if (isBlocked !== isStuck && (isBlocked || isFirst)) {
    throw new Error(`the rules ${isBlocked ? 'refuse a wait that can end' : 'miss a deadlock'}`);
  }
  const isByOthers = !spread(leases, waits, asked, new Set([ownerOf(asked)])).blocked.has(asked);
  if (isBlocked && isByOthers) machine.note('deadlock over the permits of several owners');
  return isBlocked;
}

/** Several cycles may be right, so outcomes are compared without theirs. */
export function withoutCycle(outcome: ModelOutcome): ModelOutcome {
  return outcome.code === OutcomeCode.Deadlock ? { ...outcome, blob: '', ttlMs: 0 } : outcome;
}

/** The owners that hold `name` or are ahead of `wait` there, also through the sets ahead of it. */
function awaitedOwners(leases: Claim[], waits: Claim[], wait: Claim, name: string): string[] {
  const ahead = waits.slice(0, waits.indexOf(wait)).filter(({ names }) => names.includes(name));
  const direct = [...leases.filter(({ names }) => names.includes(name)), ...ahead].map(ownerOf);
  const further = ahead.flatMap((set) => {
    const others = set.names.filter((other) => other !== name);
    return others.flatMap((other) => awaitedOwners(leases, waits, set, other));
  });
  return [...new Set([...direct, ...further])];
}

/**
 * What is wrong with the cycle of a fresh DEADLOCK, or an empty string. Each step must be a blocked
 * wait that the step before it waits for, and only the caller's principal may be shown.
 */
export function cycleFault(
  machine: NaiveMachine,
  command: ModelCommand,
  { code, replay, blob, ttlMs: length }: ModelOutcome,
): string {
  if (code !== OutcomeCode.Deadlock || replay) return '';
  const { principal, name = '', moreNames = [], owner = '', mode = 0, capacity = 0 } = command;
  const options = { owner, mode, capacity, permits: command.permits ?? 1 };
  const asked = { principal, names: [name, ...moreNames], options };
  const { leases, waits } = liveClaims(machine, asked);
  const blocked = [...blockedWaits(leases, waits, asked)];
  const lines = blob.split('\n').filter((line) => line !== '');
  const isCut = lines.length < length && blob.length > 1_024;
  if (lines.length !== length && !isCut) return `${lines.length} lines for ${length} steps`;
  let awaited: string[] = [];
  for (const [at, line] of lines.entries()) {
    const candidates = at === 0 ? [asked] : blocked.filter((one) => awaited.includes(ownerOf(one)));
    awaited = candidates.flatMap((wait) => {
      const isOwn = wait.principal === principal;
      const names = wait.names.filter((lock) => {
        return line === (isOwn ? `${wait.options.owner ?? ''}\t${lock}` : '\t');
      });
      return names.flatMap((lock) => awaitedOwners(leases, waits, wait, lock));
    });
    if (awaited.length === 0) return `step ${at} is no blocked wait that is waited for`;
  }
  machine.note(`cycle of ${Math.min(length, 3)}`);
  if (lines.includes('\t')) machine.note('cycle through another principal');
  return isCut || awaited.includes(ownerOf(asked)) ? '' : 'it does not lead back to the caller';
}
