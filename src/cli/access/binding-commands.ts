/** `holdfast auth bind`, `unbind` and `bindings`: map claims and URI names to principals. */
import { isHoldfastError } from '../../client/errors.js';
import type { Binding, Client, ListedBinding } from '../../client/index.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { anyText, optional } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import {
  CHANGE_OPTIONS,
  changing,
  collect,
  type Deadline,
  printChange,
  printList,
  reading,
} from './access-command.js';

const MATCH_FLAGS = ['value', 'prefix', 'uri', 'uri-prefix'];

function readBinding(input: CommandInput): Binding {
  const [flag, other] = MATCH_FLAGS.filter((name) => input.text(name) !== undefined);
  if (flag === undefined || other !== undefined) {
    throw new OptionError('--value', 'give exactly one of this, --prefix, --uri and --uri-prefix');
  }
  const [value, issuerName, claim] = [flag, 'issuer', 'claim'].map((name) => input.text(name));
  if (!value) throw new OptionError(`--${flag}`, 'must not be empty');
  const byPrefix = flag.endsWith('prefix');
  if (flag.startsWith('uri')) {
    if ((issuerName ?? claim) === undefined) return { value, byPrefix };
    throw new OptionError(`--${flag}`, 'is for certificates, so it takes no --issuer or --claim');
  }
  if (!issuerName) throw new OptionError('--issuer', `is required with --${flag}`);
  return { issuerName, claim: claim ?? 'sub', value, byPrefix };
}

function jsonOf({ principal, binding }: ListedBinding): object {
  const { issuerName = null, claim = null, value, byPrefix } = binding;
  return { principal, issuer_name: issuerName, claim, value, by_prefix: byPrefix };
}

function describe({ issuerName, claim, value, byPrefix }: Binding): string {
  const what = issuerName ? `tokens of ${issuerName} whose ${claim}` : 'certificates whose URI';
  return `${what} ${byPrefix ? 'begins with' : 'is'} ${value}`;
}

/** Until authentication is on, anyone can bind an issuer of their own to an administrator. */
export async function describeBindings(client: Client, deadline: Deadline): Promise<string[]> {
  try {
    const all = await collect(client.auth.bindings(deadline));
    return all.map(({ principal, binding }) => `${principal} is bound to ${describe(binding)}`);
  } catch (error) {
    if (isHoldfastError(error, 'UNSUPPORTED_VERSION')) return [];
    throw error;
  }
}

async function change(input: CommandInput, call: 'bind' | 'unbind'): Promise<number> {
  const [principal = ''] = input.args;
  const binding = readBinding(input);
  const made = await changing(input, (client, why) => client.auth[call](principal, binding, why));
  const { value, byPrefix } = binding;
  if (call === 'bind' && value.includes('*')) input.output.note('a * matches only itself');
  else if (call === 'bind' && byPrefix && /\w$/.test(value)) {
    input.output.note(`the prefix also covers ${value}-other; end it with a separator`);
  }
  const state = call === 'bind' ? 'bound' : 'no longer bound';
  const done = `${principal} is ${state} to ${describe(binding)}`;
  return printChange(input, made, jsonOf({ principal, binding }), done);
}

async function list(input: CommandInput): Promise<number> {
  const all = await reading(input, (client, deadline) => collect(client.auth.bindings(deadline)));
  const rows = all.map(({ principal, binding }) => [principal, describe(binding)]);
  return printList(input, 'bindings', all.map(jsonOf), [['principal', 'bound to'], ...rows]);
}

const PRINCIPAL = { name: 'PRINCIPAL', summary: 'whom the callers log in as', isRequired: true };
const OPTIONS = [
  optional('issuer', anyText('NAME'), 'the name from `auth issuer add`'),
  optional('claim', anyText('CLAIM'), 'a claim, or a JSON Pointer to a nested one', 'sub'),
  optional('value', anyText('TEXT'), 'the claim must be exactly this'),
  optional('prefix', anyText('TEXT'), 'the claim must begin with this'),
  optional('uri', anyText('URI'), 'a client certificate must have exactly this URI name'),
  optional('uri-prefix', anyText('URI'), 'its URI name must begin with this'),
  ...CHANGE_OPTIONS,
];

export const bindingCommands: readonly CommandSpec[] = [
  {
    path: ['auth', 'bind'],
    scope: 'all',
    summary: 'let tokens with a claim, or certificates with a URI name, log in as a principal',
    details: 'If several bindings match, an exact one wins, and then the longest.',
    arguments: [PRINCIPAL],
    options: OPTIONS,
    examples: [
      {
        args: 'auth bind worker --issuer k8s --prefix system:serviceaccount:shop:',
        description: 'every service account of a namespace',
      },
      { args: 'auth bind worker --uri spiffe://example.org/worker', description: 'a SPIFFE ID' },
    ],
    run: (input) => change(input, 'bind'),
  },
  {
    path: ['auth', 'unbind'],
    scope: 'all',
    summary: 'remove a binding, and end the connections that depend on it',
    arguments: [PRINCIPAL],
    options: OPTIONS,
    examples: [
      { args: 'auth unbind worker --uri spiffe://example.org/worker', description: 'undo it' },
    ],
    run: (input) => change(input, 'unbind'),
  },
  {
    path: ['auth', 'bindings'],
    scope: 'copy',
    summary: 'list the bindings',
    arguments: [],
    options: CLUSTER_OPTIONS,
    examples: [{ args: 'auth bindings', description: 'all bindings' }],
    run: list,
  },
];
