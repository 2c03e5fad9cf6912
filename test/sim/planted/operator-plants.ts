/** Bugs to plant in the commands of operators and guards. */
import { AIM_EVERY, MANY_RULES_EVERY } from '../plan.js';
import type { Plant } from './plants.js';

const FORCE = 'core/locks/commands/force-release.ts';

export const OPERATOR_PLANTS: readonly Plant[] = [
  {
    name: 'operators: a force-release hands over with the next entry that looks',
    file: FORCE,
    find: 'if (isNamed) endLease(state, meant, LeaseEnd.Forced);',
    replace: 'if (isNamed) endClaim(state, meant, LeaseEnd.Forced);',
  },
  {
    name: 'operators: the barrier token is that of the next grant',
    file: FORCE,
    find: 'outcome.revision = state.revision + 1;',
    replace: 'outcome.revision = state.revision + 2;',
  },
  {
    name: 'operators: a force-release does not look which token is meant',
    file: FORCE,
    find: 'const isNamed = command.token !== -1 || command.hasLease;',
    replace: 'const isNamed = command.hasLease;',
  },
  {
    name: 'operators: a refused force-release ends the lease',
    file: FORCE,
    find: 'outcome.code = OutcomeCode.Conflict;',
    replace:
      'outcome.code = OutcomeCode.Conflict;\n' +
      '    if (first !== NONE) endLease(state, first, LeaseEnd.Forced);',
  },
  {
    name: 'operators: a force-release looks at a lock that is not settled',
    every: AIM_EVERY['overdue leases'],
    file: FORCE,
    find: 'if (lock !== NONE) expireLockIfDue(state, lock);',
    replace: 'if (lock < NONE) expireLockIfDue(state, lock);',
  },
  {
    name: 'operators: a disabled prefix covers itself alone',
    file: 'core/locks/tables/disabled-names.ts',
    find: '(rule.isPrefix ? length < ruled : length !== ruled)',
    replace: '(length !== ruled)',
  },
  {
    name: 'operators: a disabled name does not hand over to who waits',
    file: 'core/locks/grants/hand-over.ts',
    find: '  if (wait === NONE) locks.becomeIdle(lock);',
    replace:
      '  if (wait !== NONE && state.disabled.count > 0) return revision;\n' +
      '  if (wait === NONE) locks.becomeIdle(lock);',
  },
  {
    name: 'operators: enabling takes away the wrong rule',
    every: MANY_RULES_EVERY,
    file: 'core/locks/commands/admin.ts',
    find: 'disabled.remove(rule);',
    replace: 'disabled.remove(disabled.at(0));',
  },
  {
    name: 'operators: an expelled session keeps its leases',
    file: 'core/locks/commands/sessions.ts',
    find: 'yield* endAll(state, session, OutcomeCode.SessionExpired, LeaseEnd.Forced);',
    replace: '',
  },
  {
    name: 'operators: a repeated force-release is carried out again',
    file: 'core/locks/commands/admin.ts',
    find: '  storeResult(state, command, outcome);',
    replace: '  if (outcome.code !== OutcomeCode.Ok) storeResult(state, command, outcome);',
  },
  {
    name: 'operators: a snapshot forgets what is disabled',
    file: 'core/locks/snapshot/writer.ts',
    find: 'position < disabled.count;',
    replace: 'position < 0 * disabled.count;',
  },
  {
    name: 'operators: rules are not in the digest, and one is lost by a snapshot',
    every: MANY_RULES_EVERY,
    file: 'core/locks/snapshot/writer.ts',
    find: '0; position < disabled.count;',
    replace: '1; position < disabled.count;',
    also: [
      {
        file: 'core/locks/state-digest.ts',
        find: 'state.disabled.addTo(sum, hash);',
        replace: '',
      },
    ],
  },
];
