/**
 * `holdfast audit`, `audit send` and `audit retry`: print and deliver the audit stream. Events that
 * no node retains end the command with COMPACTED, unless the caller chose to skip them.
 */
import type { AuditPages, WirePage } from '../../client/streams/audit-pages.js';
import { AUDIT_ROWS_MAX } from '../../limits.js';
import { readCheckpoint, writeCheckpoint } from '../../ops/audit-export/checkpoint.js';
import type { Delivery } from '../../ops/audit-export/delivery.js';
import { auditLine } from '../../ops/audit-export/line.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { withRouter } from '../../ops/cluster/shard-call.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
  type OptionSpec,
} from '../../ops/terminal/command.js';
import { CliError, ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, FILE, optional, toggle } from '../../ops/terminal/flag-rows.js';
import { parseWhole } from '../../ops/terminal/flag-values.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { stopSignal, stopWithReader } from '../../ops/terminal/shutdown.js';

/** The most events in one delivery, and how long a page request waits for its first event. */
const BATCH_EVENTS = 100;
const WAIT_MS = 5_000;
const ATTEMPTS_DEFAULT = '5';
const ATTEMPTS_MAX = 1_000;

const PREFIX: OptionSpec = optional('prefix', anyText('PREFIX'), 'only locks with this prefix');
const FROM: OptionSpec = optional(
  'from',
  anyText('REVISION'),
  'start at this revision; `oldest` starts at the oldest retained one',
);
const LETTERS: OptionSpec = optional(
  'dead-letters',
  FILE,
  'the file for events that the sink refused',
  'the checkpoint’s path plus .dead',
);
const TO: OptionSpec = optional(
  'to',
  anyText('SINK'),
  'a file for JSON lines, or an http or https URL that accepts POST',
);
const HEADERS: OptionSpec = optional(
  'header-file',
  FILE,
  'lines of "Name: value" for an HTTP sink, such as Authorization; read for each request',
);

/** The revision to start at; null means the next new event. */
async function startOf(pages: AuditPages, from: string | undefined): Promise<number | null> {
  if (from === undefined) return null;
  if (from !== 'oldest') return parseWhole('--from', from, 1, Number.MAX_SAFE_INTEGER);
  const page = await pages.page({ prefix: '', from: null, limit: 1, waitMs: 0 });
  return page?.oldest ?? null;
}

/** Call it once a node has answered. Throws OptionError if the stream is one of several. */
async function demandOneShard(input: CommandInput, pages: AuditPages): Promise<void> {
  if (!pages.isOfShard || input.text('shard') !== undefined) return;
  const shards = await withRouter(readClusterOptions(input), async ({ live }) => live);
  if (shards.length === 1) return;
  const names = shards.map(({ name }) => name).join(', ');
  throw new OptionError('--shard', `each shard has its own audit stream; give one of ${names}`);
}

async function show(input: CommandInput): Promise<number> {
  const { openClusterPages } = await import('../../ops/audit-export/source.js');
  const signal = stopSignal();
  const pages = openClusterPages(readClusterOptions(input), signal);
  const prefix = input.text('prefix') ?? '';
  const isFollowing = input.flag('follow');
  if (isFollowing) stopWithReader();
  const limit = parseWhole('--count', input.text('count') ?? '0', 0, Number.MAX_SAFE_INTEGER);
  try {
    const waitMs = isFollowing ? WAIT_MS : 0;
    let from = await startOf(pages, input.text('from') ?? (isFollowing ? undefined : 'oldest'));
    for (let printed = 0, isFirst = true; !signal.aborted; isFirst = false) {
      const page = await pages.page({ prefix, from, limit: AUDIT_ROWS_MAX, waitMs });
      if (page === undefined) break;
      if (isFirst) await demandOneShard(input, pages);
      for (const event of page.events) {
        input.output.result(event, [auditLine(event, page.clusterTimeMs)]);
        printed += 1;
        if (printed === limit) return ExitCode.Ok;
      }
      from = page.next;
      if (!isFollowing && page.next > page.revision) break;
    }
  } finally {
    pages.close();
  }
  return ExitCode.Ok;
}

function requiredOption(input: CommandInput, name: string): string {
  const text = input.text(name);
  if (text === undefined || text === '') throw new OptionError(`--${name}`, 'is required');
  return text;
}

/** A consumer's position in the stream, with the prefix and cluster that it belongs to. */
interface Cursor {
  readonly prefix: string;
  next: number | null;
  clusterId: string;
}

