/** Deadlock as a plain fixpoint, and a check that a reported cycle is real. */

import { OutcomeCode } from '../../src/schema/errors.js';
import type { ModelCommand, ModelOutcome } from './model-types.js';
import { fits } from './naive-grants.js';
import type { NaiveMachine } from './naive-machine.js';
import { type Claim, leaseDeadline, waitDeadline } from './naive-records.js';

/** Empty for a claim without an owner. */
function ownerOf({ principal, terms }: Claim): string {
  return terms.owner === undefined ? '' : `${principal}\t${terms.owner}`;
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
  const blocked = new Set<Claim>();
  const owners = new Set([ownerOf(asked)]);
  const isBlockedAt = (wait: Claim, name: string): boolean => {
    const isHere = ({ names }: Claim): boolean => names.includes(name);
    const ahead = waits.slice(0, waits.indexOf(wait)).filter(isHere);
    const kept = [...leases.filter(isHere), ...ahead].filter((one) => owners.has(ownerOf(one)));
    return ahead.some((one) => blocked.has(one)) || !fits(wait.terms, kept);
  };
  for (;;) {
    const next = waits.find((wait) => {
      return !blocked.has(wait) && wait.names.some((name) => isBlockedAt(wait, name));
    });
    if (next === undefined) return blocked;
    blocked.add(next);
    if (ownerOf(next) !== '') owners.add(ownerOf(next));
  }
}

/** Whether `asked` would be blocked at the end of its queues. */
export function isDeadlock(machine: NaiveMachine, asked: Claim): boolean {
  if (ownerOf(asked) === '') return false;
  const { leases, waits } = liveClaims(machine, asked);
  return blockedWaits(leases, waits, asked).has(asked);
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
  const terms = { owner, mode, capacity, permits: command.permits ?? 1 };
  const asked = { principal, names: [name, ...moreNames], terms };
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
        return line === (isOwn ? `${wait.terms.owner ?? ''}\t${lock}` : '\t');
      });
      return names.flatMap((lock) => awaitedOwners(leases, waits, wait, lock));
    });
    if (awaited.length === 0) return `step ${at} is no blocked wait that is waited for`;
  }
  machine.note(`cycle of ${Math.min(length, 3)}`);
  if (lines.includes('\t')) machine.note('cycle through another principal');
  return isCut || awaited.includes(ownerOf(asked)) ? '' : 'it does not lead back to the caller';
}
