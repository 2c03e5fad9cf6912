/**
 * `holdfast auth …`: shows and switches authentication, and recovers from a lost token. The
 * commands for principals, roles and tokens are in ../access.
 */

import path from 'node:path';
import type { Administrator, AuthStatus } from '../../client/index.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { CliError, ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, DIR, optional, toggle } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { formatTable } from '../../ops/terminal/output.js';
import { syncLines } from '../../views/sync-status.js';
import { CHANGE_OPTIONS, changing, printChange, reading } from '../access/access-command.js';
import { addCommand } from '../access/add-command.js';
import { bindingCommands, describeBindings } from '../access/binding-commands.js';
import { describePrivileged } from '../access/cautions.js';
import { issuerCommands } from '../access/issuer-commands.js';
import { principalCommands } from '../access/principal-commands.js';
import { roleCommands, ruleCells } from '../access/role-commands.js';
import { describeExpiry, isExpired, tokenCommands, tokenJson } from '../access/token-commands.js';
import { confirmAtTerminal } from '../confirm.js';

function describeAdministrator({ name, tokens }: Administrator): string {
  const each = tokens.map((token) => `token ${token.id} ${describeExpiry(token)}`);
  return `${name}: ${each.join(', ') || 'no token, so it needs a client certificate'}`;
}

async function status(input: CommandInput): Promise<number> {
  const found = await reading(input, (client, deadline) => client.auth.status(deadline));
  const { readSyncStatus } = await import('../status/shard-sync.js');
  const sync = await readSyncStatus(readClusterOptions(input));
  for (const line of sync ? syncLines(sync) : []) input.output.note(line);
  const { isAuthEnabled, anonymousRole, tls } = found;
  const administrators = found.administrators.map(({ name, tokens }) => {
    return { principal: name, tokens: tokens.map(tokenJson) };
  });
  const anonymous = anonymousRole === null ? 'are refused' : `have the role ${anonymousRole}`;
  const described = found.administrators.map(describeAdministrator);
  input.output.result(
    { auth_enabled: isAuthEnabled, anonymous_role: anonymousRole, tls, administrators },
    formatTable([
      ['authentication', isAuthEnabled ? 'on' : 'off'],
      ['anonymous callers', isAuthEnabled ? anonymous : 'may do everything'],
      ['tls', tls],
      ['administrators', described[0] ?? 'none'],
      ...described.slice(1).map((text) => ['', text]),
    ]),
  );
  return ExitCode.Ok;
}

async function whoAmI(input: CommandInput): Promise<number> {
  const caller = await reading(input, (client, deadline) => client.auth.whoAmI(deadline));
  const { isAuthEnabled, tokenId, ...rest } = caller;
  const { principal, number, tenant, roles, rules } = rest;
  const lines = formatTable([
    ['principal', `${principal} (number ${number})`],
    ...(isAuthEnabled ? [] : [['authentication', 'off: every caller may do everything']]),
    ...(tokenId === null ? [] : [['token', tokenId]]),
    ...(caller.subject === undefined ? [] : [['subject', caller.subject]]),
    ...(tenant === null ? [] : [['tenant', tenant]]),
    ...(isAuthEnabled ? [['roles', roles.join(', ') || 'none']] : []),
    ...(isAuthEnabled ? rules.map((rule) => ['rule', ruleCells(rule).join('  ')]) : []),
  ]);
  input.output.result({ auth_enabled: isAuthEnabled, ...rest, token_id: tokenId }, lines);
  return ExitCode.Ok;
}

/** An administrator needs a valid token, unless tls=required lets it use a client certificate. */
function demandAdministrator({ administrators, tls }: AuthStatus): void {
  const [first] = administrators;
  if (first === undefined) {
    const steps = 'holdfast auth principal add root --role admin; holdfast auth token create root';
    throw new CliError('NO_ADMINISTRATOR', `there is no administrator. Create one: ${steps}`);
  }
  const hasToken = administrators.some(({ tokens }) => !tokens.every(isExpired));
  if (hasToken || tls === 'required') return;
  const step = `holdfast auth token create ${first.name}`;
  throw new CliError('NO_ADMINISTRATOR', `no administrator has a valid token. Create one: ${step}`);
}

async function confirm(input: CommandInput): Promise<void> {
  if (await confirmAtTerminal(input, 'Can one of them log in? Turn authentication on?')) return;
  throw new OptionError('--yes', 'is required to confirm these administrators without a prompt');
}

