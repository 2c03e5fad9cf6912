/**
 * What the `holdfast guard` commands share: which store a command line names, the `--timeout` that
 * bounds the whole command, and how a driver's failure and a missing mark are reported.
 * A command closes its connection on every path, so that no store can keep the process alive.
 */
import { existsSync } from 'node:fs';
import { HoldfastError } from '../../client/errors.js';
import { Deadline, untilAborted } from '../../guards/deadline.js';
import type { OpenGuard } from '../../guards/open/opened.js';
import { openGuard, STORES, type Store } from '../../guards/open-guard.js';
import type { CommandInput, OptionSpec } from '../../ops/terminal/command.js';
import { parseDuration } from '../../ops/terminal/duration.js';
import { CliError } from '../../ops/terminal/exit-codes.js';
import { anyText, FILE, optional, TIME } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { giveTo, ownerFor } from '../../storage/ownership.js';

const TIMEOUT_DEFAULT = '10s';
const TIMEOUT_MS_MAX = 24 * 3_600_000;

export const TIMEOUT_OPTION: OptionSpec = optional(
  'timeout',
  TIME,
  'how long the command may take, including connecting and waiting for locks',
  TIMEOUT_DEFAULT,
);

export const STORE_OPTIONS: readonly OptionSpec[] = [
  optional('postgres', anyText('URL'), 'a PostgreSQL database'),
  optional(
    'redis',
    anyText('URL'),
    'a Redis server or any node of a Redis Cluster, redis://HOST:PORT/DATABASE',
  ),
  {
    name: 'redis-prefix',
    kind: 'text',
    value: 'TEXT',
    summary: "the prefix of the program's RedisGuard",
    defaultText: 'holdfast:mark:',
  },
  optional(
    's3',
    anyText('URL'),
    'a guarded object, https://HOST/BUCKET/KEY; credentials as AWS_ACCESS_KEY_ID …',
  ),
  optional('sqlite', FILE, 'a SQLite file, such as the marks of a write proxy'),
  TIMEOUT_OPTION,
];

/** Options that apply to only one store. */
const OWN_OPTIONS = { 'redis-prefix': 'redis', grant: 'postgres' } as const;

/** The settings that determine where a program keeps its marks. */
const PLACE_HINTS: Readonly<Record<Store, string>> = {
  postgres: 'server and database',
  redis: 'server, database and prefix (--redis-prefix)',
  s3: 'endpoint, bucket and key',
  sqlite: 'file',
};

/** The one store that the command line names. Throws OptionError. */
export function readStore(input: CommandInput): Store {
  const [store, ...others] = STORES.filter((each) => input.text(each) !== undefined);
  if (store === undefined || others.length > 0) {
    const wanted = STORES.map((each) => `--${each}`).join(', ');
    throw new OptionError('the store', `name one of ${wanted}`);
  }
  for (const [option, owner] of Object.entries(OWN_OPTIONS)) {
    if (input.text(option) === undefined || store === owner) continue;
    throw new OptionError(`--${option}`, `give it only with --${owner}`);
  }
  if (input.text(store) === '') throw new OptionError(`--${store}`, 'the value is empty');
  return store;
}

/** Runs `work` with the deadline of `--timeout`. Throws OptionError. */
export async function withDeadline<T>(
  input: CommandInput,
  work: (deadline: Deadline) => Promise<T>,
): Promise<T> {
  const text = input.text('timeout') ?? TIMEOUT_DEFAULT;
  const timeoutMs = parseDuration('--timeout', text);
  if (timeoutMs < 1 || timeoutMs > TIMEOUT_MS_MAX) {
    throw new OptionError('--timeout', `give 1ms to 24h, not '${text}'`);
  }
  const deadline = new Deadline(timeoutMs);
  try {
    return await work(deadline);
  } finally {
    deadline.cancel();
  }
}

/** Runs `work` with the store's guard, at most until the deadline, and closes the guard. */
export async function withGuard<T>(
  input: CommandInput,
  deadline: Deadline,
  work: (opened: OpenGuard) => Promise<T>,
): Promise<T> {
  const store = readStore(input);
  const address = input.text(store) ?? '';
  const options = { deadline, environment: process.env, redisPrefix: input.text('redis-prefix') };
  const newOwner = store === 'sqlite' && !existsSync(address) ? ownerFor(address) : null;
  let opened: OpenGuard | null = null;
  try {
    // Only `migrate`, which names no lock, may create the file.
    if (store === 'sqlite' && input.args.length > 0) requireFile(address);
    opened = await openGuard(store, address, options);
    return await untilAborted(work(opened), deadline.signal);
  } catch (error) {
    throw asGuardFailure(store, error);
  } finally {
    opened?.close();
    giveTo(newOwner, address);
  }
}

/** A mistyped name must not create a file: no program would read a barrier raised there. */
export function requireFile(file: string): void {
  if (!existsSync(file)) throw new Error(`${file} is not there`);
}

/** Wraps a driver's error as GUARD_FAILED. Holdfast's own errors pass through. */
export function asGuardFailure(store: Store, error: unknown): unknown {
  const isOurs = error instanceof HoldfastError || error instanceof CliError;
  if (isOurs || error instanceof OptionError) return error;
  const { message, code } = error as { message?: string; code?: string };
  const sentence = message === undefined || message === '' ? String(code ?? error) : message;
  return new CliError('GUARD_FAILED', `${store}: ${sentence}`, { store });
}

/** The error for a barrier where the lock has no mark: the program may keep its marks elsewhere. */
export function noMark(store: Store, location: string): CliError {
  const message =
    `no mark was found in ${location}, so nothing was raised; check the lock's name and the ` +
    `${PLACE_HINTS[store]}. If they are right, as after a restore or before the first write, ` +
    'add --allow-new-mark';
  return new CliError('GUARD_FAILED', message, { store });
}
