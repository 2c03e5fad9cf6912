/**
 * `holdfast lock NAME -- COMMAND…`: acquires a lock, then passes the lease to lock/lock-run.ts,
 * which runs the command.
 */

import { hostname } from 'node:os';
import type { Client } from '../../client/client.js';
import { HoldfastError } from '../../client/errors.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
  type Output,
} from '../../ops/terminal/command.js';
import { formatDuration, parseDuration } from '../../ops/terminal/duration.js';
import { describeRange, explainField, reworded } from '../../ops/terminal/error-hints.js';
import { endAbruptly } from '../../ops/terminal/shutdown.js';
import { OptionError } from '../../server/option-error.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import { describeGrace } from '../grace-text.js';
import { type CommandLease, runUnderLock } from '../lock/lock-run.js';
import { readProcess } from '../watchdog/process-table.js';

const WAIT_DEFAULT = '10s';
const TTL_DEFAULT = '30s';
/** How long to wait for the release after the command has exited. */
const RELEASE_MS_MAX = 5_000;
/** A wait longer than this prints a note, and another when it ends. */
const WAIT_NOTE_MS = 1_000;
/** Timeout for looking up the current holder. */
const ASK_MS_MAX = 1_000;
/** Limits the holder metadata, which other callers see when the lock is busy. */
const METADATA_CHARACTERS_MAX = 200;

interface LockArguments {
  readonly name: string;
  readonly command: string;
  readonly args: readonly string[];
  readonly waitMs: number;
  readonly ttlMs: number;
  /** The flag values as typed, for error messages. */
  readonly waitText: string;
  readonly ttlText: string;
}

function readArguments(input: CommandInput): LockArguments {
  const [name = '', command, ...args] = input.args;
  if (command === undefined) {
    throw new OptionError('COMMAND', 'is required: holdfast lock NAME -- COMMAND…');
  }
  const waitText = input.text('wait') ?? WAIT_DEFAULT;
  const ttlText = input.text('ttl') ?? TTL_DEFAULT;
  const waitMs = parseDuration('--wait', waitText);
  const ttlMs = parseDuration('--ttl', ttlText);
  if (ttlMs < 1) {
    throw new OptionError(
      '--ttl',
      `${ttlText} ${describeRange(['leaseTtlMsLeast', 'leaseTtlMsGreatest'])}`,
    );
  }
  return { name, command, args, waitMs, ttlMs, waitText, ttlText };
}

/** For example `by "vm pid 7: make" with token 37`. */
function describeHolder(token: number, metadata: Uint8Array | null): string {
  const text = metadata === null ? '' : decodeText(metadata);
  return text === '' ? `with token ${token}` : `by ${JSON.stringify(text)} with token ${token}`;
}

/** A clause on the holder or the grace period; '' if there is none or the lookup fails. */
async function lookUpObstacle(client: Client, name: string): Promise<string> {
  try {
    const { holder, graceMsLeft } = await client.get(name, { deadlineMs: ASK_MS_MAX });
    if (graceMsLeft !== undefined) return `: ${describeGrace(graceMsLeft)}`;
    return holder === null ? '' : `, held ${describeHolder(holder.token, holder.metadata)}`;
  } catch {
    return ''; // The holder is only needed for a note.
  }
}

/** Prints a note about the wait after a delay. Returns a function that cancels it. */
function scheduleWaitNote(client: Client, lock: LockArguments, output: Output): () => void {
  let isOver = false;
  const printNote = async (): Promise<void> => {
    const obstacle = await lookUpObstacle(client, lock.name);
    if (!isOver) output.note(`waiting for ${lock.name}${obstacle}`);
  };
  const timer = setTimeout(() => void printNote(), WAIT_NOTE_MS);
  return () => {
    isOver = true;
    clearTimeout(timer);
  };
}

/** Explains why the lock was not granted, in terms of the flags. */
async function explain(
  error: unknown,
  lock: LockArguments,
  client: Client | null,
): Promise<unknown> {
  if (!(error instanceof HoldfastError)) return error;
  const { name, ttlText, waitText } = lock;
  const { holder } = error.details;
  if (error.code === 'LOCK_BUSY' && holder !== undefined && holder.token > 0) {
    const who = describeHolder(holder.token, holder.metadata);
    const left = formatDuration(holder.endsInMs);
    return reworded(error, `${name} is held ${who}; its lease ends in ${left} unless renewed`);
  }
  if (error.code === 'LOCK_BUSY' && holder !== undefined && holder.endsInMs > 0) {
    return reworded(error, `${name} is not available: ${describeGrace(holder.endsInMs)}`);
  }
  if (error.code === 'WAIT_TIMEOUT' && client !== null) {
    const why = await lookUpObstacle(client, name);
    return reworded(error, `${name} was not free within ${waitText}${why}; give a longer --wait`);
  }
  return explainField(error, {
    ttl_ms: { option: '--ttl', text: ttlText, range: ['leaseTtlMsLeast', 'leaseTtlMsGreatest'] },
    wait_ms: { option: '--wait', text: waitText, range: [null, 'waitMsGreatest'] },
  });
}

