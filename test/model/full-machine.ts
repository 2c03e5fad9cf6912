/**
 * A production machine with a record of every kind, built from a log that must never change. Its
 * digest stands in for that of a disk written by an earlier version.
 */

import { CommandKind } from '../../src/schema/commands.js';
import { smallSettings } from './drafts.js';
import type { AccessFields, ModelCommand } from './model-types.js';
import { ProductionMachine } from './production-machine.js';

/** A machine with a record of every kind but a rule of Disable. Its last revision is 4. */
export function fullMachine(): ProductionMachine {
  const machine = new ProductionMachine(smallSettings());
  machine.apply(10, [
    { kind: CommandKind.SessionOpen, principal: 1, request: { kind: 'free', id: 'open' } },
    {
      kind: CommandKind.Acquire,
      principal: 1,
      request: { kind: 'free', id: 'first' },
      name: 'a',
      metadata: 'who',
    },
    {
      kind: CommandKind.Acquire,
      principal: 1,
      request: { kind: 'free', id: 'second' },
      name: 'a',
      waitMs: 1_000,
    },
    { kind: CommandKind.Acquire, principal: 1, request: { kind: 'free', id: 'third' }, name: 'b' },
    { kind: CommandKind.Release, principal: 1, request: { kind: 'none' }, lease: 3 },
  ]);
  return machine;
}

export function disable(name: string, isPrefix: boolean, id: string): ModelCommand {
  const request = { kind: 'free', id } as const;
  const said = { owner: 'ops', metadata: `no more of ${name}` };
  return { kind: CommandKind.Disable, principal: 2, request, name, isPrefix, ...said };
}

export function enable(name: string, isPrefix: boolean, id: string): ModelCommand {
  return { ...disable(name, isPrefix, id), kind: CommandKind.Enable };
}

/** A command of feature level 4. */
export function change(kind: number, id: string, access: AccessFields = {}): ModelCommand {
  const request = { kind: 'free', id } as const;
  return { kind, principal: 1, request, owner: 'ops', metadata: 'why', access };
}

/** These leave an access record of every kind, and authentication on. They must never change. */
export const ACCESS_CHANGES: readonly ModelCommand[] = (
  [
    [CommandKind.RoleGrant, { subject: 'jobs', verbs: 'lock,watch', rulePrefix: 'ä/' }],
    [CommandKind.PrincipalSet, { subject: 'gone' }],
    [CommandKind.PrincipalRemove, { subject: 'gone' }],
    [CommandKind.PrincipalSet, { subject: 'root', roles: 'jobs,admin', tenant: 'ops' }],
    [CommandKind.TokenAdd, { subject: 'root', tokenHash: 'a7'.repeat(32), expiresAt: 2 ** 41 }],
    [CommandKind.QuotaSet, { scope: 'tenant', subject: 'ops', rateMax: 5, leasesMax: 0 }],
    [CommandKind.SettingsSet, { changes: 'tls=required,sessionResultsMax=77' }],
    [CommandKind.AuthEnable, { roles: 'jobs' }],
  ] as const
).map(([kind, access], at) => change(kind, `access ${at}`, access));

/** What the three rules of machineWithRules answer. */
export const RULE_REVISIONS = [5, 6, 7] as const;

/** The same with three rules: a prefix, a longer one under it, a name. */
export function machineWithRules(): ProductionMachine {
  const machine = fullMachine();
  machine.apply(12, [
    disable('jobs/', true, 'rule 1'),
    disable('jobs/7', true, 'rule 2'),
    disable('exactly', false, 'rule 3'),
  ]);
  return machine;
}
