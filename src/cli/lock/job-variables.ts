/** The variables through which a job reaches the cluster in the same way as `holdfast lock`. */

import { statSync } from 'node:fs';
import path from 'node:path';
import { replacedVariables } from '../../ops/cluster/credentials.js';
import type { CommandInput } from '../../ops/terminal/command.js';
import { typedPath } from '../../ops/terminal/typed-value.js';
import { unquoted } from '../../views/shell-quote.js';
import { NO_PROFILE } from '../profiles/profile-file.js';

/**
 * Undefined if the job takes the value from its profile. As a variable, it would also apply to the
 * job's commands for other clusters.
 */
function passedOn(input: CommandInput, flag: string): string | undefined {
  const getsProfile = input.text('profile') !== NO_PROFILE;
  return getsProfile && input.isOfProfile?.(flag) === true ? undefined : input.text(flag);
}

/** The job may change its directory. Undefined for a pipe, which has been read already. */
function fileOf(input: CommandInput, part: string): string | undefined {
  const variable = unquoted(process.env[`HOLDFAST_TLS_${part.toUpperCase()}`] ?? '');
  const given = passedOn(input, `tls-${part}`) ?? variable;
  const file = given && path.resolve(typedPath(`--tls-${part}`, given));
  return file && statSync(file, { throwIfNoEntry: false })?.isFile() !== false ? file : undefined;
}

/** `input` is a result of withProfile. */
export function variablesForJob(input: CommandInput): Record<string, string> {
  // Credentials from a flag are for this command alone. Inherited ones only get absolute paths.
  const isInherited = replacedVariables(input).length === 0;
  const variables = {
    HOLDFAST_PROFILE: input.text('profile'),
    HOLDFAST_TLS_CA: fileOf(input, 'ca'),
    HOLDFAST_TLS_SERVER_NAME: passedOn(input, 'tls-server-name'),
    HOLDFAST_TLS_CERT: isInherited && fileOf(input, 'cert'),
    HOLDFAST_TLS_KEY: isInherited && fileOf(input, 'key'),
  };
  return Object.fromEntries(
    Object.entries(variables).filter((entry): entry is [string, string] => Boolean(entry[1])),
  );
}
