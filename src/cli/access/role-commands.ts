/** `holdfast auth role …` and `auth verbs`: what roles grant, and what can be granted. */
import type { Rule, Verb } from '../../client/index.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
  type OptionSpec,
} from '../../ops/terminal/command.js';
import { anyText, optional, toggle } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { GRANTABLE_VERBS, VERB_ROWS } from '../../schema/verbs.js';
import { prefixCell, prefixText } from '../../views/prefix-text.js';
import {
  CHANGE_OPTIONS,
  changing,
  collect,
  printChange,
  printList,
  reading,
  splitNames,
} from './access-command.js';

/** The prefix of a rule, and its verbs. */
export function ruleCells({ prefix, verbs }: Rule): string[] {
  return [prefixCell(prefix), verbs.join()];
}

/** `verbs` is undefined if none are given. */
function readRule(input: CommandInput): { role: string; verbs?: Verb[]; prefix: string } {
  const [role = '', ...words] = input.args;
  const prefix = input.text('prefix') ?? '';
  return { role, prefix, ...(words.length > 0 && { verbs: splitNames(words) as Verb[] }) };
}

function describeRule(verbs: readonly string[] | undefined, prefix: string): string {
  const where = prefix === '' ? 'everywhere' : `on ${prefixText(prefix)}`;
  return `${verbs?.join(', ') ?? 'the verbs granted'} ${where}`;
}

async function grant(input: CommandInput): Promise<number> {
  const { role, verbs = [], prefix } = readRule(input);
  if (verbs.length === 0) throw new OptionError('VERB', 'is required; see holdfast auth verbs');
  const change = await changing(input, (client, why) =>
    client.auth.grant(role, { verbs, prefix, wide: WIDE.read(input) }, why),
  );
  const done = `role ${role} has ${describeRule(verbs, prefix)}`;
  return printChange(input, change, { role, verbs, prefix }, done);
}

async function revoke(input: CommandInput): Promise<number> {
  const { role, ...rule } = readRule(input);
  const change = await changing(input, (client, why) => client.auth.revoke(role, rule, why));
  const done = `role ${role} has lost ${describeRule(rule.verbs, rule.prefix)}`;
  return printChange(input, change, { role, verbs: null, ...rule }, done);
}

async function remove(input: CommandInput): Promise<number> {
  const [role = ''] = input.args;
  const change = await changing(input, (client, why) => client.auth.removeRole(role, why));
  return printChange(input, change, { role }, `role ${role} is removed`);
}

async function list(input: CommandInput): Promise<number> {
  const roles = await reading(input, (client, deadline) => collect(client.auth.roles(deadline)));
  const rows = roles.flatMap(({ name, rules }) =>
    rules.length === 0 ? [[name, '-', '-']] : rules.map((rule) => [name, ...ruleCells(rule)]),
  );
  const json = roles.map(({ name, rules }) => ({ role: name, rules }));
  return printList(input, 'roles', json, [['role', 'prefix', 'verbs'], ...rows]);
}

async function listVerbs(input: CommandInput): Promise<number> {
  const json = GRANTABLE_VERBS.map((verb) => {
    const { scope, meaning, includesRead = false, includesStatus = false } = VERB_ROWS[verb];
    return { verb, scope, includes_read: includesRead, includes_status: includesStatus, meaning };
  });
  const rows = json.map(({ verb, scope, includes_read, includes_status, meaning }) => {
    const included = [includes_read && 'read', includes_status && 'status'].filter(Boolean);
    const allows =
      included.length === 0 ? meaning : `${meaning}; includes ${included.join(' and ')}`;
    return [verb, scope === 'name' ? 'a prefix' : 'the cluster', allows];
  });
  return printList(input, 'verbs', json, [['verb', 'granted on', 'allows'], ...rows]);
}

const ROLE = { name: 'ROLE', summary: 'the role', isRequired: true };
const VERBS = {
  name: 'VERB',
  summary: 'see `auth verbs`; commas separate too',
  isList: true,
  choices: GRANTABLE_VERBS,
};
const PREFIX: OptionSpec = {
  ...optional('prefix', anyText('PREFIX'), 'the locks whose names start with it'),
  repeatAdvice: 'Give one prefix in each command',
};
export const WIDE = toggle('wide', 'allow no prefix, or one with a * or without a final separator');

export const roleCommands: readonly CommandSpec[] = [
  {
    path: ['auth', 'role', 'grant'],
    scope: 'all',
    summary: 'add verbs under a prefix to a role, which is created if it does not exist',
    details:
      'A verb on locks needs a prefix that ends with a separator, because jobs also covers ' +
      'jobs-finance/. A verb that concerns the whole cluster, such as status, takes no prefix.',
    arguments: [ROLE, { ...VERBS, isRequired: true }],
    options: [PREFIX, WIDE, ...CHANGE_OPTIONS],
    examples: [
      { args: 'auth role grant jobs lock list watch --prefix jobs/', description: 'a service' },
      { args: 'auth role grant monitor status metrics', description: 'a role for Prometheus' },
      { args: 'auth role grant reader list --wide', description: 'every lock' },
    ],
    run: grant,
  },
  {
    path: ['auth', 'role', 'revoke'],
    scope: 'all',
    summary: 'take back verbs that a role was granted under exactly this prefix',
    details: 'Without VERB it takes back all of them. Watches that are no longer allowed end.',
    arguments: [ROLE, { ...VERBS, isRequired: false }],
    options: [PREFIX, ...CHANGE_OPTIONS],
    examples: [{ args: 'auth role revoke jobs list --prefix jobs/', description: 'one verb' }],
    run: revoke,
  },
  {
    path: ['auth', 'role', 'remove'],
    scope: 'all',
    summary: 'remove a role that nobody has',
    arguments: [ROLE],
    options: CHANGE_OPTIONS,
    examples: [{ args: 'auth role remove jobs', description: 'with all its rules' }],
    run: remove,
  },
  {
    path: ['auth', 'role', 'list'],
    scope: 'copy',
    summary: 'list the roles with their rules',
    arguments: [],
    options: CLUSTER_OPTIONS,
    examples: [{ args: 'auth role list', description: 'a line for each rule' }],
    run: list,
  },
  {
    path: ['auth', 'verbs'],
    scope: 'local',
    summary: 'list the verbs that a role can grant',
    arguments: [],
    options: [],
    examples: [{ args: 'auth verbs', description: 'needs no cluster' }],
    run: listVerbs,
  },
];
