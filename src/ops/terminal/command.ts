/**
 * The types that describe a CLI command. The parser, the help and docs/reference/cli.md are built
 * from them.
 */
import type { OnProgress, Progress } from '../../storage/progress.js';

/**
 * A positional argument. A variadic one or a list must be last, and takes all remaining arguments.
 */
export interface ArgumentSpec {
  readonly name: string;
  readonly summary: string;
  readonly isRequired: boolean;
  /** A command to run, whose own flags are not parsed. */
  readonly isVariadic?: boolean;
  /** Any number of words, between which flags may stand. */
  readonly isList?: boolean;
  /** The words that shell completion offers. */
  readonly choices?: readonly string[];
}

/** A flag has no value, a text option has one, and a list option may be repeated. */
export type OptionKind = 'flag' | 'text' | 'list';

export interface OptionSpec {
  /** Without the dashes: 'node-id'. */
  readonly name: string;
  readonly kind: OptionKind;
  /** The value's placeholder; '' for a flag. Shells complete FILE, DIR and a list as in `a|b`. */
  readonly value: string;
  readonly summary: string;
  /** Shown in the help only; the command applies the default itself. */
  readonly defaultText?: string;
  /** If set, the flag may be given only once, and this says what to do instead. */
  readonly repeatAdvice?: string;
}

export interface ExampleSpec {
  /** The arguments after `holdfast`. */
  readonly args: string;
  readonly description: string;
}

export interface CommandInput {
  /** True if a profile, and not the command line, has given this flag. */
  isOfProfile?(name: string): boolean;
  /** Positional arguments, in order. */
  readonly args: readonly string[];
  /** An option's value, or undefined if it was not given. */
  text(name: string): string | undefined;
  list(name: string): readonly string[];
  flag(name: string): boolean;
  readonly output: Output;
  /** The raw bytes of the variadic argument, which need not be UTF-8. */
  readonly commandBytes?: readonly Buffer[];
  /** Descriptors above 2 that the caller left open. */
  readonly inheritedFds?: readonly number[];
  /** Present if the command covers one shard, and --shard does not name it. */
  readonly shardChoice?: ShardChoice;
}

/** A command's first connection to a shard makes this choice, before it sends any request. */
export interface ShardChoice {
  /** The shard's name; undefined until it is chosen, and in a cluster without shards. */
  readonly name: string | undefined;
  /**
   * Resolves with the name. Rejects with OptionError if the endpoints leave the shard in doubt.
   *
   * @param found the number of the shard that has answered
   */
  make(found: number): Promise<string>;
}

/** What a command covers in a cluster with shards. It covers them all, or it says which one. */
export const COMMAND_SCOPES = {
  all: 'Covers all shards.',
  owner: 'Goes to the shard that has the lock, lease or session.',
  one:
    'Acts on one shard, and prints its name. That is the shard of --shard, or else that of the ' +
    'endpoints. Endpoints of several shards are refused, whether they answer or not.',
  copy: 'Reads one shard’s copy of what all shards share, and names that shard.',
  named: 'Applies to the shard that --shard names, or to the one that its description gives.',
  local: 'Works on the files, processes or stores that it is given, whatever their shard is.',
} as const;
export type CommandScope = keyof typeof COMMAND_SCOPES;

export interface CommandSpec {
  /** For example ['session', 'open']. */
  readonly path: readonly string[];
  /** The program enforces `one` and `copy`. A command of another scope does its own routing. */
  readonly scope: CommandScope;
  readonly summary: string;
  /** Paragraphs of the help after the summary. */
  readonly details?: string;
  readonly arguments: readonly ArgumentSpec[];
  readonly options: readonly OptionSpec[];
  readonly examples: readonly ExampleSpec[];
  /** True if these arguments need no cluster, so that no profile is read. */
  isOffline?(input: CommandInput): boolean;
  /**
   * Resolves with the exit code. Expected failures reject with a coded error, such as OptionError.
   */
  run(input: CommandInput): Promise<number>;
}