async function enable(input: CommandInput): Promise<number> {
  const anonymousRole = input.text('anonymous-role') || undefined;
  const anonymous = anonymousRole === undefined ? 'are refused' : `have the role ${anonymousRole}`;
  return changing(input, async (client, why, deadline) => {
    const found = await client.auth.status(deadline);
    demandAdministrator(found);
    for (const each of found.administrators) {
      input.output.note(`administrator ${describeAdministrator(each)}`);
    }
    for (const line of await describePrivileged(client, deadline)) input.output.note(line);
    for (const line of await describeBindings(client, deadline)) input.output.note(line);
    if (found.anonymousRole !== null && found.anonymousRole !== anonymousRole) {
      input.output.note(`anonymous callers will lose the role ${found.anonymousRole}`);
    }
    await confirm(input);
    const administrators = found.administrators.map(({ name }) => name);
    const change = await client.auth.enable({ anonymousRole, administrators }, why);
    const json = { auth_enabled: true, anonymous_role: anonymousRole ?? null, administrators };
    return printChange(input, change, json, `authentication is on; anonymous callers ${anonymous}`);
  });
}

async function disable(input: CommandInput): Promise<number> {
  const change = await changing(input, (client, why) => client.auth.disable(why));
  const done = 'authentication is off; every caller may do everything';
  return printChange(input, change, { auth_enabled: false }, done);
}

async function recover(input: CommandInput): Promise<number> {
  const given = input.text('data');
  if (!given) throw new OptionError('--data', 'is required: the data directory of one member');
  const directory = path.resolve(given);
  const { recoverAccess } = await import('../../ops/recovery/lost-token.js');
  const { token, principal, nodeId, expiresAtMs } = recoverAccess(directory);
  const json = { token, principal, node_id: nodeId, expires_at: expiresAtMs, data: directory };
  input.output.result(json, [token]);
  input.output.note(
    `restart node ${nodeId}; the token is then valid for the administrator ${principal}, until ` +
      'an hour from now. Use it to create a lasting token, then run: ' +
      `holdfast auth principal remove ${principal}`,
  );
  return ExitCode.Ok;
}

export const authCommands: readonly CommandSpec[] = [
  {
    path: ['auth', 'status'],
    scope: 'copy',
    summary: 'show whether authentication is on, and who the administrators are',
    arguments: [],
    options: CLUSTER_OPTIONS,
    examples: [{ args: 'auth status', description: 'needs the verb auth' }],
    run: status,
  },
  {
    path: ['auth', 'whoami'],
    scope: 'copy',
    summary: 'show the principal of these credentials, and what it may do',
    arguments: [],
    options: CLUSTER_OPTIONS,
    examples: [{ args: 'auth whoami', description: 'check the token in HOLDFAST_AUTH_TOKEN' }],
    run: whoAmI,
  },
  {
    path: ['auth', 'enable'],
    scope: 'all',
    summary: 'turn authentication on, or change the role of anonymous callers',
    details:
      'It lists the administrators with their tokens, and other principals with privileged ' +
      'verbs, and asks for confirmation. It refuses if no administrator ' +
      'could log in, if the list changes meanwhile, and outside loopback without the ' +
      'setting tls=required. Existing leases and sessions stay usable until they end.',
    arguments: [],
    options: [
      optional(
        'anonymous-role',
        anyText('ROLE'),
        'the role of callers without credentials',
        'they are refused',
      ),
      toggle('yes', 'do not ask; required without a terminal'),
      ...CHANGE_OPTIONS,
    ],
    examples: [
      { args: 'auth enable', description: 'refuse callers without credentials' },
      {
        args: 'auth enable --anonymous-role legacy --yes',
        description: 'keep serving programs that have no token yet',
      },
    ],
    run: enable,
  },
  {
    path: ['auth', 'disable'],
    scope: 'all',
    summary: 'turn authentication off, so that every caller may do everything',
    details: 'Principals, tokens and roles are kept.',
    arguments: [],
    options: CHANGE_OPTIONS,
    examples: [{ args: 'auth disable --reason "rollback"', description: 'undo `auth enable`' }],
    run: disable,
  },
  addCommand,
  ...principalCommands,
  ...roleCommands,
  ...tokenCommands,
  ...issuerCommands,
  ...bindingCommands,
  {
    path: ['auth', 'recover'],
    scope: 'local',
    summary: 'get an administrator’s token when all are lost',
    details:
      'Run it on a member’s machine, as the node’s user or as root; it contacts no node. It ' +
      'prints a token and leaves its hash in DIR. When that node is restarted, the cluster gives ' +
      'the token to the administrator `recovery`. The token expires an hour after this command.',
    arguments: [],
    options: [optional('data', DIR, 'the member’s data directory')],
    examples: [{ args: 'auth recover --data /var/lib/holdfast', description: 'then restart it' }],
    run: recover,
  },
];
