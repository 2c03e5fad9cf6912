/** `holdfast auth token …`: creates, revokes and lists bearer tokens. Only `create` prints one. */
import { checkTokenId } from '../../client/access/auth.js';
import { checkAccessName } from '../../client/access/requests.js';
import type { CreatedToken, ListedToken } from '../../client/index.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { parseDuration } from '../../ops/terminal/duration.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, optional } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import {
  CHANGE_OPTIONS,
  changing,
  collect,
  notePending,
  printChange,
  printList,
  reading,
} from './access-command.js';

const LIFETIME_MS_MIN = 1_000;
const LIFETIME_MS_MAX = 36_500 * 86_400_000;

export function tokenJson({ id, expiresAtMs }: ListedToken): object {
  return { token_id: id, expires_at: expiresAtMs };
}

export function isExpired({ expiresAtMs }: ListedToken): boolean {
  return expiresAtMs !== null && expiresAtMs <= Date.now();
}

/** `never expires`, `expires 2030-01-31T12:00:00Z` or `expired …`. */
export function describeExpiry(token: ListedToken): string {
  if (token.expiresAtMs === null) return 'never expires';
  // A time beyond the range of Date has no JSON form.
  const time = new Date(token.expiresAtMs).toJSON()?.replace(/\.\d+Z$/, 'Z');
  return `${isExpired(token) ? 'expired' : 'expires'} ${time ?? `at ${token.expiresAtMs} ms`}`;
}

function describeUse({ lastUsedAtMs }: ListedToken): string {
  return lastUsedAtMs === undefined ? '-' : `${new Date(lastUsedAtMs).toISOString().slice(0, 16)}Z`;
}

function readLifetimeMs(input: CommandInput): number | undefined {
  const text = input.text('expires-in');
  if (text === undefined) return undefined;
  const lifetimeMs = parseDuration('--expires-in', text);
  if (lifetimeMs >= LIFETIME_MS_MIN && lifetimeMs <= LIFETIME_MS_MAX) return lifetimeMs;
  throw new OptionError('--expires-in', `give 1s to 36500d, not '${text}'; omit it for never`);
}

/** Prints the token alone on standard output. `more` is added to the JSON. */
export function printToken(input: CommandInput, created: CreatedToken, more: object = {}): number {
  const { token, id, principal, revision } = created;
  const json = { token, principal, ...tokenJson(created), revision, ...more };
  input.output.result({ ...json, ...notePending(input, created) }, [token]);
  if (!input.output.isJson) {
    const expiry = describeExpiry(created);
    input.output.note(`the token ${id} of ${principal} ${expiry}; it cannot be shown again`);
  }
  return ExitCode.Ok;
}

async function create(input: CommandInput): Promise<number> {
  const lifetimeMs = readLifetimeMs(input);
  const created = await changing(input, (client, why) => {
    const expiresAtMs = lifetimeMs && Date.now() + lifetimeMs;
    return client.auth.createToken(input.args[0] ?? '', { expiresAtMs }, why);
  });
  return printToken(input, created);
}

async function revoke(input: CommandInput): Promise<number> {
  const id = checkTokenId(input.args[0] ?? '');
  const change = await changing(input, (client, why) => client.auth.revokeToken(id, why));
  return printChange(input, change, { token_id: id }, `token ${id} is revoked`);
}

async function list(input: CommandInput): Promise<number> {
  const name = input.args.map((given) => checkAccessName('principal', given))[0];
  const all = await reading(input, (client, deadline) => collect(client.auth.principals(deadline)));
  const owners = all.filter((principal) => name === undefined || principal.name === name);
  if (name !== undefined && owners.length === 0) {
    throw new OptionError('PRINCIPAL', `there is no principal "${name}"`);
  }
  const tokens = owners.flatMap((owner) => owner.tokens);
  const json = tokens.map((token) => ({
    principal: token.principal,
    ...tokenJson(token),
    last_used_at: token.lastUsedAtMs ?? null,
  }));
  const rows = tokens.map((token) => [
    token.id,
    token.principal,
    describeExpiry(token),
    describeUse(token),
  ]);
  const heading = ['id', 'principal', 'expiry', 'last use'];
  return printList(input, 'tokens', json, [heading, ...rows], all.at(-1)?.missingShards);
}

export const tokenCommands: readonly CommandSpec[] = [
  {
    path: ['auth', 'token', 'create'],
    scope: 'all',
    summary: 'give a principal a new bearer token, and print it',
    details:
      'Standard output has the token and nothing else. The cluster gets only its hash, so it ' +
      'cannot be shown again. A principal can have 16 tokens: to rotate one, create the new ' +
      'token, deploy it, and revoke the old one.',
    arguments: [{ name: 'PRINCIPAL', summary: 'whom the token identifies', isRequired: true }],
    options: [
      optional(
        'expires-in',
        anyText('DURATION'),
        'how long the token is valid, such as 12h or 90d',
        'until it is revoked',
      ),
      ...CHANGE_OPTIONS,
    ],
    examples: [
      { args: 'auth token create worker', description: 'a token for HOLDFAST_AUTH_TOKEN' },
      { args: 'auth token create ci --expires-in 1h', description: 'a token for one build' },
    ],
    run: create,
  },
  {
    path: ['auth', 'token', 'revoke'],
    scope: 'all',
    summary: 'revoke a token, and end the connections that presented it',
    details:
      'A leaked token may be given in place of its id; it is neither sent nor printed. Leases ' +
      'stay held until they expire, and another token of the principal can renew them.',
    arguments: [{ name: 'ID', summary: 'the id that `auth token list` shows', isRequired: true }],
    options: CHANGE_OPTIONS,
    examples: [{ args: 'auth token revoke 9f86d081884c7d65', description: 'after a rotation' }],
    run: revoke,
  },
  {
    path: ['auth', 'token', 'list'],
    scope: 'all',
    summary: 'list the ids of tokens, with their expiry and their last use',
    details: 'The last use is recorded about once an hour. An open connection counts as a use.',
    arguments: [{ name: 'PRINCIPAL', summary: 'only its tokens', isRequired: false }],
    options: CLUSTER_OPTIONS,
    examples: [{ args: 'auth token list worker', description: 'the tokens of one principal' }],
    run: list,
  },
];
