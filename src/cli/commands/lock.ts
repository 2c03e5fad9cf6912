/**
 * `holdfast lock NAME -- COMMAND…`: acquires a lock, then passes the lease to lock/lock-run.ts,
 * which runs the command.
 */

import { hostname } from 'node:os';
import type { Client } from '../../client/client.js';
import { isHoldfastError } from '../../client/errors.js';
import type { Lease } from '../../client/lease/lease.js';
import type { AcquireOptions } from '../../client/options.js';
import type { ClientHolder } from '../../ops/cluster/client-holder.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { replacedVariables } from '../../ops/cluster/credentials.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
  type Output,
} from '../../ops/terminal/command.js';
import { endAbruptly } from '../../ops/terminal/shutdown.js';
import { formatDuration } from '../../views/format.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import { variablesForJob } from '../lock/job-variables.js';
import { LOCK_OPTIONS, type LockArguments, readLockArguments } from '../lock/lock-arguments.js';
import { explainRefusal, findObstacle, isTakenByOther } from '../lock/lock-refusals.js';
import { type CommandLease, runUnderLock } from '../lock/lock-run.js';
import { type OwnerTurn, takeOwnerTurn } from '../lock/owner-turn.js';
import { watchTokenExpiry } from '../lock/token-expiry.js';
import { readProcess } from '../watchdog/process-table.js';

/** How long to wait for the release after the command has exited. */
const RELEASE_MS_MAX = 5_000;
/** A wait longer than this prints a note, and another when it ends. */
const WAIT_NOTE_MS = 1_000;
/** Limits the holder metadata, which other callers see when the lock is busy. */
const METADATA_CHARACTERS_MAX = 200;

/** Prints a note about the wait after a delay. Returns a function that cancels it. */
function scheduleWaitNote(client: Client, lock: LockArguments, output: Output): () => void {
  let isOver = false;
  const printNote = async (): Promise<void> => {
    const [name, obstacle] = await findObstacle(client, lock.names);
    if (!isOver) output.note(`waiting for ${name}${obstacle}`);
  };
  const timer = setTimeout(() => void printNote(), WAIT_NOTE_MS);
  return () => {
    isOver = true;
    clearTimeout(timer);
  };
}

/**
 * True if a DEADLOCK's cycle returns to the inherited owner through a lock that no enclosing
 * command holds. A sibling command then holds it, and will release it without waiting for this one.
 * That happens where the two cannot take turns (owner-turn.ts), as on different machines.
 */
function isSiblingInWay(error: unknown, { enclosing }: LockArguments): boolean {
  if (enclosing === undefined || !isHoldfastError(error, 'DEADLOCK')) return false;
  const { cycle = [], cycleLength = 0 } = error.details;
  const last = cycle[cycleLength - 1]?.name ?? '';
  return last !== '' && !enclosing.includes(last);
}

async function acquire(client: Client, lock: LockArguments, more: AcquireOptions): Promise<Lease> {
  const holder = `${hostname()} pid ${process.pid}: ${lock.command}`;
  const options = { ...lock.options, ...more, metadata: holder.slice(0, METADATA_CHARACTERS_MAX) };
  try {
    return await client.acquireAll(lock.names, options);
  } catch (error) {
    if (!isSiblingInWay(error, lock)) throw error;
    return client.acquireAll(lock.names, { ...options, owner: null });
  }
}

function commandLeaseOf(
  lease: Lease,
  lock: LockArguments,
  turn: OwnerTurn,
  output: Output,
): CommandLease {
  const { yieldSignal: signal } = lock;
  return {
    token: lease.token,
    leaseId: lease.leaseId,
    ttlMs: Math.min(lease.ttlMs, lease.holdMsMax || lease.ttlMs),
    variables: {
      HOLDFAST_LOCKS: lease.names.join('\n'),
      HOLDFAST_MODE: lease.mode,
      HOLDFAST_PERMITS: String(lease.permits),
      HOLDFAST_FENCING: lease.fencing,
      ...turn.variables,
    },
    remainingMs: () => lease.remainingMs(),
    holdMsReached: () => (lease.deadlineMs === lease.holdUntilMs ? lease.holdMsMax : 0),
    lost: lease.signal,
    renewalFault: () => lease.renewalFault,
    ...(signal !== undefined && { onYield: { asked: lease.yieldSignal, signal } }),
    release: async (unfinished) => {
      const released = await lease.release({ deadlineMs: RELEASE_MS_MAX, unfinished });
      if (released.wasDoneElsewhere)
        output.note(`${lease.name} was released by its id while the command ran`);
    },
  };
}

