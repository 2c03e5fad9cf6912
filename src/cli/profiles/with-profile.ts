/**
 * Fills in the connection flags of a command from a profile.
 *
 * A flag always overrides the profile. A variable overrides it too, unless `--profile` named it.
 * Without that flag, the profile's credentials are sent only to its own endpoints.
 */

import { parseEndpointList } from '../../ops/cluster/cluster-options.js';
import type { CommandInput } from '../../ops/terminal/command.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { unquoted } from '../../views/shell-quote.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import { type Profile, readEntry } from './profile-entry.js';
import {
  defaultNameOf,
  NO_PROFILE,
  ProfilesNotUtf8,
  profileNamed,
  readProfiles,
} from './profile-file.js';

const VARIABLES: Readonly<Record<string, string>> = {
  endpoints: 'HOLDFAST_ENDPOINTS',
  'tls-ca': 'HOLDFAST_TLS_CA',
  'tls-cert': 'HOLDFAST_TLS_CERT',
  'tls-key': 'HOLDFAST_TLS_KEY',
  'tls-server-name': 'HOLDFAST_TLS_SERVER_NAME',
  'auth-token-file': 'HOLDFAST_AUTH_TOKEN',
  'auth-token-command': 'HOLDFAST_AUTH_TOKEN_COMMAND',
};
/** The caller's credentials. If the user gives any of them, none is taken from the profile. */
const IDENTITY = ['auth-token-file', 'auth-token-command', 'tls-cert', 'tls-key'];
/** The flags that say where a command sends its credentials. */
const ENDPOINT_FLAGS = ['endpoints', 'layout-from'];

function addressesOf(option: string, text: string): string[] {
  return parseEndpointList(option, text).map((each) => formatEndpoint(each).toLowerCase());
}

/** The endpoints that the command names; empty if it names none. */
function namedAddresses(input: CommandInput, environment: NodeJS.ProcessEnv): string[] {
  const option = ENDPOINT_FLAGS.find((each) => input.text(each) !== undefined);
  if (option !== undefined) return addressesOf(`--${option}`, input.text(option) ?? '');
  const variable = environment['HOLDFAST_ENDPOINTS'];
  return variable === undefined ? [] : addressesOf('HOLDFAST_ENDPOINTS', variable);
}

/** True unless the command names an endpoint that the profile does not have. */
function staysWithin(profile: Profile, named: readonly string[]): boolean {
  const own = addressesOf('the profile’s endpoints', profile['endpoints'] ?? '');
  return named.every((address) => own.includes(address));
}

/**
 * Empty if no default applies. A command that names its own endpoints cannot go to a wrong cluster,
 * so it is stopped only by a mistake in a profile that is known to be for those endpoints.
 */
function defaultProfile(input: CommandInput, environment: NodeJS.ProcessEnv): [string?, Profile?] {
  let isConcerned = false;
  try {
    const profiles = readProfiles(environment);
    const name = defaultNameOf(profiles);
    if (name === null) return [];
    const { flags } = readEntry(profiles.byName.get(name));
    if ('endpoints' in flags) {
      if (!staysWithin(flags, namedAddresses(input, environment))) return [];
      isConcerned = true;
    }
    return [name, profileNamed(profiles, 'the default profile', name)];
  } catch (error) {
    if (isConcerned || error instanceof ProfilesNotUtf8 || !(error instanceof OptionError))
      throw error;
    if (namedAddresses(input, environment).length === 0) throw error;
    input.output.note(`no profile is used: ${error.message}`);
    return [];
  }
}

/** The variables that a profile overrides if `--profile` names it. */
function overriddenVariables(profile: Profile): string[] {
  const has = (key: string): boolean => Object.hasOwn(profile, key);
  // A TLS server name fits only one cluster, so its variable is dropped for every profile.
  const keys = [
    ...(IDENTITY.some(has) ? IDENTITY : []),
    ...['tls-ca'].filter(has),
    'tls-server-name',
  ];
  return keys.flatMap((key) => VARIABLES[key] ?? []);
}

/**
 * Removes the variables that the profile overrides from `environment`. Otherwise the client library
 * and the commands that this one starts would still use them.
 *
 * In the result, the flag `profile` names the profile for commands that this one starts. It is
 * `none` if they must not fall back to the profile's principal. Throws OptionError.
 */
export function withProfile(
  input: CommandInput,
  environment: NodeJS.ProcessEnv = process.env,
): CommandInput {
  const flag = input.text('profile');
  const chosen = flag ?? (unquoted(environment['HOLDFAST_PROFILE'] ?? '') || undefined);
  if (chosen === NO_PROFILE) return input;
  const isNamed = flag !== undefined;
  const source = isNamed ? '--profile' : 'HOLDFAST_PROFILE';
  const [name, profile] =
    chosen === undefined
      ? defaultProfile(input, environment)
      : [chosen, profileNamed(readProfiles(environment), source, chosen)];
  if (name === undefined || profile === undefined) return input;
  if (!isNamed && !staysWithin(profile, namedAddresses(input, environment))) return input;
  if (isNamed) for (const variable of overriddenVariables(profile)) delete environment[variable];
  const hasFlag = (key: string): boolean => input.text(key) !== undefined;
  const isGiven = (key: string): boolean =>
    hasFlag(key) || (!isNamed && Boolean(environment[VARIABLES[key] ?? '']));
  const stored = (key: string): string | undefined => {
    const isOverridden = IDENTITY.includes(key) ? IDENTITY.some(isGiven) : isGiven(key);
    return isOverridden || !Object.hasOwn(profile, key) ? undefined : profile[key];
  };
  const passedOn = IDENTITY.some(hasFlag) ? NO_PROFILE : name;
  return {
    ...input,
    text: (key) => (key === 'profile' ? passedOn : (input.text(key) ?? stored(key))),
    isOfProfile: (key) => !hasFlag(key) && stored(key) !== undefined,
    flag: (key) => input.flag(key) || stored(key) === 'true',
  };
}
