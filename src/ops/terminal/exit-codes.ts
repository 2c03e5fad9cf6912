/**
 * The exit codes of `holdfast`, which scripts rely on. They follow sysexits.h where it has a code
 * for the case. `lock` passes on its command's exit code, so its own failures avoid 1 to 63.
 */

export const ExitCode = {
  Ok: 0,
  Refused: 1,
  Usage: 64,
  Unavailable: 69,
  Lost: 70,
  Fault: 71,
  Disk: 74,
  Busy: 75,
  Unknown: 76,
  Forbidden: 77,
  Configuration: 78,
  TokensAhead: 79,
  NotExecutable: 126,
  NotFound: 127,
} as const;
export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];

/** The descriptions in docs/reference/cli.md. */
export const EXIT_MEANINGS: Readonly<Record<ExitCode, string>> = {
  [ExitCode.Ok]: 'The command succeeded.',
  [ExitCode.Refused]:
    'Refused for a reason without its own exit code. The message has the error code.',
  [ExitCode.Usage]: 'The command line or a value is invalid. Nothing was done.',
  [ExitCode.Unavailable]: 'No leader with a majority answered in time, or no node at all.',
  [ExitCode.Lost]:
    'The lease or session was lost. `lock` ended its command, did not start it, or found ' +
    'afterwards that the lease had ended.',
  [ExitCode.Fault]: 'A bug in holdfast, or its watchdog was killed. Please report it.',
  [ExitCode.Disk]: 'The node’s data directory is damaged. The message says what to do.',
  [ExitCode.Busy]:
    'The lock is in use or disabled, the wait timed out or would deadlock, or a quota is used ' +
    'up. Try again later.',
  [ExitCode.Unknown]: 'The request may have taken effect. Check before trying again.',
  [ExitCode.Forbidden]:
    'The credentials are missing or not valid, or the principal lacks the verb.',
  [ExitCode.Configuration]:
    'The node cannot start: its data directory or members are wrong, its port is taken, ' +
    'or it may open too few files.',
  [ExitCode.TokensAhead]:
    '`status`: fencing tokens are ahead of this machine’s clock, so a restore or a rejoin needs ' +
    '--revision-floor. Nothing else has failed, and maintenance can go on.',
  [ExitCode.NotExecutable]: '`lock`: the command was found and could not be started.',
  [ExitCode.NotFound]: '`lock`: the command was not found.',
};

/** Ended by a signal: 128 plus its number. */
export const EXIT_SIGNAL_BASE = 128;

interface CliCodeRow {
  readonly status: ExitCode;
  readonly meaning: string;
}

