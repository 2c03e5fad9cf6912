/**
 * Builds a commander parser from the command table, runs the chosen command, and turns errors into
 * a message and an exit code. Unknown commands and options are refused.
 */

import { isUtf8 } from 'node:buffer';
import { Command, CommanderError, InvalidArgumentError, Option } from 'commander';
import type { ErrorDetails } from '../client/errors.js';
import { redirectWarnings } from '../client/warnings.js';
import {
  type CommandInput,
  type CommandSpec,
  type ExampleSpec,
  JSON_OPTION,
  type OptionSpec,
  type Output,
  PROFILE_OPTION,
  SHARD_OPTION,
} from '../ops/terminal/command.js';
import { isLastingLimit, messageWithHint } from '../ops/terminal/error-hints.js';
import { CliError, ExitCode, exitCodeOf } from '../ops/terminal/exit-codes.js';
import { withManualPaths } from '../ops/terminal/manual.js';
import { OptionError } from '../ops/terminal/option-error.js';
import { ProcessOutput, type TextSink } from '../ops/terminal/output.js';
import type { Terminal } from '../ops/terminal/progress-line.js';
import { capitalized } from '../views/format.js';
import { decodeText } from '../wire/msgpack/utf8.js';
import { adviceFor, arrangeArguments } from './command-line.js';
import { COMPLETE_WORD, completionLines } from './completion/candidates.js';
import { GROUP_SUMMARIES, headingOf, LAST_LINES, rankOf, START_HERE } from './help-groups.js';

/** The program's dependencies on its process. */
export interface ProgramHost {
  readonly standardOutput: TextSink;
  readonly standardError: TextSink;
  /** Standard error, if progress can be shown there. */
  readonly terminal?: Terminal | undefined;
  readonly version: string;
  /** The arguments as bytes, where Node may have replaced bytes that are not UTF-8 with U+FFFD. */
  readonly argumentBytes?: readonly Buffer[] | 'unknown';
  /** Descriptors above 2 that the caller left open. */
  readonly inheritedFds?: readonly number[];
}

/** An error with a stable code. */
interface CodedError {
  readonly code: string;
  readonly message: string;
  readonly details?: unknown;
  readonly outcome?: unknown;
  readonly retryable?: unknown;
  readonly retryAfterMs?: number;
}

function optionFlags(option: OptionSpec): string {
  return option.kind === 'flag' ? `--${option.name}` : `--${option.name} <${option.value}>`;
}

function collect(text: string, earlier: readonly string[] | undefined): string[] {
  return [...(earlier ?? []), text];
}

function toOption(spec: OptionSpec): Option {
  const suffix = spec.defaultText === undefined ? '' : ` (default: ${spec.defaultText})`;
  const option = new Option(optionFlags(spec), spec.summary + suffix);
  // To commander `--no-x` would negate an option `--x`. Here it is a flag like any other.
  option.negate = false;
  if (spec.kind === 'list') option.argParser(collect);
  if (spec.repeatAdvice === undefined) return option;
  option.argParser((text: string, earlier: string | undefined) => {
    if (earlier === undefined) return text;
    throw new InvalidArgumentError(`It was given twice. ${spec.repeatAdvice}`);
  });
  return option;
}

function camelCase(name: string): string {
  return name.replace(/-([a-z])/g, (_match, letter: string) => letter.toUpperCase());
}

function exampleLines(examples: readonly ExampleSpec[]): string {
  const lines = ['', 'Examples:'];
  for (const example of examples) {
    lines.push(`  # ${example.description}`, `  holdfast ${example.args}`);
  }
  return lines.join('\n');
}

/** The usage line after `holdfast`. */
export function usageOf(spec: CommandSpec): string {
  const args = spec.arguments.map((argument) => {
    const word = argument.isList === true ? `${argument.name}…` : argument.name;
    const arg = argument.isVariadic === true ? `-- ${word}…` : word;
    return argument.isRequired ? arg : `[${arg}]`;
  });
  return [...spec.path, '[options]', ...args].join(' ');
}

/** A command's entry in a list. Commander's default omits the `--` before a job. */
function termOf(command: Command): string {
  return `${command.name()} ${command.usage()}`;
}

/** Commander's message on one line, without its prefix. */
function usageMessage(error: CommanderError, args: readonly string[]): string {
  const advice = error.code === 'commander.unknownCommand' ? adviceFor(args) : undefined;
  if (advice !== undefined) return advice;
  if (error.code === 'commander.help') return 'name a command';
  return error.message.replace(/^error: /, '').replace(/\s*\n\s*/g, ' ');
}

/** True if `--json` is an argument of `holdfast`, not of the command that it runs. */
function asksForJson(args: readonly string[]): boolean {
  const end = args.indexOf('--');
  return args.slice(0, end < 0 ? args.length : end).includes(`--${JSON_OPTION.name}`);
}

/** Builds the parser and runs a command line. There is one instance per process. */
export class Program {
  private readonly root: Command;
  private status: number = ExitCode.Ok;
  /** Commander's captured error output, which is the help if no command is named. */
  private errorOutput = '';
  /** The arguments as they were given. */
  private given: readonly string[] = [];