/** Standard output and standard error, as text or as JSON. */
export interface Output {
  readonly isJson: boolean;
  /** Shows progress until the next output. Absent with --json, and without a terminal. */
  readonly onProgress?: OnProgress;
  /** The result: `value` as one JSON line, or `lines` as they are. */
  result(value: unknown, lines: readonly string[]): void;
  /** A part of a result that is too long to keep. The caller has made `text` printable. */
  part(text: string): void;
  /**
   * Waits while much output is unread, and resolves with false if the reader has gone. `progress`
   * is not shown beside a pipe, whose reader may use the terminal too.
   */
  waitForReader(progress?: Progress): Promise<boolean>;
  /** Prints a note on standard error, as a line or a JSON object. */
  note(text: string): void;
  /** A failure, on standard error: a line, or a JSON object with the code. */
  failure(code: string, message: string, details: Readonly<Record<string, unknown>>): void;
}

/** The program fills in the flags of this profile before it runs the command. */
export const PROFILE_OPTION: OptionSpec = {
  name: 'profile',
  kind: 'text',
  value: 'NAME',
  summary: 'take endpoints and credentials from this profile, or `none` (or HOLDFAST_PROFILE)',
  defaultText: 'that of `holdfast profile use`',
};

/** How a command secures its connections to a cluster and proves who calls. */
export const CREDENTIAL_OPTIONS: readonly OptionSpec[] = [
  PROFILE_OPTION,
  {
    name: 'tls-ca',
    kind: 'text',
    value: 'FILE',
    summary: 'use TLS, and trust the CAs in this file (or HOLDFAST_TLS_CA)',
  },
  {
    name: 'tls-cert',
    kind: 'text',
    value: 'FILE',
    summary: 'a client certificate (or HOLDFAST_TLS_CERT)',
  },
  { name: 'tls-key', kind: 'text', value: 'FILE', summary: 'its key (or HOLDFAST_TLS_KEY)' },
  {
    name: 'tls-server-name',
    kind: 'text',
    value: 'NAME',
    summary:
      'the name in the nodes’ certificates, if not the dialled host (or HOLDFAST_TLS_SERVER_NAME)',
  },
  {
    name: 'auth-token-file',
    kind: 'text',
    value: 'FILE',
    summary: 'a file with the bearer token (or the token in HOLDFAST_AUTH_TOKEN)',
  },
  {
    name: 'auth-token-command',
    kind: 'text',
    value: 'CMD',
    summary: 'a shell command that prints a fresh token (or HOLDFAST_AUTH_TOKEN_COMMAND)',
  },
  {
    name: 'allow-plain-text-token',
    kind: 'flag',
    value: '',
    summary: 'send the token without TLS beyond loopback too',
  },
];

/** The program replaces the endpoints by those of this shard before it runs the command. */
export const SHARD_OPTION: OptionSpec = {
  name: 'shard',
  kind: 'text',
  value: 'NAME',
  summary: 'if the cluster has shards: ask only this one',
};

export const ALL_SHARDS_OPTION: OptionSpec = {
  name: 'all-shards',
  kind: 'flag',
  value: '',
  summary: 'if the cluster has shards: cover each of them',
};

/** Options of every command that connects to a cluster. */
export const CLUSTER_OPTIONS: readonly OptionSpec[] = [
  {
    name: 'endpoints',
    kind: 'text',
    value: 'HOST:PORT,…',
    summary: 'client addresses of the nodes (or HOLDFAST_ENDPOINTS)',
    defaultText: '127.0.0.1:7401 to 7405',
  },
  {
    name: 'timeout',
    kind: 'text',
    value: 'TIME',
    summary: 'how long to try to reach the cluster, not counting the wait for a lock',
    defaultText: '10s',
  },
  SHARD_OPTION,
  ...CREDENTIAL_OPTIONS,
];

export const JSON_OPTION: OptionSpec = {
  name: 'json',
  kind: 'flag',
  value: '',
  summary: 'print results and failures as JSON',
};
