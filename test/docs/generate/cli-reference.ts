/** Renders the CLI reference from the command table and the exit codes. */

import { CHANGE_OPTIONS } from '../../../src/cli/access/access-command.js';
import { ATTRIBUTION_OPTIONS } from '../../../src/cli/attribution.js';
import { COMMANDS } from '../../../src/cli/commands/table.js';
import { ENCRYPTION_FLAGS } from '../../../src/cli/encryption-flags.js';
import { usageOf } from '../../../src/cli/program.js';
import {
  CLUSTER_OPTIONS,
  COMMAND_SCOPES,
  type CommandSpec,
  CREDENTIAL_OPTIONS,
  JSON_OPTION,
  type OptionSpec,
} from '../../../src/ops/terminal/command.js';
import {
  CLI_CODES,
  EXIT_MEANINGS,
  EXIT_SIGNAL_BASE,
} from '../../../src/ops/terminal/exit-codes.js';
import { table } from './markdown-table.js';

function optionRow(option: OptionSpec): string[] {
  const value = option.value === '' ? '' : ` ${option.value}`;
  const suffix = option.defaultText === undefined ? '' : ` (default: ${option.defaultText})`;
  return [`\`--${option.name}${value}\``, `${option.summary}${suffix}`];
}

/** Flags that many commands have. Each group is printed once, and the commands link to it. */
const SHARED_FLAGS: Readonly<Record<string, readonly OptionSpec[]>> = {
  Connection: CLUSTER_OPTIONS.filter((option) => !CREDENTIAL_OPTIONS.includes(option)),
  Credential: CREDENTIAL_OPTIONS,
  Attribution: ATTRIBUTION_OPTIONS,
  Change: CHANGE_OPTIONS.filter((option) => !CLUSTER_OPTIONS.includes(option)),
  Encryption: ENCRYPTION_FLAGS,
};

function flagTable(options: readonly OptionSpec[]): string {
  return table(['flag', 'meaning'], options.map(optionRow));
}

function flagsOf({ options }: CommandSpec): string[] {
  const groups = Object.entries(SHARED_FLAGS).filter(([, group]) =>
    group.every((option) => options.includes(option)),
  );
  const own = options.filter((option) => !groups.some(([, group]) => group.includes(option)));
  const links = groups
    .map(([title]) => title.toLowerCase())
    .map((name) => `[${name}](#${name}-flags)`);
  return [
    ...(own.length === 0 ? [] : [flagTable(own)]),
    ...(links.length === 0
      ? []
      : [`Takes the ${new Intl.ListFormat('en-GB').format(links)} flags.`]),
  ];
}

function commandSection(spec: CommandSpec): string[] {
  const examples = spec.examples.map(
    ({ description, args }) => `# ${description}\nholdfast ${args}`,
  );
  return [
    `### holdfast ${spec.path.join(' ')}`,
    `\`holdfast ${usageOf(spec)}\``,
    `${spec.summary.charAt(0).toUpperCase()}${spec.summary.slice(1)}.`,
    ...(spec.details === undefined ? [] : [spec.details]),
    `[Scope](#shards): \`${spec.scope}\`.`,
    ...flagsOf(spec),
    ['```', ...examples, '```'].join('\n'),
  ];
}

export function cliPage(): string[] {
  const signalled = 'Ended by signal n, or `lock` received it before its command started.';
  const codes = Object.entries(CLI_CODES).map(([code, { status, meaning }]) => {
    return [`\`${code}\``, String(status), meaning];
  });
  return [
    '# CLI reference',
    'The [command line guide](../guide/cli.md) has the conventions that all commands share.',
    '## Exit codes',
    table(
      ['exit code', 'meaning'],
      [...Object.entries(EXIT_MEANINGS), [`${EXIT_SIGNAL_BASE} + n`, signalled]],
    ),
    '## CLI error codes',
    'All other codes are in [Errors](errors.md).',
    table(['code', 'exit code', 'meaning'], codes),
    '## Shards',
    'Each command has a scope, which says what it covers if the cluster has ' +
      '[shards](../operations/sharding.md).',
    table(
      ['scope', 'meaning'],
      Object.entries(COMMAND_SCOPES).map(([scope, meaning]) => [`\`${scope}\``, meaning]),
    ),
    '## Shared flags',
    `Every command takes \`--${JSON_OPTION.name}\`, to ${JSON_OPTION.summary}.`,
    ...Object.entries(SHARED_FLAGS).flatMap(([title, group]) => [
      `### ${title} flags`,
      flagTable(group),
    ]),
    '## Commands',
    ...COMMANDS.flatMap(commandSection),
  ];
}