  constructor(
    private readonly commands: readonly CommandSpec[],
    private readonly host: ProgramHost,
  ) {
    this.root = this.newCommand('holdfast')
      .description('A distributed lock service: locks with leases and fencing tokens.')
      .version(host.version, '--version', 'print the version');
    this.root.addHelpText('before', START_HERE);
    this.root.addHelpText('after', () => withManualPaths(LAST_LINES));
    const rank = ({ path }: CommandSpec): number => rankOf(path[0] ?? '');
    for (const spec of commands.toSorted((left, right) => rank(left) - rank(right))) this.add(spec);
    for (const each of this.root.commands) each.helpGroup(`${headingOf(each.name()) ?? 'Other'}:`);
    this.root.commandsGroup(`${headingOf('help')}:`);
    this.root.helpCommand('help [command]', 'print the help of a command');
  }

  /** Runs the command line (without node and the script). Resolves with the exit code. */
  async run(given: readonly string[]): Promise<number> {
    if (given[0] === COMPLETE_WORD) {
      this.host.standardOutput.write(completionLines(this.commands, given.slice(2)));
      return ExitCode.Ok;
    }
    const { spec, args, refusal } = arrangeArguments(this.commands, given);
    if (refusal !== undefined) {
      const { standardOutput, standardError } = this.host;
      const output = new ProcessOutput(asksForJson(args), standardOutput, standardError);
      return reportFailure(refusal, output);
    }
    this.given = given;
    this.status = ExitCode.Ok;
    this.errorOutput = '';
    try {
      await this.root.parseAsync([...args], { from: 'user' });
    } catch (error) {
      if (!(error instanceof CommanderError)) throw error;
      // Commander also throws after printing the help or the version.
      if (error.exitCode === 0) return ExitCode.Ok;
      this.explainUsage(error, spec, args);
      return ExitCode.Usage;
    }
    return this.status;
  }

  /** Prints a usage error and points to the help. */
  private explainUsage(
    error: CommanderError,
    spec: CommandSpec | undefined,
    args: readonly string[],
  ): void {
    const name = ['holdfast', ...(spec?.path ?? [])].join(' ');
    const usage = spec === undefined ? '' : `; usage: holdfast ${usageOf(spec)}`;
    const message = `${usageMessage(error, args)}${usage}; see ${name} --help`;
    const { standardOutput, standardError } = this.host;
    const output = new ProcessOutput(asksForJson(args), standardOutput, standardError);
    if (error.code === 'commander.help' && !output.isJson)
      standardError.write(`${this.errorOutput}\n`);
    output.failure('USAGE', message, {});
  }

  private newCommand(name: string): Command {
    return new Command(name)
      .exitOverride()
      .allowExcessArguments(false)
      .showSuggestionAfterError(true)
      .helpCommand(false)
      .configureHelp({
        subcommandTerm: termOf,
        styleCommandDescription: withManualPaths,
        styleOptionDescription: withManualPaths,
      })
      .configureOutput({
        writeOut: (text) => this.host.standardOutput.write(text),
        // Captured, so that only explainUsage prints the error, as text or JSON.
        writeErr: (text) => {
          this.errorOutput += text;
        },
      })
      .addOption(toOption(JSON_OPTION));
  }

  private add(spec: CommandSpec): void {
    const name = spec.path.at(-1) ?? '';
    const command = this.newCommand(name).summary(spec.summary);
    command.usage(usageOf(spec).slice(spec.path.join(' ').length + 1));
    const details = spec.details === undefined ? '' : `\n\n${spec.details}`;
    command.description(`${capitalized(spec.summary)}.${details}`);
    for (const argument of spec.arguments) {
      const isMany = argument.isVariadic === true || argument.isList === true;
      const arg = isMany ? `${argument.name}...` : argument.name;
      command.argument(argument.isRequired ? `<${arg}>` : `[${arg}]`, argument.summary);
    }
    for (const option of spec.options) command.addOption(toOption(option));
    command.addHelpText('after', exampleLines(spec.examples));
    command.action(async (...given: unknown[]) => {
      const args = given.slice(0, spec.arguments.length).flat();
      const isText = (arg: unknown): arg is string => typeof arg === 'string';
      await this.runCommand(spec, args.filter(isText), command.optsWithGlobals());
    });
    this.groupAt(spec.path.slice(0, -1)).addCommand(command);
  }

  /** The command at `path`, such as `auth token`. A group is created on first use. */
  private groupAt(path: readonly string[]): Command {
    const name = path.at(-1);
    if (name === undefined) return this.root;
    const parent = this.groupAt(path.slice(0, -1));
    const known = parent.commands.find((command) => command.name() === name);
    if (known !== undefined) return known;
    const made = this.newCommand(name).description(GROUP_SUMMARIES[path.join(' ')] ?? name);
    const inGroup = this.commands.filter((each) =>
      path.every((word, at) => each.path[at] === word),
    );
    made.addHelpText('after', exampleLines(inGroup.flatMap((each) => each.examples)));
    parent.addCommand(made);
    return made;
  }

