/** `holdfast guard proxy` runs the write proxy, and `holdfast guard lift` ends a quarantine. */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { Client } from '../../client/client.js';
import { type HoldfastError, isHoldfastError } from '../../client/errors.js';
import type { Deadline } from '../../guards/deadline.js';
import { highestMark } from '../../guards/fence.js';
import { openDatabase } from '../../guards/open-guard.js';
import { STATUS_GREATEST, STATUS_LEAST } from '../../guards/proxy/final-statuses.js';
import type { FlightLog } from '../../guards/proxy/flight-log.js';
import type { RefusalBatches } from '../../guards/refusals.js';
import type { GuardObserver } from '../../guards/tally.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
  type OptionSpec,
} from '../../ops/terminal/command.js';
import { parseDuration } from '../../ops/terminal/duration.js';
import { messageWithHint } from '../../ops/terminal/error-hints.js';
import { CliError, ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, FILE, optional, repeated, TIME, toggle } from '../../ops/terminal/flag-rows.js';
import { parseEndpoint, parseWhole } from '../../ops/terminal/flag-values.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { untilStopped } from '../../ops/terminal/shutdown.js';
import { asGuardFailure, TIMEOUT_OPTION, withDeadline } from './guard-store.js';

const MARKS_OPTION: OptionSpec = optional(
  'marks',
  FILE,
  'the SQLite file for marks and quarantines, from `guard migrate`; one per proxy',
);
const LISTEN_DEFAULT = '127.0.0.1:8081';
const UPSTREAM_TIMEOUT_DEFAULT = '30s';

function marksFileOf(input: CommandInput): string {
  const file = input.text('marks') ?? '';
  if (file === '') throw new OptionError('--marks', 'name the file of the marks');
  return file;
}

/** Never creates the file, because a proxy on a new one would forget marks and quarantines. */
async function openMarks(file: string) {
  const { NO_MARKS_ADVICE } = await import('../../guards/proxy/flight-log.js');
  try {
    if (existsSync(file)) return await openDatabase(file);
  } catch (error) {
    throw new CliError('GUARD_FAILED', `${file}: ${(error as Error).message}`, { store: 'sqlite' });
  }
  const message = `${file} is not there; ${NO_MARKS_ADVICE}`;
  throw new CliError('GUARD_FAILED', message, { store: 'sqlite' });
}

function parseStatus(option: string, text: string): number {
  return parseWhole(option, text, STATUS_LEAST, STATUS_GREATEST);
}

function finalStatusesOf(input: CommandInput): number[] {
  const words = input.list('final-statuses').flatMap((text) => text.split(','));
  return words.map((word) => parseStatus('--final-statuses', word.trim()));
}

function refusesSharedWrites(input: CommandInput): boolean {
  if (!input.flag('no-refuse-shared-writes')) return true;
  if (!input.flag('refuse-shared-writes')) return false;
  throw new OptionError('--refuse-shared-writes', 'give it or its --no- form, not both');
}

