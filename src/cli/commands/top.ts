/** `holdfast top`: names the busiest locks, prefixes and principals. */
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { defaulted, readFlags, TIME, whole } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { formatTable } from '../../ops/terminal/output.js';
import { TOP_ROWS_MAX } from '../../schema/shards/commands.js';
import { formatDuration } from '../../views/format.js';

const WINDOW_MS_MAX = 24 * 3_600_000;
const FLAGS = {
  limit: defaulted('limit', whole(1, TOP_ROWS_MAX), 10, 'rows of each kind'),
  depth: defaulted('depth', whole(1, 16), 1, 'a prefix ends at this slash of a name'),
  windowMs: defaulted('window', TIME, '10s', 'how far to look back'),
};

async function run(input: CommandInput): Promise<number> {
  const flags = readFlags(FLAGS, input);
  if (flags.windowMs < 1 || flags.windowMs > WINDOW_MS_MAX) {
    throw new OptionError('--window', 'give 1ms to 24h');
  }
  const { operating } = await import('../shards/operating.js');
  const { readBusiest } = await import('../../ops/shards/busiest.js');
  return operating(input, async (set) => {
    const { busiest, faults, spanMs } = await readBusiest(set, flags, input.text('shard'));
    const columns = set.shards.length > 0 ? 5 : 4;
    const lines = Object.entries(busiest).flatMap(([kind, rows]) => {
      if (rows.length === 0) return ['', `${kind} are shown only with the verb audit`];
      const cells = rows.map(({ name, events, events_per_s: rate, share, shards }) => {
        return [
          name || "''",
          String(events),
          rate < 1 ? rate.toPrecision(2) : rate.toFixed(1),
          `${Math.round(100 * share)} %`,
          shards.join(),
        ];
      });
      const table = [[kind, 'events', 'events/s', 'share', 'shards'], ...cells];
      return ['', ...formatTable(table.map((row) => row.slice(0, columns)))];
    });
    for (const { message } of faults) input.output.note(message);
    if (spanMs < flags.windowMs && input.text('window') !== undefined) {
      input.output.note(
        `only the newest events are counted, which cover ${formatDuration(spanMs)}`,
      );
    }
    const idle = ['no lock has had an event within the window'];
    input.output.result(busiest, busiest.locks.length === 0 ? idle : lines.slice(1));
    return faults.length === 0 ? ExitCode.Ok : ExitCode.Unavailable;
  });
}

export const topCommand: CommandSpec = {
  path: ['top'],
  scope: 'all',
  summary: 'show the busiest locks, prefixes and principals',
  details:
    'Counts the newest events, such as grants, releases and waits. Renewals, reads and acquires ' +
    'that get LOCK_BUSY have no event. Under heavy load it looks back less far than --window. It ' +
    'needs the verb inventory. Principals are counted only on the locks for which the caller ' +
    'has the verb audit.',
  arguments: [],
  options: [...Object.values(FLAGS), ...CLUSTER_OPTIONS],
  examples: [
    { args: 'top', description: 'the last ten seconds' },
    { args: 'top --depth 2 --limit 3', description: 'prefixes such as orders/eu/' },
  ],
  run,
};