async function readCursor(input: CommandInput, file: string, pages: AuditPages): Promise<Cursor> {
  const known = readCheckpoint(file);
  const prefix = input.text('prefix') ?? known?.prefix ?? '';
  if (known === null) {
    const next = await startOf(pages, input.text('from') ?? 'oldest');
    return { prefix, next, clusterId: '' };
  }
  if (known.prefix !== prefix) {
    const text = `the checkpoint is of prefix '${known.prefix}', not '${prefix}'`;
    throw new OptionError('--prefix', text);
  }
  return { prefix, next: known.next, clusterId: known.clusterId };
}

function demandSameCluster(cursor: Cursor, page: WirePage): void {
  if (cursor.clusterId === '') cursor.clusterId = page.clusterId;
  if (cursor.clusterId === page.clusterId) return;
  const text = `the checkpoint is of cluster ${cursor.clusterId}, this one is ${page.clusterId}`;
  throw new CliError('USAGE', text, { option: '--checkpoint' });
}

function codeOf(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : '';
}

/** Reads the next page. With --skip-lost, skips compacted events. Undefined when stopped. */
async function nextPage(
  input: CommandInput,
  pages: AuditPages,
  cursor: Cursor,
): Promise<WirePage | undefined> {
  const isOnce = input.flag('once');
  for (let hasWarned = false; ; ) {
    try {
      const { prefix, next: from } = cursor;
      const waitMs = isOnce ? 0 : WAIT_MS;
      return await pages.page({ prefix, from, limit: BATCH_EVENTS, waitMs });
    } catch (error) {
      const code = codeOf(error);
      if (code === 'COMPACTED' && input.flag('skip-lost')) {
        const oldest = await startOf(pages, 'oldest');
        input.output.note(`revisions ${cursor.next} to ${Number(oldest) - 1} are no longer kept`);
        cursor.next = oldest;
      } else if (code === 'NO_QUORUM' && !isOnce) {
        if (!hasWarned) input.output.note(`no node answers, retrying: ${(error as Error).message}`);
        hasWarned = true;
      } else {
        throw error;
      }
    }
  }
}

/** Writes the delivery metrics if --metrics is given. */
type MetricsWriter = (delivery: Delivery, lag: number) => void;

async function openMetrics(input: CommandInput): Promise<MetricsWriter> {
  const file = input.text('metrics');
  if (file === undefined) return () => undefined;
  const { writeMetrics } = await import('../../ops/audit-export/metrics-file.js');
  return ({ delivered, dead, isSinkAway }, lag) => {
    writeMetrics(file, {
      delivered,
      dead,
      lag,
      isSinkAway,
      writtenAt: Math.floor(Date.now() / 1_000),
    });
  };
}

async function openDelivery(
  input: CommandInput,
  file: string,
  signal: AbortSignal,
  onChange: () => void,
): Promise<Delivery> {
  const [{ pause }, { Delivery: Opened }, { sinkOf }] = await Promise.all([
    import('../../ops/audit-export/source.js'),
    import('../../ops/audit-export/delivery.js'),
    import('../../ops/audit-export/sinks.js'),
  ]);
  const attempts = input.text('attempts') ?? ATTEMPTS_DEFAULT;
  return new Opened({
    sink: sinkOf(requiredOption(input, 'to'), false, input.text('header-file')),
    deadLetters: input.text('dead-letters') ?? `${file}.dead`,
    attemptsMax: parseWhole('--attempts', attempts, 1, ATTEMPTS_MAX),
    signal,
    pause: (ms) => pause(ms, signal),
    note: (text) => input.output.note(text),
    onChange,
  });
}

async function send(input: CommandInput): Promise<number> {
  const { openClusterPages } = await import('../../ops/audit-export/source.js');
  const updateMetrics = await openMetrics(input);
  const signal = stopSignal();
  const file = requiredOption(input, 'checkpoint');
  let lag = 0;
  const delivery: Delivery = await openDelivery(input, file, signal, () =>
    updateMetrics(delivery, lag),
  );
  const pages = openClusterPages(readClusterOptions(input), signal);
  try {
    const cursor = await readCursor(input, file, pages);
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      const page = await nextPage(input, pages, cursor);
      if (page === undefined) break;
      if (isFirst) await demandOneShard(input, pages);
      demandSameCluster(cursor, page);
      lag = page.revision - (cursor.next ?? page.next) + 1;
      if (!(await delivery.deliver(page.events))) break;
      const { clusterId, prefix } = cursor;
      if (page.next !== cursor.next) writeCheckpoint(file, { clusterId, next: page.next, prefix });
      cursor.next = page.next;
      lag = page.revision - page.next + 1;
      updateMetrics(delivery, lag);
      if (input.flag('once') && page.next > page.revision) break;
    }
    const { delivered, dead } = delivery;
    const result = { delivered, dead_letters: dead, next_revision: cursor.next };
    input.output.result(result, [`delivered ${delivered}, dead letters ${dead}`]);
  } finally {
    pages.close();
  }
  return ExitCode.Ok;
}