  private async runCommand(
    spec: CommandSpec,
    args: readonly string[],
    values: Readonly<Record<string, unknown>>,
  ): Promise<void> {
    const { standardOutput, standardError, terminal } = this.host;
    const isJson = values['json'] === true;
    const output = new ProcessOutput(isJson, standardOutput, standardError, terminal);
    redirectWarnings((message) => output.note(message));
    const input: CommandInput = {
      args,
      output,
      inheritedFds: this.host.inheritedFds ?? [],
      text: (name) => values[camelCase(name)] as string | undefined,
      list: (name) => (values[camelCase(name)] as readonly string[] | undefined) ?? [],
      flag: (name) => values[camelCase(name)] === true,
    };
    try {
      const commandBytes = this.commandBytes(spec, args);
      this.status = await runWithCluster(spec, { ...input, commandBytes });
      output.end();
    } catch (error) {
      this.status = reportFailure(error, output);
    }
  }

  /**
   * The bytes of the command to run. Throws USAGE for any other argument that is not UTF-8, since
   * two different names would otherwise become the same one.
   */
  private commandBytes(spec: CommandSpec, operands: readonly string[]): readonly Buffer[] {
    const { argumentBytes } = this.host;
    const bytes =
      typeof argumentBytes === 'object' ? argumentBytes : this.given.map((w) => Buffer.from(w));
    const variadicAt = spec.arguments.findIndex(({ isVariadic }) => isVariadic === true);
    const commandAt = bytes.length - (variadicAt < 0 ? 0 : operands.slice(variadicAt).length);
    const changed = bytes.find((arg, at) => {
      if (argumentBytes === 'unknown') return at >= commandAt && arg.includes('\ufffd');
      return at < commandAt && !isUtf8(arg);
    });
    if (changed !== undefined) throw new CliError('USAGE', `'${changed}' is not valid UTF-8`);
    return bytes.slice(commandAt);
  }
}

/** Applies --profile, then --shard and the command's scope, and runs the command. */
async function runWithCluster(spec: CommandSpec, given: CommandInput): Promise<number> {
  const hasProfile = spec.options.includes(PROFILE_OPTION) && spec.isOffline?.(given) !== true;
  const input = hasProfile
    ? (await import('./profiles/with-profile.js')).withProfile(given)
    : given;
  const name = spec.options.includes(SHARD_OPTION) ? input.text(SHARD_OPTION.name) : undefined;
  if (name === undefined && spec.scope !== 'one' && spec.scope !== 'copy') return spec.run(input);
  return (await import('./shards/scope.js')).runInScope(spec, input);
}

function isCoded(error: unknown): error is CodedError {
  return error instanceof Error && 'code' in error && typeof error.code === 'string';
}

/** The details of a cluster error, under their JSON names. */
function detailsJson(given: unknown): Record<string, unknown> {
  const { field, holder, revision, silent, name, capacity, cycle, cycleLength } = (given ??
    {}) as ErrorDetails;
  const details: Record<string, unknown> = {};
  if (field !== undefined) details['field'] = field;
  if (revision !== undefined) details['revision'] = revision;
  if (name !== undefined) details['name'] = name;
  if (capacity !== undefined) details['capacity'] = capacity;
  if (cycle !== undefined) Object.assign(details, { cycle, cycle_length: cycleLength });
  if (holder?.token === 0 && holder.endsInMs > 0) details['available_in_ms'] = holder.endsInMs;
  if (silent !== undefined) details['unreachable'] = silent;
  if (holder !== undefined && holder.token > 0) {
    details['holder'] = {
      fencing_token: holder.token,
      since: holder.sinceMs,
      expires_at: holder.deadlineMs,
      expires_in_ms: holder.endsInMs,
      principal: holder.principal,
      metadata: holder.metadata === null ? null : decodeText(holder.metadata),
    };
  }
  return details;
}

/** Prints an error and returns its exit code. An unexpected error is printed with its stack. */
export function reportFailure(error: unknown, output: Output): number {
  if (error instanceof OptionError) {
    output.failure(error.code, error.message, { option: error.option });
    return ExitCode.Usage;
  }
  if (error instanceof CliError) {
    output.failure(error.code, error.message, error.details);
    return exitCodeOf(error.code);
  }
  if (error instanceof Error && 'syscall' in error) {
    output.failure('SYSTEM', error.message, {});
    return exitCodeOf('SYSTEM');
  }
  if (isCoded(error)) {
    const details = detailsJson(error.details);
    if (error.outcome !== undefined) details['outcome'] = error.outcome;
    if (error.retryable !== undefined) details['retryable'] = error.retryable;
    const { retryAfterMs = -1 } = error;
    if (error.code === 'LIMIT' && retryAfterMs >= 0) details['retry_after_ms'] = retryAfterMs;
    output.failure(error.code, messageWithHint(error), details);
    return isLastingLimit(error) ? ExitCode.Refused : exitCodeOf(error.code);
  }
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  output.failure('FAULT', text, {});
  return ExitCode.Fault;
}
