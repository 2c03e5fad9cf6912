/**
 * `holdfast audit`, `audit send` and `audit retry`: print and deliver the audit stream. Events that
 * no node retains end the command with COMPACTED, unless the caller chose to skip them.
 */
import { setMaxListeners } from 'node:events';
import { AUDIT_ROWS_MAX } from '../../limits.js';
import { readCheckpoint } from '../../ops/audit-export/checkpoint.js';
import type { Delivery } from '../../ops/audit-export/delivery.js';
import type { ExportPlan, Stream } from '../../ops/audit-export/exporter.js';
import type { LayoutWatch } from '../../ops/audit-export/layout-watch.js';
import { auditLine } from '../../ops/audit-export/line.js';
import { Positions } from '../../ops/audit-export/positions.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
  type OptionSpec,
} from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, FILE, optional, requiredOption, toggle } from '../../ops/terminal/flag-rows.js';
import { parseWhole } from '../../ops/terminal/flag-values.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { stopSignal } from '../../ops/terminal/shutdown.js';
import { LITERAL, refusePattern } from '../patterns.js';

const ATTEMPTS_DEFAULT = '5';
const ATTEMPTS_MAX = 1_000;

const PREFIX: OptionSpec = optional('prefix', anyText('PREFIX'), 'only locks with this prefix');
const FROM: OptionSpec = optional(
  'from',
  anyText('REVISION'),
  'start at this revision; `oldest` starts at the oldest one that any member has',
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

function readFrom(text: string): number | 'oldest' {
  if (/\d[-:/dhms]/.test(text)) {
    throw new OptionError(
      '--from',
      `give a revision, not '${text}'; holdfast history takes a time`,
    );
  }
  return text === 'oldest' ? text : parseWhole('--from', text, 1, Number.MAX_SAFE_INTEGER);
}

/** Throws OptionError if the stream is one of several. */
async function demandOneShard(layout: LayoutWatch): Promise<void> {
  await layout.readOwn();
  const names = layout.records.filter(({ state }) => state !== 'removed').map(({ name }) => name);
  if (names.length < 2) return;
  const advice = `give one of ${names.join(', ')}`;
  throw new OptionError('--shard', `each shard has its own audit stream; ${advice}`);
}

async function show(input: CommandInput): Promise<number> {
  const [{ asGap, doubtAbout, oldestOf }, { openSource, WAIT_MS }, { LayoutWatch }] =
    await Promise.all([
      import('../../ops/audit-export/stream-start.js'),
      import('../../ops/audit-export/source.js'),
      import('../../ops/audit-export/layout-watch.js'),
    ]);
  const prefix = input.text('prefix') ?? '';
  refusePattern(input, '--prefix', { prefix });
  const signal = stopSignal();
  const cluster = readClusterOptions(input);
  const { pages, addresses } = openSource(cluster, signal);
  const layout = new LayoutWatch(cluster, () => addresses.all);
  const isFollowing = input.flag('follow');
  const limit = parseWhole('--count', input.text('count') ?? '0', 0, Number.MAX_SAFE_INTEGER);
  try {
    const waitMs = isFollowing ? WAIT_MS : 0;
    const given = input.text('from') ?? (isFollowing ? undefined : 'oldest');
    const start = given === undefined ? null : readFrom(given);
    let from =
      start === 'oldest' ? await oldestOf(pages, (text) => input.output.note(text)) : start;
    let checkedAtMs = performance.now();
    for (let printed = 0, isFirst = true; !signal.aborted; isFirst = false) {
      const page = await pages
        .page({ prefix, from, limit: AUDIT_ROWS_MAX, waitMs })
        .catch((error: unknown) => {
          throw isFirst ? error : asGap(error, from);
        });
      if (page === undefined) break;
      const doubt = isFirst && typeof start === 'number' ? doubtAbout(String(given), page) : null;
      if (doubt !== null) input.output.note(doubt);
      // Poll the layout: a shard may be added meanwhile, and a prefix filter hides that event.
      const isDue = (isFirst && pages.isOfShard) || performance.now() - checkedAtMs >= WAIT_MS;
      if (isDue && cluster.shard === undefined) {
        await demandOneShard(layout);
        checkedAtMs = performance.now();
      }
      const shard = pages.isOfShard ? cluster.shard : undefined;
      for (const event of page.events) {
        input.output.result(shard ? { ...event, shard } : event, [
          auditLine(event, page.clusterTimeMs),
        ]);
        printed += 1;
        if (printed === limit) return ExitCode.Ok;
      }
      from = page.next;
      if (!isFollowing && page.next > page.revision) break;
      const [done, total] = [printed, printed + page.eventsLeft];
      const progress = { step: 'reading the audit stream', unit: 'events', done, total } as const;
      await input.output.waitForReader(isFollowing ? undefined : progress);
    }
  } finally {
    pages.close();
  }
  return ExitCode.Ok;
}

function readStart(input: CommandInput, file: string): Pick<ExportPlan, 'positions' | 'from'> {
  const known = readCheckpoint(file);
  const prefix = input.text('prefix') ?? known?.prefix ?? '';
  if (known === null) refusePattern(input, '--prefix', { prefix });
  if (known !== null && known.prefix !== prefix) {
    const text = `the checkpoint is of prefix '${known.prefix}', not '${prefix}'`;
    throw new OptionError('--prefix', text);
  }
  return {
    positions: new Positions(file, prefix, known, (text) => input.output.note(text)),
    from: known === null ? readFrom(input.text('from') ?? 'oldest') : null,
  };
}

/** Writes the delivery metrics if --metrics is given. */
type MetricsWriter = (delivery: Delivery, streams: readonly Stream[]) => void;

async function openMetrics(input: CommandInput): Promise<MetricsWriter> {
  const file = input.text('metrics');
  if (file === undefined) return () => undefined;
  const { writeMetrics } = await import('../../ops/audit-export/metrics-file.js');
  return ({ delivered, dead, isSinkAway }, streams) => {
    writeMetrics(file, {
      delivered,
      dead,
      lag: streams.reduce((sum, { lag }) => sum + lag, 0),
      isSinkAway,
      writtenAt: Math.floor(Date.now() / 1_000),
      shards: streams.flatMap(({ position: { shard: name }, isAway }) =>
        name === undefined ? [] : { name, isAway },
      ),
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
  const { Exporter } = await import('../../ops/audit-export/exporter.js');
  const updateMetrics = await openMetrics(input);
  const stop = new AbortController();
  const signal = stopSignal();
  // Each shard's stream listens to this signal, and Node warns of more than ten listeners.
  setMaxListeners(0, stop.signal);
  signal.addEventListener('abort', () => stop.abort(), { once: true });
  const file = requiredOption(input, 'checkpoint');
  const onProgress = input.flag('once') ? input.output.onProgress : undefined;
  const onChange = (): void => {
    const streams = [...exporter.streams.values()];
    updateMetrics(delivery, streams);
    const done = delivery.delivered + delivery.dead;
    const total = streams.reduce((sum, { lag }) => sum + lag, done);
    onProgress?.({ step: 'delivering', unit: 'events', done, total });
  };
  const delivery: Delivery = await openDelivery(input, file, stop.signal, onChange);
  const exporter = new Exporter({
    ...{ cluster: readClusterOptions(input), ...readStart(input, file) },
    ...{ isOnce: input.flag('once'), skipsLost: input.flag('skip-lost') },
    ...{ delivery, stop, onChange, note: (text) => input.output.note(text) },
  });
  await exporter.run();
  const { delivered, dead } = delivery;
  const shards = [...exporter.streams.values()].flatMap(({ position: { shard, next } }) =>
    shard === undefined ? [] : { shard, next_revision: next },
  );
  const result = { delivered, dead_letters: dead, next_revision: exporter.own?.next ?? null };
  const line = `delivered ${delivered}, dead letters ${dead}`;
  const names = shards.map(({ shard }) => shard).join(', ');
  if (shards.length === 0) input.output.result(result, [line]);
  else input.output.result({ ...result, shards }, [`${line}; shards: ${names}`]);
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
    'Each line shows the revision, time, lock, event, whose lease or wait it is, and the cause: ' +
    'the command with its request id and principal, or `by time` for an expiry. For one lock at ' +
    'a time of day, use `history`. The time of day is in UTC, and is followed by the cluster ' +
    'time, which stands still in an outage. An event from before feature level 10 has its age ' +
    'in cluster time instead of a time of day. The nodes’ --history-mib limits how many events ' +
    'are kept; asking for older ones fails with COMPACTED. With --json, each line is one event ' +
    'with a permanent id. Each shard has its own stream, so with several the command needs ' +
    '--shard.',
  arguments: [],
  options: [
    PREFIX,
    LITERAL,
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
    '--header-file. Without --shard it delivers the events of all shards, also of one that is ' +
    'added later. Each event then names its shard, and the order holds within each shard.',
  arguments: [],
  options: [
    TO,
    HEADERS,
    optional('checkpoint', FILE, 'the file that records the delivery’s progress'),
    PREFIX,
    LITERAL,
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
