/** Runs `holdfast shard move`, and words its plan, its progress and its result. */

import { type Moved, type MoveOutline, type MovePlan, movePrefix } from '../../ops/shards/move.js';
import type { ShardSet } from '../../ops/shards/shard-set.js';
import type { CommandInput } from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { readFlags } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { untilStopped } from '../../ops/terminal/shutdown.js';
import { PAUSE_MS_MAX, shardName } from '../../schema/shards/layout.js';
import { counted, formatDuration } from '../../views/format.js';
import { splitNames } from '../access/access-command.js';
import { confirmAtTerminal } from '../confirm.js';
import { print } from './changes.js';
import { MOVE_FLAGS } from './flags.js';
import { noteMissed, operating, withText } from './operating.js';

const FIRST_MOVE = [
  'this is the first move. After it, HTTP callers must note that:',
  '- lease and session ids from outside main have 34 digits;',
  '- a session serves one shard, which POST /v1/sessions?name=LOCK selects;',
  '- the watch of a spread prefix needs ?merge=true;',
  '- not_after, /v1/audit and searches of a spread prefix need ?shard=NAME.',
];

function readPlan(input: CommandInput): MovePlan {
  const { to: given, pauseMs = 0, ...flags } = readFlags(MOVE_FLAGS, input);
  const to = splitNames(given);
  if (to.length === 0) throw new OptionError('--to', 'is required');
  if (pauseMs > PAUSE_MS_MAX) throw new OptionError('--pause', 'give at most 60s');
  return { ...flags, prefix: input.args[0] ?? '', to, pauseMs, isDryRun: input.flag('dry-run') };
}

function printMove(input: CommandInput, set: ShardSet, plan: MovePlan, done: Moved): void {
  const { prefix, isDryRun } = plan;
  const { moved, remaining, locks, exceptions, isNewPrefix } = done;
  const transfers = done.transfers.map(({ from, to, slots }) => {
    return { from: shardName(set, from), to: shardName(set, to), slots };
  });
  const lines = [
    `prefix '${prefix}'${isNewPrefix ? ', which is new in the layout' : ''}`,
    ...transfers.map(({ from, to, slots }) => `  from ${from} to ${to}: ${counted(slots, 'slot')}`),
    ...exceptions.map((longer) => `  except '${longer}', which has its own slots`),
    ...(isDryRun ? [] : [`slots moved: ${moved}, remaining: ${remaining}`]),
    ...locks.map((name) => `  in use: ${name}`),
  ];
  if (remaining > 0 && !isDryRun) {
    const when = plan.pauseMs ? ' when their holders have let go' : ', or add --pause';
    lines.push(`The remaining slots are served as before. Run the command again${when}.`);
  }
  const json = { prefix, new_prefix: isNewPrefix, transfers, exceptions, moved, remaining, locks };
  print(input, { ...json, missed: noteMissed(input, set) }, lines);
}

export function move(input: CommandInput): Promise<number> {
  const { output } = input;
  const plan = readPlan(input);
  const stop = new AbortController();
  let hasWaited = false;
  const confirm = async ({ isFirst }: MoveOutline): Promise<void> => {
    if (isFirst) {
      for (const line of FIRST_MOVE) output.note(line);
      await confirmAtTerminal(input, 'Move?');
    }
    // Until here a signal ends the command at once, because it has changed nothing.
    untilStopped().addEventListener('abort', () => stop.abort());
  };
  return operating(withText(input, 'timeout', undefined), async (set) => {
    const done = await movePrefix(set, {
      ...plan,
      confirm,
      signal: stop.signal,
      onWait: (reason) => output.note(reason),
      onProgress: (count, total) => {
        if (count < total && !hasWaited && !output.isJson) {
          const limit = formatDuration(plan.timeoutMs);
          output.note(`${count} of ${total} slots have moved; waiting up to ${limit} for the rest`);
        }
        hasWaited = true;
        output.onProgress?.({ step: 'moving', unit: 'slots', done: count, total });
      },
    });
    if (stop.signal.aborted)
      output.note('the move was stopped by a signal; every slot has an owner');
    if (plan.isDryRun && done.isFirst) for (const line of FIRST_MOVE) output.note(line);
    printMove(input, set, plan, done);
    return done.remaining === 0 || plan.isDryRun ? ExitCode.Ok : ExitCode.Refused;
  });
}