async function acquire(
  client: Client,
  lock: LockArguments,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<CommandLease> {
  const lease = await client.acquire(lock.name, {
    ttlMs: lock.ttlMs,
    waitMs: lock.waitMs,
    deadlineMs: timeoutMs,
    metadata: `${hostname()} pid ${process.pid}: ${lock.command}`.slice(0, METADATA_CHARACTERS_MAX),
    signal,
  });
  return {
    token: lease.token,
    leaseId: lease.leaseId,
    ttlMs: lease.ttlMs,
    remainingMs: () => lease.remainingMs(),
    lost: lease.signal,
    release: async () => {
      await lease.release(RELEASE_MS_MAX);
    },
  };
}

async function run(input: CommandInput): Promise<number> {
  const options = readClusterOptions(input);
  const lock = readArguments(input);
  const started = performance.now();
  // The client is imported lazily, so that a node process does not load it.
  const { ClientHolder } = await import('../../ops/cluster/client-holder.js');
  const connections = new ClientHolder(options);
  const acquireLease = async (signal: AbortSignal): Promise<CommandLease> => {
    let client: Client | null = null;
    let cancelNote = (): void => undefined;
    try {
      client = await connections.connect(signal);
      cancelNote = scheduleWaitNote(client, lock, input.output);
      const lease = await acquire(client, lock, options.timeoutMs, signal);
      cancelNote();
      const waitedMs = performance.now() - started;
      if (waitedMs > WAIT_NOTE_MS) {
        input.output.note(`got ${lock.name} after ${formatDuration(waitedMs)}`);
      }
      return lease;
    } catch (error) {
      cancelNote();
      throw await explain(error, lock, client);
    }
  };
  return runUnderLock({
    name: lock.name,
    command: lock.command,
    args: lock.args,
    ...(input.commandBytes === undefined ? {} : { bytes: input.commandBytes }),
    inheritedFds: input.inheritedFds ?? [],
    sharesGroup: readProcess(process.pid)?.hasTerminal === true,
    ignoresHangUp: input.flag('ignore-hup'),
    endpoints: options.endpoints.map(formatEndpoint).join(','),
    acquire: acquireLease,
    close: () => connections.close(),
    onSignalled: endAbruptly,
    say: (text) => input.output.note(text),
    fail: (code, text) => input.output.failure(code, text, {}),
  });
}

export const lockCommand: CommandSpec = {
  path: ['lock'],
  summary: 'run a command while holding a lock',
  details: [
    'The command starts when the lock is granted and gets HOLDFAST_LOCK, HOLDFAST_TOKEN (the',
    'fencing token: pass it to the guard of what you write), HOLDFAST_LEASE_ID and',
    'HOLDFAST_ENDPOINTS. It inherits the terminal and open descriptors, signals sent to holdfast',
    'are forwarded to it, and its exit code is passed on. When the lease is lost, or this process',
    'dies, the command and its children get SIGTERM and then SIGKILL, before anybody else can be',
    'granted the lock. What the command leaves running is ended before the lock is released. The',
    'exit codes 70, 71, 75, 126 and 127 may be the command’s own: when they come from holdfast,',
    'it also prints a message on standard error. Options end at the first word of the command.',
  ].join(' '),
  arguments: [
    { name: 'NAME', summary: 'the lock', isRequired: true },
    { name: 'COMMAND', summary: 'what to run, after --', isRequired: true, isVariadic: true },
  ],
  options: [
    {
      name: 'wait',
      kind: 'text',
      value: 'TIME',
      summary: 'how long to wait in the queue, at most 1h; 0 tries once',
      defaultText: WAIT_DEFAULT,
    },
    {
      name: 'ttl',
      kind: 'text',
      value: 'TIME',
      summary: 'how long the lease lasts without a renewal',
      defaultText: TTL_DEFAULT,
    },
    {
      name: 'ignore-hup',
      kind: 'flag',
      value: '',
      summary: 'ignore SIGHUP, in the command too; needed under nohup',
    },
    ...CLUSTER_OPTIONS,
  ],
  examples: [
    {
      args: 'lock jobs/nightly -- ./nightly.sh',
      description: 'one machine at a time runs the job',
    },
    {
      args:
        'lock jobs/nightly --wait 0s --ttl 1m ' +
        '-- sh -c \'echo "$HOLDFAST_TOKEN"; ./nightly.sh\'',
      description: 'exit with 75 at once if the lock is held',
    },
  ],
  run,
};