function upstreamOf(input: CommandInput): string {
  const upstream = input.text('upstream') ?? '';
  if (!/^https?:\/\/[^/?#]+\/?$/.test(upstream) || !URL.canParse(upstream)) {
    throw new OptionError('--upstream', `give http://HOST:PORT, not '${upstream}'`);
  }
  return upstream;
}

/** Reports refused writes to the cluster. */
interface Reporting {
  readonly refusals: RefusalBatches;
  close(): Promise<void>;
}

/** Null without --report, in which case refusals are only logged to standard error. */
async function openReporting(input: CommandInput): Promise<Reporting | null> {
  if (!input.flag('report')) return null;
  const { ClientHolder } = await import('../../ops/cluster/client-holder.js');
  const { ClusterReporter } = await import('../../guards/cluster-reporter.js');
  const { RefusalBatches: Batches } = await import('../../guards/refusals.js');
  const options = readClusterOptions(input);
  const holder = new ClientHolder(options);
  let connecting: Promise<Client> | undefined;
  const connect = (): Promise<Client> => {
    connecting ??= holder.connect().finally(() => {
      connecting = undefined;
    });
    return connecting;
  };
  const note = (what: string, error: HoldfastError): void =>
    input.output.note(`${what}: ${error.code}: ${messageWithHint(error)}`);
  // An expired token must not keep the guard from protecting its resource.
  await connect().catch((error: unknown) => {
    if (!isHoldfastError(error, 'UNAUTHENTICATED')) throw error;
    note('refused writes cannot be reported for now', error);
  });
  const refusals = new Batches({
    report: (refusal) =>
      connect()
        .then(({ admin }) => new ClusterReporter(admin).report(refusal))
        .catch((error) => note(`a refusal under ${refusal.lock} was not reported`, error)),
  });
  const close = async (): Promise<void> => {
    // Closing the client cancels pending reports, so flush them first, for at most --timeout.
    await Promise.race([refusals.flush(), delay(options.timeoutMs, undefined, { ref: false })]);
    await holder.close();
  };
  return { refusals, close };
}

function observerOf(input: CommandInput, reporting: Reporting | null): GuardObserver {
  return {
    onRefused: (event) => {
      const { lock, offered, seen } = event;
      input.output.note(`refused a write under ${lock}: token ${offered}, ${seen} was seen`);
      reporting?.refusals.onRefused(event);
    },
    onUnknown: ({ lock }) =>
      input.output.note(`lock ${lock} is in quarantine: a write got no final answer`),
  };
}

async function proxy(input: CommandInput): Promise<number> {
  const upstream = upstreamOf(input);
  const { host, port } = parseEndpoint('--listen', input.text('listen') ?? LISTEN_DEFAULT);
  const timeout = input.text('upstream-timeout') ?? UPSTREAM_TIMEOUT_DEFAULT;
  const upstreamMsMax = parseDuration('--upstream-timeout', timeout);
  const rules = {
    refuseSharedWrites: refusesSharedWrites(input),
    finalStatuses: finalStatusesOf(input),
  };
  const file = marksFileOf(input);
  const { WriteProxy } = await import('../../guards/proxy/write-proxy.js');
  const reporting = await openReporting(input);
  let database: Awaited<ReturnType<typeof openMarks>> | undefined;
  try {
    database = await openMarks(file);
    const stopped = untilStopped();
    const observer = observerOf(input, reporting);
    const options = { upstream, database, upstreamMsMax, observer, ...rules };
    const running = await WriteProxy.start(options, host, port);
    const listen = `${host}:${running.port}`;
    const quarantined = running.flights.list().map(({ lock }) => lock);
    input.output.result({ listen, upstream, quarantined }, [`proxy on ${listen} to ${upstream}`]);
    for (const lock of quarantined) input.output.note(`lock ${lock} is in quarantine`);
    for (const each of await running.flights.guard.weaknesses()) input.output.note(each);
    if (!stopped.aborted) await once(stopped, 'abort');
    await running.close();
    return ExitCode.Ok;
  } finally {
    database?.close();
    await reporting?.close();
  }
}

/** Runs `work` with the proxy's file, whose waits end at the deadline. */
async function withFlights(
  input: CommandInput,
  deadline: Deadline,
  work: (flights: FlightLog, location: string) => Promise<void>,
): Promise<number> {
  const file = marksFileOf(input);
  const { FlightLog: Log } = await import('../../guards/proxy/flight-log.js');
  const { boundedDatabase, locateMarks } = await import('../../guards/open/sqlite.js');
  const database = await openMarks(file);
  try {
    await work(Log.open(boundedDatabase(database, deadline)), locateMarks(file));
    return ExitCode.Ok;
  } catch (error) {
    throw asGuardFailure('sqlite', error);
  } finally {
    database.close();
  }
}

function liftLock(input: CommandInput, deadline: Deadline, name: string): Promise<number> {
  const barrier = input.text('barrier');
  const token =
    barrier === undefined
      ? undefined
      : parseWhole('--barrier', barrier, 1, Number.MAX_SAFE_INTEGER);
  return withFlights(input, deadline, async (flights, location) => {
    const hadMark = highestMark(await flights.mark(name)) > 0;
    if (!hadMark && flights.find(name) === null) {
      const message =
        `lock ${name} has no mark and no quarantine in ${location}; check the name and --marks, ` +
        'or create a mark with holdfast guard raise --allow-new-mark';
      throw new CliError('GUARD_FAILED', message, { store: 'sqlite' });
    }
    const lifted = await flights.lift(name, token);
    const mark = (await flights.mark(name)).token;
    const lines = [
      lifted === null
        ? `${name} is in no quarantine`
        : `${name} is open again: ${lifted.what} under token ${lifted.token} is over`,
    ];
    if (token !== undefined) lines.push(`tokens below ${mark} are refused`, `mark  ${location}`);
    const json = { lock: name, lifted: lifted !== null, ...lifted };
    input.output.result({ ...json, fencing_token: mark, location, had_mark: hadMark }, lines);
  });
}

function liftStatus(input: CommandInput, deadline: Deadline, status: number): Promise<number> {
  if (input.text('barrier') !== undefined) {
    throw new OptionError('--barrier', 'give it with NAME, because a token belongs to one lock');
  }
  return withFlights(input, deadline, async (flights, location) => {
    const locks = flights.liftStatus(status);
    const lines = locks.map((lock) => `${lock} is open again`);
    if (locks.length === 0) lines.push(`no lock is in quarantine after status ${status}`);
    input.output.result({ status, locks, location }, lines);
  });
}

function lift(input: CommandInput, deadline: Deadline): Promise<number> {
  const [name] = input.args;
  const status = input.text('status');
  if (status === undefined && name !== undefined) return liftLock(input, deadline, name);
  if (status !== undefined && name === undefined) {
    return liftStatus(input, deadline, parseStatus('--status', status));
  }
  throw new OptionError('NAME', 'give either the name of a lock or --status');
}

export const guardProxyCommands: readonly CommandSpec[] = [
  {
    path: ['guard', 'proxy'],
    scope: 'owner',
    summary: 'run a fencing proxy in front of an HTTP service, one write per lock at a time',
    details:
      'This is the weakest guard, because it checks only the requests that pass through it. A ' +
      'write needs the headers holdfast-lock (percent-encoded) and holdfast-token, and a read ' +
      'that has them is checked too. If the service does not answer a write, or gives a status ' +
      'that is not final, such as 202, 502, 503 or 504, the lock is quarantined until ' +
      '`guard lift`. Runs until SIGINT or SIGTERM.',
    arguments: [],
    options: [
      optional('upstream', anyText('URL'), 'the service, http://HOST:PORT'),
      MARKS_OPTION,
      optional('listen', anyText('HOST:PORT'), 'where to listen', LISTEN_DEFAULT),
      optional(
        'upstream-timeout',
        TIME,
        'how long the service may take to answer',
        UPSTREAM_TIMEOUT_DEFAULT,
      ),
      repeated(
        'final-statuses',
        anyText('LIST'),
        'further statuses that end a write, such as 502,503; a write that takes effect ' +
          'after one can overwrite a newer write',
      ),
      toggle(
        'refuse-shared-writes',
        'answer 400 to a write that has holdfast-kind: shared (default)',
      ),
      toggle(
        'no-refuse-shared-writes',
        'forward such a write, as for a POST that only reads; readers can overwrite each other',
      ),
      toggle(
        'report',
        'report refused writes to the cluster, for its audit stream, watches and metrics',
      ),
      ...CLUSTER_OPTIONS,
    ],
    examples: [
      {
        args: 'guard proxy --upstream http://127.0.0.1:8080 --marks marks.sqlite',
        description: 'accept writes on port 8081',
      },
    ],
    run: proxy,
  },
  {
    path: ['guard', 'lift'],
    scope: 'local',
    summary: 'end a lock’s quarantine at a write proxy, once its write can no longer take effect',
    details: 'It fails for a lock that has neither a mark nor a quarantine in the file.',
    arguments: [{ name: 'NAME', summary: 'the lock, unless you give --status', isRequired: false }],
    options: [
      MARKS_OPTION,
      optional('status', anyText('STATUS'), 'end all quarantines that this HTTP status has caused'),
      optional('barrier', anyText('NUMBER'), 'raise the mark to this token first'),
      TIMEOUT_OPTION,
    ],
    examples: [
      {
        args: 'guard lift jobs/7 --marks marks.sqlite --barrier 42',
        description: 'accept writes again, with tokens from 42 on',
      },
      {
        args: 'guard lift --status 502 --marks marks.sqlite',
        description: 'after a restart of the service behind a gateway',
      },
    ],
    run: (input) => withDeadline(input, (deadline) => lift(input, deadline)),
  },
];
