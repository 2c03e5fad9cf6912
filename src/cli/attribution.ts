/** Reads --actor and --reason, which the audit stream records with an operator's command. */
import { hostname, userInfo } from 'node:os';
import { OWNER_BYTES_MAX } from '../limits.js';
import type { CommandInput, OptionSpec } from '../ops/terminal/command.js';
import { anyText, optional } from '../ops/terminal/flag-rows.js';
import { OptionError } from '../ops/terminal/option-error.js';

export const ATTRIBUTION_OPTIONS: readonly OptionSpec[] = [
  optional('reason', anyText('TEXT'), 'the reason, recorded in the audit stream'),
  optional(
    'actor',
    anyText('NAME'),
    'the operator’s name, recorded in the audit stream',
    'user@host',
  ),
];

export interface Attribution {
  readonly actor: string;
  readonly reason: string;
}

/** `user@host` of this process. A user without a name is given by uid. */
function defaultActor(): string {
  let user = `uid-${process.getuid?.() ?? 0}`;
  try {
    user = userInfo().username;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
  }
  const bytes = Buffer.from(`${user}@${hostname()}`).subarray(0, OWNER_BYTES_MAX);
  return new TextDecoder('utf-8').decode(bytes, { stream: true });
}

/** Throws OptionError if --reason is missing. */
export function readAttribution(input: CommandInput, keptIn = 'the audit stream'): Attribution {
  const reason = input.text('reason') ?? '';
  if (reason === '') throw new OptionError('--reason', `is required; it is recorded in ${keptIn}`);
  return { actor: input.text('actor') ?? defaultActor(), reason };
}
