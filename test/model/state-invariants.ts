/**
 * Invariants of the state between two entries. They are checked on the naive machine, with which
 * the production machine has just been compared.
 */

import { isEligible } from './naive-grants.js';
import type { NaiveMachine } from './naive-machine.js';
import { waitDeadline } from './naive-records.js';

function demand(holds: boolean, rule: string): void {
  if (!holds) throw new Error(rule);
}

export function checkState(machine: NaiveMachine): void {
  const { waits, sessions, free, idle, locks, now } = machine;
  const records = [...free.values(), ...sessions.flatMap(({ table }) => [...table.values()])];
  const pending = records.filter(({ state }) => state === 'pending');
  demand(pending.length === waits.length, 'every pending result has a queue entry');
  for (const wait of waits) {
    demand(pending.includes(wait.request), `the wait at ${wait.place} has a pending result`);
    const isStuck = now < waitDeadline(wait) && isEligible(machine, wait);
    demand(!isStuck, `the wait at ${wait.place} is not left waiting when it could be granted`);
  }
  const used = new Set(
    [...machine.leases, ...machine.delays, ...waits].flatMap((one) => one.names),
  );
  for (const lock of locks) {
    demand(idle.includes(lock) !== used.has(lock.name), `${lock.name} is either idle or in use`);
  }
}