async function retry(input: CommandInput): Promise<number> {
  const [{ retryLetters }, { sinkOf }] = await Promise.all([
    import('../../ops/audit-export/dead-letters.js'),
    import('../../ops/audit-export/sinks.js'),
  ]);
  const file = requiredOption(input, 'dead-letters');
  const sink = sinkOf(requiredOption(input, 'to'), true, input.text('header-file'));
  const result = await retryLetters(file, sink, stopSignal());
  input.output.result(result, [`delivered ${result.delivered}, left ${result.left}`]);
  return result.left === 0 ? ExitCode.Ok : ExitCode.Refused;
}

const showCommand: CommandSpec = {
  path: ['audit'],
  scope: 'named',
  summary: 'show past and new committed events, with their causes',
  details:
    'Each line shows the revision, time, lock, event and cause: the command with its request ' +
    'id and principal, or `by time` for an expiry. Times are cluster time since bootstrap, ' +
    'followed by the age. The nodes’ --history-mib limits how many events are kept; asking ' +
    'for older ones fails with COMPACTED. With --json, each line is one event with a ' +
    'permanent id.',
  arguments: [],
  options: [
    PREFIX,
    FROM,
    toggle('follow', 'keep printing new events until interrupted'),
    optional('count', anyText('N'), 'exit after N events; 0 for no limit'),
    ...CLUSTER_OPTIONS,
  ],
  examples: [
    {
      args: 'audit --prefix jobs/',
      description: 'show all retained events of the locks under jobs/',
    },
    { args: 'audit --follow --json', description: 'stream new events as JSON' },
  ],
  run: show,
};

const sendCommand: CommandSpec = {
  path: ['audit', 'send'],
  scope: 'all',
  summary: 'deliver committed events to a file or an HTTP address, each at least once, in order',
  details:
    'The checkpoint is written after the sink has the events, so a crash may repeat events ' +
    'but loses none. A file sink gets no duplicates. The command waits for an unreachable ' +
    'sink or cluster. An event that the sink refuses --attempts times goes to the ' +
    'dead-letter file, from which `audit retry` sends it again. A user and password in the URL ' +
    'are sent as Basic authentication. Other users of the machine can see a URL, so prefer ' +
    '--header-file.',
  arguments: [],
  options: [
    TO,
    HEADERS,
    optional('checkpoint', FILE, 'the file that records the delivery’s progress'),
    PREFIX,
    { ...FROM, summary: `without a checkpoint: ${FROM.summary}`, defaultText: 'oldest' },
    LETTERS,
    optional(
      'attempts',
      anyText('N'),
      'delivery attempts before a refused event goes to the dead-letter file',
      ATTEMPTS_DEFAULT,
    ),
    optional(
      'metrics',
      FILE,
      'write counts, lag and the sink’s state to this file, for the textfile collector',
    ),
    toggle('once', 'exit when all current events are delivered'),
    toggle('skip-lost', 'if events were compacted, warn and continue at the oldest retained one'),
    ...CLUSTER_OPTIONS,
  ],
  examples: [
    {
      args: 'audit send --to /var/log/holdfast.jsonl --checkpoint /var/lib/holdfast/audit',
      description: 'append every event to a file until interrupted',
    },
    {
      args: 'audit send --to https://siem.example/in --checkpoint siem --once',
      description: 'send the events since the last run, then exit',
    },
  ],
  run: send,
};

const retryCommand: CommandSpec = {
  path: ['audit', 'retry'],
  scope: 'local',
  summary: 'send the events of a dead-letter file to a sink again',
  arguments: [],
  options: [TO, HEADERS, optional('dead-letters', FILE, 'the dead-letter file')],
  examples: [
    {
      args: 'audit retry --to https://siem.example/in --dead-letters siem.dead',
      description: 'accepted events are removed from the file',
    },
  ],
  run: retry,
};

export const auditCommands: readonly CommandSpec[] = [showCommand, sendCommand, retryCommand];
