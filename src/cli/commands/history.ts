/** `holdfast history`: prints who held and who waited for a lock at a time. */
import { HISTORY_PAGE_SPANS_MAX } from '../../limits.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { withRouter } from '../../ops/cluster/shard-call.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, optional } from '../../ops/terminal/flag-rows.js';
import {
  gapLine,
  localTime,
  rangeText,
  spanLines,
  zoneText,
} from '../../ops/terminal/history-text.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { SPAN_ROW } from '../../schema/rows/span-rows.js';
import type { Subject } from '../../views/history/member-pages.js';
import { type Cursor, firstCursor, type PageJson, readCursor } from '../../views/history/page.js';
import { BadTime, readRange, type TimeRange } from '../../views/history/time-range.js';
import type { SpanJson } from '../../views/json-types.js';
import { prefixText } from '../../views/prefix-text.js';
import { valuesJson } from '../../views/row-json.js';
import { LITERAL, refusePattern } from '../patterns.js';

/** A page that takes longer is printed before it is full. */
const PAGE_MS = 5_000;
/** The time for one page, which may need every member of every shard. */
const PAGE_MS_MAX = 120_000;
/** POSIX forms such as `CET-1CEST,M3.5.0,M10.5.0/3` and `<+0530>-5:30`. */
const ZONE_RULE = /[,<]/;

function subjectOf(input: CommandInput): Subject {
  const [name, prefix] = [input.args[0], input.text('prefix')];
  if ((name === undefined) === (prefix === undefined)) {
    throw new OptionError('NAME', 'give either a lock or --prefix');
  }
  const subject = name === undefined ? { prefix: prefix ?? '' } : { name };
  refusePattern(input, name === undefined ? '--prefix' : 'NAME', subject);
  return subject;
}

function rangeOf(input: CommandInput): TimeRange {
  const times = { at: input.text('at'), since: input.text('since'), until: input.text('until') };
  try {
    return readRange(times, { nowMs: Date.now(), isUtc: false });
  } catch (error) {
    throw error instanceof BadTime ? new OptionError(`--${error.field}`, error.message) : error;
  }
}

export function spansOf(page: PageJson): SpanJson[] {
  return page.spans.map(({ shard, ...values }) => {
    const span = valuesJson(SPAN_ROW, values, { nowMs: 0 }) as SpanJson;
    return typeof shard === 'string' ? { ...span, shard } : span;
  });
}

/** Prints the pages of one answer, and remembers what its last lines must say. */
class Printer {
  hasGaps = false;
  private hasSpans = false;
  private hasEstimates = false;
  private heading: string[];

  constructor(
    private readonly input: CommandInput,
    private readonly subject: Subject,
    range: TimeRange,
  ) {
    const what = 'name' in subject ? subject.name : prefixText(subject.prefix);
    this.heading = [`${what}, ${rangeText(range, Date.now())}`];
  }

  print(page: PageJson): void {
    const { gaps, created_ms: createdMs, next_cursor: next } = page;
    const spans = spansOf(page);
    this.hasGaps ||= gaps.length > 0;
    this.hasSpans ||= spans.length > 0;
    this.hasEstimates ||= spans.some(({ is_estimated }) => is_estimated);
    const lines = [
      ...this.heading.splice(0),
      ...(createdMs === null ? [] : [`the cluster was created at ${localTime(createdMs)}`]),
      ...spanLines(spans, 'prefix' in this.subject),
      ...gaps.map(gapLine),
      ...(next === null ? this.lastLines(page) : []),
    ];
    const zone = zoneText(page.since_ms);
    if (lines.length > 0) this.input.output.result({ ...page, spans, zone }, lines);
  }

  private lastLines({ covers_all_shards: isWhole }: PageJson): string[] {
    const isPartial = !isWhole && this.input.text('shard') !== undefined;
    const none = this.hasGaps ? 'no hold or wait is known' : 'nobody held or waited';
    return [
      this.hasSpans ? '' : `${none}${isPartial ? ' in this shard' : ''}`,
      isPartial ? 'other shards may have had these locks in this time; leave out --shard' : '',
      this.hasEstimates ? '~ marks times that are estimated: an outage may have shifted them' : '',
    ].filter(Boolean);
  }
}

async function run(input: CommandInput): Promise<number> {
  const [subject, range] = [subjectOf(input), rangeOf(input)];
  const { HistoryPages, checkSubject } = await import('../../client/history.js');
  checkSubject(subject);
  const printer = new Printer(input, subject, range);
  const options = readClusterOptions(input);
  const pageMs = options.isTimeoutGiven ? options.timeoutMs : PAGE_MS_MAX;
  if (ZONE_RULE.test(process.env['TZ'] ?? '')) {
    input.output.note('TZ is a rule that Node takes for UTC; give a name such as Europe/Berlin');
  }
  await withRouter(options, async (router) => {
    const pages = new HistoryPages(router, subject, options.timeoutMs);
    for (let cursor: Cursor | null = firstCursor(range); cursor !== null; ) {
      const [left, soon] = [
        router.timeLeft(pageMs),
        router.timeLeft(Math.min(PAGE_MS, pageMs / 4)),
      ];
      const page: PageJson = await pages.read(
        cursor,
        HISTORY_PAGE_SPANS_MAX,
        left,
        () => soon.isOver,
      );
      printer.print(page);
      const hasReader = await input.output.waitForReader();
      cursor = hasReader && page.next_cursor !== null ? readCursor(page.next_cursor) : null;
    }
  });
  return printer.hasGaps ? ExitCode.Refused : ExitCode.Ok;
}

export const historyCommand: CommandSpec = {
  path: ['history'],
  scope: 'all',
  summary: 'show who held and who waited for a lock at a time',
  details:
    'Prints each hold, wait and delay that overlaps the time, with its start, end, token, ' +
    'outcome, principal, process and metadata. A TIME is 03:12, 2h (ago), yesterday, "yesterday ' +
    '03:12", a date, ISO 8601, or seconds since 1970. Without a zone it is local time. It ' +
    'stands for as much as it leaves open, so 03:12 is that minute. A time that no member or ' +
    'shard can answer for is printed as unknown, and the exit code is then 1. It needs the verb ' +
    'audit, and inventory for processes and metadata. With --json, each line is a page as in ' +
    'HTTP.',
  arguments: [{ name: 'NAME', summary: 'the lock', isRequired: false }],
  options: [
    optional('prefix', anyText('PREFIX'), 'in place of NAME: all locks with this prefix'),
    LITERAL,
    optional('at', anyText('TIME'), 'a moment'),
    optional('since', anyText('TIME'), 'the start of a range', 'an hour before its end'),
    optional('until', anyText('TIME'), 'the end of a range', 'now'),
    ...CLUSTER_OPTIONS,
  ],
  examples: [
    { args: 'history jobs/nightly --at 03:12', description: 'who held it, and who waited' },
    { args: 'history --prefix jobs/ --since 2h', description: 'the last two hours' },
  ],
  run,
};
