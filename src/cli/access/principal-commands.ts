/** `holdfast auth principal …`: creates, changes, removes and lists principals. */
import { checkAccessName } from '../../client/access/requests.js';
import type { ListedPrincipal } from '../../client/index.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
  type OptionSpec,
} from '../../ops/terminal/command.js';
import { CliError } from '../../ops/terminal/exit-codes.js';
import { anyText, oneOf, optional, repeated } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { holdfastCommand } from '../../views/shell-quote.js';
import {
  asCreation,
  CHANGE_OPTIONS,
  changing,
  collect,
  completesAdd,
  printChange,
  printList,
  reading,
  splitNames,
} from './access-command.js';
import { tokenJson } from './token-commands.js';

const LOGIN = optional(
  'login',
  oneOf(['token', 'certificate', 'any'] as const, 'KIND'),
  'how it may log in: token, certificate or any',
);

async function put(input: CommandInput, mustBeNew: boolean): Promise<number> {
  const name = checkAccessName('principal', input.args[0] ?? '');
  const givenRoles = input.list('role');
  const givenTenant = input.text('tenant');
  const change = {
    roles: givenRoles.length === 0 ? undefined : [...new Set(splitNames(givenRoles))].sort(),
    tenant: givenTenant === '' ? null : givenTenant,
    login: LOGIN.read(input),
  };
  return changing(input, async (client, why, deadline) => {
    const all = await collect(client.auth.principals(deadline));
    const known = all.find((principal) => principal.name === name);
    const isRepeat = async (): Promise<boolean> =>
      `${known?.roles} ${known?.tenant}` === `${change.roles ?? []} ${change.tenant ?? null}` &&
      completesAdd(input, client, deadline, name, (shard) => shard.auth.principals(deadline));
    if (mustBeNew && known !== undefined && !(await isRepeat())) {
      const command = holdfastCommand('auth principal set', name);
      throw new CliError('PRINCIPAL_EXISTS', `${name} exists; change it with ${command}`);
    }
    if (!mustBeNew && known === undefined) {
      const command = holdfastCommand('auth principal add', name);
      throw new OptionError('NAME', `there is no principal ${name}; create it with ${command}`);
    }
    const setting = client.auth.setPrincipal(name, change, why);
    const made = await (known ? setting : setting.catch(asCreation));
    const { roles = known?.roles ?? [], tenant = known?.tenant ?? null } = change;
    const login = change.login === undefined ? '' : `; login: ${change.login}`;
    const has = `roles: ${roles.join(', ') || 'none'}; tenant: ${tenant ?? 'none'}${login}`;
    const json = { principal: name, created: known === undefined, roles, tenant };
    return printChange(
      input,
      made,
      json,
      `principal ${name} is ${known ? 'set' : 'added'}; ${has}`,
    );
  });
}

async function remove(input: CommandInput): Promise<number> {
  const [principal = ''] = input.args;
  const change = await changing(input, (client, why) =>
    client.auth.removePrincipal(principal, why),
  );
  return printChange(input, change, { principal }, `principal ${principal} is removed`);
}

function rowOf(principal: ListedPrincipal): string[] {
  const { name, number, tenant, roles, tokens, usage, login = 'any' } = principal;
  const counts = [tokens.length, usage.leases, usage.waits, usage.sessions, usage.results];
  const each = Object.entries(principal.numbers ?? {}).map((entry) => entry.join(':'));
  return [
    name,
    each.join() || String(number),
    tenant ?? '-',
    roles.join() || '-',
    ...counts.map(String),
    login,
  ];
}

async function list(input: CommandInput): Promise<number> {
  const all = await reading(input, (client, deadline) => collect(client.auth.principals(deadline)));
  const json = all.map(({ name, number, numbers, tenant, roles, tokens, usage, login = 'any' }) => {
    const named = { principal: name, number, ...(numbers && { numbers }) };
    return { ...named, tenant, roles, tokens: tokens.map(tokenJson), usage, login };
  });
  const heading = 'principal number tenant roles tokens leases waits sessions results login';
  const rows = [heading.split(' '), ...all.map(rowOf)];
  return printList(input, 'principals', json, rows, all.at(-1)?.missingShards);
}

const NAME = { name: 'NAME', summary: 'up to 64 letters, digits and . _ @ -', isRequired: true };
const OPTIONS: readonly OptionSpec[] = [
  repeated('role', anyText('ROLE,…'), 'all its roles; may be repeated; empty for none'),
  optional('tenant', anyText('TENANT'), 'the group whose quota it shares; empty for none'),
  LOGIN,
  ...CHANGE_OPTIONS,
];

export const principalCommands: readonly CommandSpec[] = [
  {
    path: ['auth', 'principal', 'add'],
    scope: 'all',
    summary: 'create a principal',
    details:
      'It logs in with a token from `auth token create`, or with a client certificate whose ' +
      'common name is NAME. If a CA of --tls-client-ca issues that certificate, give --login ' +
      'certificate. The role admin is built in; `auth role grant` creates others. Exits with 1 ' +
      'if the principal exists.',
    arguments: [NAME],
    options: OPTIONS,
    examples: [
      { args: 'auth principal add root --role admin', description: 'an administrator' },
      { args: 'auth principal add worker --role jobs --tenant shop', description: 'a service' },
    ],
    run: (input) => put(input, true),
  },
  {
    path: ['auth', 'principal', 'set'],
    scope: 'all',
    summary: 'change a principal’s roles, tenant or login',
    details:
      'The principal must exist. --role replaces all its roles. What is not named stays as it is.',
    arguments: [NAME],
    options: OPTIONS,
    examples: [{ args: 'auth principal set worker --role jobs,reader', description: 'two roles' }],
    run: (input) => put(input, false),
  },
  {
    path: ['auth', 'principal', 'remove'],
    scope: 'all',
    summary: 'remove a principal with its tokens, and end its connections',
    details: 'Its leases last until they expire. The last administrator cannot be removed.',
    arguments: [NAME],
    options: CHANGE_OPTIONS,
    examples: [{ args: 'auth principal remove worker', description: 'a retired service' }],
    run: remove,
  },
  {
    path: ['auth', 'principal', 'list'],
    scope: 'all',
    summary: 'list the principals with their roles and what they use',
    details:
      'Holders, waiters and events name a principal by its number. Each shard has its own ' +
      'numbers, so with shards they are listed as SHARD:NUMBER, and the use is that in all.',
    arguments: [],
    options: CLUSTER_OPTIONS,
    examples: [{ args: 'auth principal list', description: 'all principals' }],
    run: list,
  },
];
