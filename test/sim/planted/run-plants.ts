/**
 * Bugs to plant in the fast path. The differential test must see each as a difference between the
 * paths, so a bug also removes the assertion that would end the node first.
 */
import type { Plant } from './plants.js';

const RULES = 'core/locks/runs/run-rules.ts';
const ADMISSION = 'replica/write/admit-run.ts';
const ROOM = 'replica/quotas/run-room.ts';
const IS_TAKEN = '!locks.isIdleAt(known)';
const HAS_HOLDER = 'locks.holder[known] !== NONE';
const HAS_WAITER = 'locks.waiters[known] !== 0';
const HAS_DELAY = 'locks.firstDelay[known] !== 0';

function plant(name: string, file: string, find: string, replace: string, asserted = ''): Plant {
  const also =
    asserted === '' ? [] : [{ file, find: `assert(${asserted}`, replace: 'assert(true' }];
  return { name: `runs: ${name}`, file, find, replace, also, scenario: 'paths', checker: 'paths' };
}

/** Makes a condition under which the fast path declines always false. */
function skip(name: string, file: string, condition: string, asserted = ''): Plant {
  return plant(name, file, condition, `(${condition} && Math.PI < 3)`, asserted);
}

function grantOver(what: string, checked: string[], asserted: string): Plant {
  return plant(`a grant over a ${what}`, RULES, IS_TAKEN, `(${checked.join(' || ')})`, asserted);
}

export const RUN_PLANTS: readonly Plant[] = [
  grantOver('holder', [HAS_WAITER, HAS_DELAY], 'locks.holder[lock] === NONE'),
  grantOver('waiter', [HAS_HOLDER, HAS_DELAY], 'locks.firstWait(lock) === NONE'),
  grantOver('delay', [HAS_HOLDER, HAS_WAITER], 'locks.firstDelay[lock] === 0'),
  skip('an overdue session is granted a lock', RULES, '!state.isDrained', 'deadline > now'),
  skip('an overdue lease is released', RULES, 'leases.deadlines.deadlineOf(lease) <= state.now'),
  skip('a release forgets the waiter', RULES, 'locks.firstWait(lock) !== NONE'),
  skip('anybody may release a lease', RULES, 'leases.principal[lease] !== principal'),
  skip('a lock of another shard is granted', RULES, '!shards.owns(bytes, nameOffset, nameBytes)'),
  skip('a disabled lock is granted', RULES, 'disabled.count > 0'),
  skip('a policy is ignored', RULES, 'access.policyOf(bytes, nameOffset, nameBytes) !== undefined'),
  skip('a retry is granted anew', RULES, 'sequence !== floor + 1'),
  skip(
    'the bound on leases is ignored',
    RULES,
    'counts.leases + counts.waits >= settings.leasesPerPrincipalMax',
  ),
  skip('access is not checked', ADMISSION, '!mayRunCommand(state, connection, row, command)'),
  skip('a paused lock is admitted', ADMISSION, 'isPaused(state)'),
  skip('the quota of a lock is ignored', ROOM, 'quota !== NO_QUOTA'),
  skip('the quota of waits is ignored', ROOM, 'command.waitMs > 0'),
  plant(
    'a stored grant fits any name',
    'core/locks/dedup/parameters.ts',
    '  hash.bytes(command.bytes, command.nameOffset, command.nameBytes);',
    '',
  ),
  plant('a rate is not charged', ADMISSION, 'accounts.length === 0', 'accounts.length >= 0'),
  plant('the quota of leases is ignored', ROOM, '(quota.leases ?? UNLIMITED)', 'UNLIMITED'),
  plant('a share is ignored', ROOM, '!account.hasShare', 'account.users >= 0'),
  plant('the memory bound is ignored', ROOM, 'freeBytes / ACQUIRE_BYTES_MAX', 'UNLIMITED'),
];
