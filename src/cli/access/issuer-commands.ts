/** `holdfast auth issuer …`: adds, changes, removes and lists the issuers of JSON Web Tokens. */

import type { IssuerTerms, ListedIssuer } from '../../client/index.js';
import { decodeText, NotUtf8 } from '../../collections/text-file.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { CliError } from '../../ops/terminal/exit-codes.js';
import { anyText, FILE, optional } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { readSmallFile, whyUnreadable } from '../../storage/small-file.js';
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
} from './access-command.js';

function readKeys(input: CommandInput): Pick<IssuerTerms, 'jwks' | 'jwksUrl'> {
  const [jwksUrl, file] = [input.text('jwks-url'), input.text('jwks-file')];
  if ((jwksUrl === undefined) === (file === undefined)) {
    throw new OptionError('--jwks-url', 'give either this or --jwks-file');
  }
  if (file === undefined) return { jwksUrl };
  try {
    return { jwks: decodeText(readSmallFile(file === '-' ? 0 : file)) };
  } catch (error) {
    if (error instanceof NotUtf8) throw new OptionError('--jwks-file', `${file} ${error.message}`);
    const why = whyUnreadable(error);
    const name = file.includes('{') ? 'the file' : file;
    throw new OptionError('--jwks-file', `cannot read ${name} (${why})`);
  }
}

async function put(input: CommandInput, mustBeNew: boolean): Promise<number> {
  const [name = ''] = input.args;
  const keys = readKeys(input);
  return changing(input, async (client, why, deadline) => {
    const known = (await collect(client.auth.issuers(deadline))).find((each) => each.name === name);
    const isRepeat = async (): Promise<boolean> =>
      known?.issuer === input.text('issuer') &&
      known?.audience === input.text('audience') &&
      completesAdd(input, client, deadline, name, (shard) => shard.auth.issuers(deadline));
    if (mustBeNew && known !== undefined && !(await isRepeat())) {
      const command = holdfastCommand('auth issuer set', name);
      throw new CliError('ISSUER_EXISTS', `${name} exists; change it with ${command}`);
    }
    const needed = (flag: 'issuer' | 'audience'): string => {
      const value = input.text(flag) ?? known?.[flag];
      if (!value) throw new OptionError(`--${flag}`, 'is required');
      return value;
    };
    const claims = { issuer: needed('issuer'), audience: needed('audience') };
    const setting = client.auth.setIssuer(name, { ...claims, ...keys }, why);
    const change = await (known ? setting : setting.catch(asCreation));
    if (keys.jwksUrl) input.output.note('holdfast auth issuer list shows whether the keys arrive');
    const json = { issuer_name: name, ...claims, created: known === undefined };
    return printChange(input, change, json, `issuer ${name} is ${known ? 'set' : 'added'}`);
  });
}

async function remove(input: CommandInput): Promise<number> {
  const [name = ''] = input.args;
  const change = await changing(input, (client, why) => client.auth.removeIssuer(name, why));
  const done = `issuer ${name} is removed with its bindings`;
  return printChange(input, change, { issuer_name: name }, done);
}

function rowOf({ name, issuer, audience, keyIds, jwksUrl, fetchError }: ListedIssuer): string[] {
  const source = (jwksUrl ?? 'stored') + (fetchError ? ` (the fetch failed: ${fetchError})` : '');
  return [name, issuer, audience, String(keyIds.length), source];
}

async function list(input: CommandInput): Promise<number> {
  const all = await reading(input, (client, deadline) => collect(client.auth.issuers(deadline)));
  const json = all.map(({ name, issuer, audience, jwksUrl, keyIds, fetchError }) => ({
    issuer_name: name,
    issuer,
    audience,
    jwks_url: jwksUrl,
    key_ids: keyIds,
    fetch_error: fetchError,
  }));
  const heading = ['name', 'issuer', 'audience', 'keys', 'source'];
  return printList(input, 'issuers', json, [heading, ...all.map(rowOf)]);
}

const NAME = { name: 'NAME', summary: 'the name by which bindings refer to it', isRequired: true };
const OPTIONS = [
  optional('issuer', anyText('URL'), 'the claim iss of its tokens, exactly'),
  optional('audience', anyText('AUDIENCE'), 'what the claim aud must contain'),
  optional('jwks-url', anyText('URL'), 'where each node fetches the public keys'),
  optional('jwks-file', FILE, 'the public keys, which the cluster stores; - for standard input'),
  ...CHANGE_OPTIONS,
];

export const issuerCommands: readonly CommandSpec[] = [
  {
    path: ['auth', 'issuer', 'add'],
    scope: 'all',
    summary: 'accept the JSON Web Tokens of an issuer',
    details:
      'A token logs in once `auth bind` has mapped one of its claims to a principal. Exits ' +
      'with 1 if the issuer exists.',
    arguments: [NAME],
    options: OPTIONS,
    examples: [
      {
        args:
          'auth issuer add ci --issuer https://ci.example --audience holdfast ' +
          '--jwks-url https://ci.example/keys',
        description: 'an OpenID provider',
      },
    ],
    run: (input) => put(input, true),
  },
  {
    path: ['auth', 'issuer', 'set'],
    scope: 'all',
    summary: 'replace an issuer’s keys or claims, and add it if it does not exist',
    details:
      'Its bindings stay, as do --issuer and --audience if they are not given. Connections ' +
      'end if their token is no longer valid.',
    arguments: [NAME],
    options: OPTIONS,
    examples: [{ args: 'auth issuer set k8s --jwks-file jwks.json', description: 'new keys' }],
    run: (input) => put(input, false),
  },
  {
    path: ['auth', 'issuer', 'remove'],
    scope: 'all',
    summary: 'remove an issuer with its bindings, and end the connections of its tokens',
    arguments: [NAME],
    options: CHANGE_OPTIONS,
    examples: [{ args: 'auth issuer remove ci', description: 'a retired provider' }],
    run: remove,
  },
  {
    path: ['auth', 'issuer', 'list'],
    scope: 'copy',
    summary: 'list the issuers, with the number of keys that the answering node has',
    arguments: [],
    options: CLUSTER_OPTIONS,
    examples: [{ args: 'auth issuer list', description: 'all issuers' }],
    run: list,
  },
];