async function run(input: CommandInput): Promise<number> {
  const options = readClusterOptions(input);
  const lock = readLockArguments(input);
  const started = performance.now();
  const standby = Number.isFinite(lock.options.waitMs) ? undefined : input.output;
  let connections: ClientHolder | undefined;
  const turn = await takeOwnerTurn(lock);
  const acquireLease = async (signal: AbortSignal): Promise<CommandLease | null> => {
    // The client is loaded only now, while the watchdog starts in its own process.
    const holders = await import('../../ops/cluster/client-holder.js');
    const leases = await import('../../client/lease/lease.js');
    connections = new holders.ClientHolder(options, 'leader', standby);
    let client: Client | null = null;
    let cancelNote = (): void => undefined;
    try {
      client = await connections.connect(signal);
      if (standby) watchTokenExpiry(connections.context, input, 0);
      if (!lock.skipsIfBusy) cancelNote = scheduleWaitNote(client, lock, input.output);
      const more = { deadlineMs: options.timeoutMs, signal, owner: turn.owner };
      const lease = await acquire(client, lock, more);
      cancelNote();
      const waitedMs = performance.now() - started;
      if (waitedMs > WAIT_NOTE_MS && !lock.skipsIfBusy) {
        input.output.note(`got ${lock.names.join(', ')} after ${formatDuration(waitedMs)}`);
      }
      if (!standby) watchTokenExpiry(connections.context, input, lease.holdMsMax);
      const markUnused = (): void => leases.Lease.markUnused(lease);
      return { ...commandLeaseOf(lease, lock, turn, input.output), markUnused };
    } catch (error) {
      cancelNote();
      if (lock.skipsIfBusy && (await isTakenByOther(error, lock, client))) return null;
      throw await explainRefusal(error, lock, input, client, performance.now() - started);
    }
  };
  return runUnderLock({
    name: lock.names[0],
    command: lock.command,
    args: lock.args,
    ...(input.commandBytes === undefined ? {} : { bytes: input.commandBytes }),
    inheritedFds: input.inheritedFds ?? [],
    sharesGroup: readProcess(process.pid)?.hasTerminal === true,
    ignoresHangUp: input.flag('ignore-hup'),
    endpoints: options.endpoints.map(formatEndpoint).join(','),
    connectionVariables: variablesForJob(input),
    withheldVariables: replacedVariables(input),
    acquire: acquireLease,
    close: () => Promise.resolve(connections?.close()).then(turn.end),
    onSignalled: endAbruptly,
    say: (text) => input.output.note(text),
    fail: (code, text) => input.output.failure(code, text, {}),
  });
}

export const lockCommand: CommandSpec = {
  path: ['lock'],
  scope: 'owner',
  summary: 'run a command while holding a lock',
  details: [
    'The command starts when the lock is granted and gets HOLDFAST_LOCK, HOLDFAST_TOKEN (the',
    'fencing token: pass it to the guard of what you write), HOLDFAST_LEASE_ID,',
    'HOLDFAST_MODE, HOLDFAST_LOCKS (all names, one a line) and',
    'HOLDFAST_ENDPOINTS. It inherits the terminal and open descriptors, signals sent to holdfast',
    'are forwarded to it, and its exit code is passed on. When the lease is lost, or this process',
    'dies, the command and its children get SIGTERM and then SIGKILL, before anybody else can be',
    'granted the lock. What the command leaves running is ended before the lock is released. The',
    'exit codes 70, 71, 75, 126 and 127 may be the command’s own: when they come from holdfast,',
    'it also prints a message on standard error. Options end at the first word of the command.',
  ].join(' '),
  arguments: [
    { name: 'NAME', summary: 'the lock; --and adds more', isRequired: true },
    { name: 'COMMAND', summary: 'what to run, after --', isRequired: true, isVariadic: true },
  ],
  options: [...LOCK_OPTIONS, ...CLUSTER_OPTIONS],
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
    {
      args: 'lock jobs/hourly --skip-if-busy --hold-at-least 5m -- ./hourly.sh',
      description: 'a cron job that several machines start runs once',
    },
    {
      args: 'lock scheduler --wait forever -- ./scheduler',
      description: 'stand by for as long as it takes, also through an outage',
    },
    { args: 'lock db --shared -- ./report.sh', description: 'run beside other readers' },
    { args: 'lock builds --permits 3/10 -- make -j3', description: 'take 3 of 10 permits' },
    { args: 'lock db --and cache -- ./migrate.sh', description: 'hold both locks, or neither' },
    {
      args: 'lock gpu --on-yield TERM -- ./train.sh',
      description: 'stop when somebody waits with --ask-yield',
    },
  ],
  run,
};