/** Error codes of the CLI itself. The others are in docs/reference/errors.md. */
export const CLI_CODES = {
  USAGE: {
    status: ExitCode.Usage,
    meaning: 'The command line or a value is invalid; `option` names it.',
  },
  PORT_TAKEN: {
    status: ExitCode.Configuration,
    meaning: '`dev`: a port that a node needs is in use.',
  },
  FOLDER_UNUSABLE: {
    status: ExitCode.Configuration,
    meaning: 'The data directory cannot be created or written, or it is not the node’s.',
  },
  FILE_UNUSABLE: {
    status: ExitCode.Configuration,
    meaning: '`serve --check`: the data directory, a certificate or a key file cannot be used.',
  },
  FOLDER_IN_USE: {
    status: ExitCode.Configuration,
    meaning:
      '`dev`, `verify`, `repair`, `unsafe-recover`: a running node has a data directory open.',
  },
  FOLDER_WIPED: {
    status: ExitCode.Configuration,
    meaning: '`dev`: too many data directories are empty to form a majority.',
  },
  NODE_ENDED: {
    status: ExitCode.Refused,
    meaning: '`dev`: a node exited unexpectedly or was not started.',
  },
  NOT_BOOTSTRAPPED: {
    status: ExitCode.Unavailable,
    meaning: '`init`: the node or another member was not running in time.',
  },
  NODE_UNREACHABLE: {
    status: ExitCode.Refused,
    meaning: '`transfer`: the target node does not answer.',
  },
  TRANSFER_FAILED: {
    status: ExitCode.Refused,
    meaning: '`transfer`: the target node did not become leader in time.',
  },
  BEYOND_REPAIR: {
    status: ExitCode.Disk,
    meaning:
      '`repair`: the node’s term, vote or identity is damaged, or the cluster has removed the ' +
      'node. It must stay down.',
  },
  NO_SNAPSHOT: {
    status: ExitCode.Unavailable,
    meaning: '`repair`, `backup`, `snapshot`: no member supplied a recent enough snapshot in time.',
  },
  FOLDER_NOT_EMPTY: {
    status: ExitCode.Configuration,
    meaning: '`backup`, `restore`, `unsafe-recover`: the target directory is not empty.',
  },
  FOLDER_DAMAGED: {
    status: ExitCode.Disk,
    meaning: '`unsafe-recover`: a data directory is damaged; the message names the file.',
  },
  BACKUP_DAMAGED: {
    status: ExitCode.Disk,
    meaning: '`backup`, `restore`: the backup is damaged; the message names the file.',
  },
  BACKUP_NEWER: {
    status: ExitCode.Configuration,
    meaning: '`backup`, `restore`, `verify`: the data is of a newer release.',
  },
  KEY_MISSING: {
    status: ExitCode.Configuration,
    meaning: 'The data is encrypted, and no key was given. Nothing was changed.',
  },
  KEY_WRONG: {
    status: ExitCode.Configuration,
    meaning: 'The data is encrypted with another key. Nothing was changed.',
  },
  KEY_UNUSABLE: {
    status: ExitCode.Configuration,
    meaning: 'The key cannot be read, or is malformed or weak. Nothing was changed.',
  },
  KEYS_DAMAGED: {
    status: ExitCode.Disk,
    meaning: 'The file KEYS of an encrypted data directory is damaged or missing.',
  },
  KEY_EXISTS: {
    status: ExitCode.Configuration,
    meaning: '`key generate`: the file exists.',
  },
  MAJORITY_SURVIVES: {
    status: ExitCode.Refused,
    meaning: '`unsafe-recover`: a majority survives, so start those nodes instead.',
  },
  OLD_CLUSTER_RUNS: {
    status: ExitCode.Refused,
    meaning: '`restore`, `unsafe-recover`: an old node still answers, so stop it first.',
  },
  PRINCIPAL_EXISTS: {
    status: ExitCode.Refused,
    meaning: '`auth principal add`: a principal has this name.',
  },
  ISSUER_EXISTS: {
    status: ExitCode.Refused,
    meaning: '`auth issuer add`: an issuer has this name already.',
  },
  NOT_SECURED: {
    status: ExitCode.Refused,
    meaning: '`init --auth`: the node refused to add the first token.',
  },
  NO_ADMINISTRATOR: {
    status: ExitCode.Refused,
    meaning: '`auth enable`: no administrator could log in.',
  },
  NOT_SAFE: {
    status: ExitCode.Refused,
    meaning: '`decide`: the answer is no, or the input does not show that it is yes.',
  },
  NOT_CONFIRMED: {
    status: ExitCode.Refused,
    meaning: '`auth enable`, `shard move`, `shard rejoin`: the question was not answered with yes.',
  },
  GUARD_FAILED: {
    status: ExitCode.Unavailable,
    meaning: '`guard`: the guarded resource did not answer, or refused; the message quotes it.',
  },
  DRILL_FAILED: {
    status: ExitCode.Refused,
    meaning: '`drill`: a check failed, or the service did not recover.',
  },
  DRILL_NOT_PERMITTED: {
    status: ExitCode.Forbidden,
    meaning: '`drill`: the machine does not permit this drill; the message says what it needs.',
  },
  COMMAND_NOT_FOUND: {
    status: ExitCode.NotFound,
    meaning: '`lock`: the command was not found.',
  },
  COMMAND_NOT_STARTED: {
    status: ExitCode.NotExecutable,
    meaning: '`lock`: the command was found and could not be started.',
  },
  WATCHDOG_KILLED: {
    status: ExitCode.Fault,
    meaning: '`lock`: its watchdog was killed, so it ended the command.',
  },
  SYSTEM: {
    status: ExitCode.Refused,
    meaning: 'The operating system refused something; the message quotes it.',
  },
  FAULT: {
    status: ExitCode.Fault,
    meaning: 'A bug in holdfast, printed with its stack. Please report it.',
  },
} as const satisfies Readonly<Record<string, CliCodeRow>>;
export type CliCode = keyof typeof CLI_CODES;

/** A failure that the CLI itself detects. */
export class CliError extends Error {
  override readonly name = 'CliError';

  /** `details` are printed beside the code and message in JSON output. */
  constructor(
    readonly code: CliCode,
    message: string,
    readonly details: Readonly<Record<string, unknown>> = {},
  ) {
    super(message);
  }
}

function isCliCode(code: string): code is CliCode {
  return Object.hasOwn(CLI_CODES, code);
}

/** Error codes of the cluster and the client that have an exit code of their own. */
const BY_ERROR: Readonly<Record<string, ExitCode>> = {
  BAD_REQUEST: ExitCode.Usage,
  NO_QUORUM: ExitCode.Unavailable,
  NOT_LEADER: ExitCode.Unavailable,
  OVERLOADED: ExitCode.Unavailable,
  SHARD_MOVING: ExitCode.Unavailable,
  NO_SPACE: ExitCode.Unavailable,
  SHUTTING_DOWN: ExitCode.Unavailable,
  DEADLINE_PASSED: ExitCode.Unavailable,
  CONNECTION_LOST: ExitCode.Unavailable,
  LEASE_EXPIRED: ExitCode.Lost,
  STALE_LEASE: ExitCode.Lost,
  SESSION_EXPIRED: ExitCode.Lost,
  LOCK_BUSY: ExitCode.Busy,
  WAIT_TIMEOUT: ExitCode.Busy,
  DEADLOCK: ExitCode.Busy,
  MODE_MISMATCH: ExitCode.Busy,
  DISABLED: ExitCode.Busy,
  LIMIT: ExitCode.Busy,
  UNKNOWN_OUTCOME: ExitCode.Unknown,
  UNAUTHENTICATED: ExitCode.Forbidden,
  FORBIDDEN: ExitCode.Forbidden,
};

/** The exit code for an error code such as LOCK_BUSY; Refused for one without its own. */
export function exitCodeOf(errorCode: string): ExitCode {
  if (isCliCode(errorCode)) return CLI_CODES[errorCode].status;
  return BY_ERROR[errorCode] ?? ExitCode.Refused;
}
