/**
 * `holdfast auth add`: gives a service a role, a principal and a token for one prefix.
 *
 * It changes no role or principal that it would not have created in the same way. So it never
 * widens another caller's access, and a repeat completes an attempt that has failed.
 */
import { checkAccessName } from '../../client/access/requests.js';
import type { ListedPrincipal, ListedRole, Verb } from '../../client/index.js';
import type { CommandInput, CommandSpec } from '../../ops/terminal/command.js';
import { CliError } from '../../ops/terminal/exit-codes.js';
import { anyText, optional } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { RECOVERY_PRINCIPAL } from '../../server/security/recovery-token.js';
import { holdfastCommand } from '../../views/shell-quote.js';
import { CHANGE_OPTIONS, changing, collect } from './access-command.js';
import { WIDE } from './role-commands.js';
import { printToken } from './token-commands.js';

const VERBS: readonly Verb[] = ['lock', 'list', 'watch'];
const PREFIX = {
  ...optional(
    'prefix',
    anyText('PREFIX'),
    'the service may use the locks whose names start with it; required',
  ),
  repeatAdvice: 'Give one prefix in each command',
};

function demandOwnRole({ name, rules }: ListedRole, prefix: string): void {
  const granted = rules.flatMap((rule) => rule.verbs.map((verb) => `${verb} ${rule.prefix}`));
  const wanted = VERBS.map((verb) => `${verb} ${prefix}`);
  if (granted.length === wanted.length && wanted.every((each) => granted.includes(each))) return;
  const grant = holdfastCommand('auth role grant', name);
  const advice = `choose another name, or change it with ${grant}`;
  throw new CliError('PRINCIPAL_EXISTS', `the role ${name} exists with other rules; ${advice}`);
}

function demandOwnPrincipal({ name, roles, login }: ListedPrincipal): void {
  if (roles.join() === name && login === 'token') return;
  const advice = `choose another name, or run ${holdfastCommand('auth token create', name)}`;
  throw new CliError('PRINCIPAL_EXISTS', `${name} exists with other roles or logins; ${advice}`);
}

async function add(input: CommandInput): Promise<number> {
  const name = checkAccessName('principal', input.args[0] ?? '');
  if (name === RECOVERY_PRINCIPAL) {
    const text = `auth recover replaces the principal ${name}; choose another name`;
    throw new CliError('PRINCIPAL_EXISTS', text);
  }
  const prefix = PREFIX.read(input);
  if (prefix === undefined) throw new OptionError('--prefix', 'is required, as in --prefix jobs/');
  return changing(input, async (client, why, deadline) => {
    const isNamed = (each: { readonly name: string }): boolean => each.name === name;
    const principal = (await collect(client.auth.principals(deadline))).find(isNamed);
    const role = (await collect(client.auth.roles(deadline))).find(isNamed);
    if (principal !== undefined) demandOwnPrincipal(principal);
    if (role !== undefined) demandOwnRole(role, prefix);
    // The grant comes first, so that a refused prefix leaves no principal or token behind.
    await client.auth.grant(name, { verbs: VERBS, prefix, wide: WIDE.read(input) }, why);
    await client.auth.setPrincipal(name, { roles: [name], login: 'token' }, why);
    const created = await client.auth.createToken(name, {}, why);
    for (const { id } of principal?.tokens ?? []) {
      const revoke = holdfastCommand('auth token revoke', id);
      input.output.note(`an earlier token of ${name} remains; if it is lost, run ${revoke}`);
    }
    return printToken(input, created, { role: name, verbs: VERBS, prefix });
  });
}

export const addCommand: CommandSpec = {
  path: ['auth', 'add'],
  scope: 'all',
  summary: 'give a service a token for the locks under a prefix, and print it',
  details:
    `It creates the role NAME with the verbs ${VERBS.join(', ')}, and the principal NAME, which ` +
    'logs in only with tokens. Standard output has the token and nothing else. You can repeat ' +
    'it after a failure; each run creates a token. Exits with 1 if a different role or ' +
    'principal has that name.',
  arguments: [{ name: 'NAME', summary: 'the name of the service', isRequired: true }],
  options: [PREFIX, WIDE, ...CHANGE_OPTIONS],
  examples: [{ args: 'auth add worker --prefix jobs/', description: 'save what it prints' }],
  run: add,
};
