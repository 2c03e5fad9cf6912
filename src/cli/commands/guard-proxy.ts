/** `holdfast guard proxy` runs the write proxy, and `holdfast guard lift` ends a quarantine. */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { Client } from '../../client/client.js';
import { type HoldfastError, isHoldfastError } from '../../client/errors.js';
import type { Deadline } from '../../guards/deadline.js';
import { highestMark } from '../../guards/fence.js';
import { openDatabase } from '../../guards/open-guard.js';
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
import { anyText, FILE, optional, TIME, toggle } from '../../ops/terminal/flag-rows.js';
import { parseEndpoint, parseWhole } from '../../ops/terminal/flag-values.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { untilStopped } from '../../ops/terminal/shutdown.js';
import { giveTo, ownerFor } from '../../storage/ownership.js';
import {
  asGuardFailure,
  noMarkWarning,
  requireFile,
  TIMEOUT_OPTION,
  withDeadline,
} from './guard-store.js';

const MARKS_OPTION: OptionSpec = optional(
  'marks',
  FILE,
  'the SQLite file for marks and quarantines; one per proxy',
);
const LISTEN_DEFAULT = '127.0.0.1:8081';
const UPSTREAM_TIMEOUT_DEFAULT = '30s';

function marksFileOf(input: CommandInput): string {
  const file = input.text('marks') ?? '';
  if (file === '') throw new OptionError('--marks', 'name the file of the marks');
  return file;
}

async function openMarks(file: string) {
  try {
    const owner = existsSync(file) ? null : ownerFor(file);
    const database = await openDatabase(file);
    giveTo(owner, file);
    return database;
  } catch (error) {
    throw new CliError('GUARD_FAILED', `${file}: ${(error as Error).message}`, { store: 'sqlite' });
  }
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
      input.output.note(`lock ${lock} is in quarantine: the upstream did not answer`),
  };
}

async function proxy(input: CommandInput): Promise<number> {
  const upstream = upstreamOf(input);
  const { host, port } = parseEndpoint('--listen', input.text('listen') ?? LISTEN_DEFAULT);
  const timeout = input.text('upstream-timeout') ?? UPSTREAM_TIMEOUT_DEFAULT;
  const upstreamMsMax = parseDuration('--upstream-timeout', timeout);
  const file = marksFileOf(input);
  const { WriteProxy } = await import('../../guards/proxy/write-proxy.js');
  const reporting = await openReporting(input);
  let database: Awaited<ReturnType<typeof openMarks>> | undefined;
  try {
    database = await openMarks(file);
    const stopped = untilStopped();
    const refuseSharedWrites = input.flag('refuse-shared-writes');
    const observer = observerOf(input, reporting);
    const options = { upstream, database, upstreamMsMax, refuseSharedWrites, observer };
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

async function lift(input: CommandInput, deadline: Deadline): Promise<number> {
  const name = input.args[0] ?? '';
  const barrier = input.text('barrier');
  const token =
    barrier === undefined
      ? undefined
      : parseWhole('--barrier', barrier, 1, Number.MAX_SAFE_INTEGER);
  const file = marksFileOf(input);
  const { FlightLog } = await import('../../guards/proxy/flight-log.js');
  const { boundedDatabase, locateMarks } = await import('../../guards/open/sqlite.js');
  let database: Awaited<ReturnType<typeof openMarks>> | undefined;
  try {
    requireFile(file);
    database = await openMarks(file);
    const flights = new FlightLog(boundedDatabase(database, deadline));
    const hadMark = highestMark(await flights.mark(name)) > 0;
    const lifted = await flights.lift(name, token);
    const mark = (await flights.mark(name)).token;
    const location = locateMarks(file);
    const lines = [
      lifted === null
        ? `${name} is in no quarantine`
        : `${name} is open again: ${lifted.what} under token ${lifted.token} is over`,
    ];
    if (token !== undefined) lines.push(`tokens below ${mark} are refused`, `mark  ${location}`);
    const json = { lock: name, lifted: lifted !== null, ...lifted };
    input.output.result({ ...json, fencing_token: mark, location, had_mark: hadMark }, lines);
    if (!hadMark) input.output.note(noMarkWarning('sqlite', location));
    return ExitCode.Ok;
  } catch (error) {
    throw asGuardFailure('sqlite', error);
  } finally {
    database?.close();
  }
}

export const guardProxyCommands: readonly CommandSpec[] = [
  {
    path: ['guard', 'proxy'],
    scope: 'owner',
    summary: 'run a fencing proxy in front of an HTTP service, one write per lock at a time',
    details:
      'This is the weakest guard, because it checks only the requests that pass through it. A ' +
      'write needs the headers holdfast-lock (percent-encoded) and holdfast-token. A ' +
      'reader adds holdfast-kind: shared, and its GET is then checked too. If the ' +
      'service does not answer a write, the lock is quarantined until `guard lift`. Runs until ' +
      'SIGINT or SIGTERM.',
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
      toggle('refuse-shared-writes', 'answer 400 to a write that has holdfast-kind: shared'),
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
    summary: 'end a lock’s quarantine at a write proxy, once the unanswered write cannot arrive',
    arguments: [{ name: 'NAME', summary: 'the lock', isRequired: true }],
    options: [
      MARKS_OPTION,
      optional('barrier', anyText('NUMBER'), 'raise the mark to this token first'),
      TIMEOUT_OPTION,
    ],
    examples: [
      {
        args: 'guard lift jobs/7 --marks marks.sqlite --barrier 42',
        description: 'accept writes again, with tokens from 42 on',
      },
    ],
    run: (input) => withDeadline(input, (deadline) => lift(input, deadline)),
  },
];
