/** `holdfast admin shorten-grace TIME`: shortens or ends the grace period after a restore. */
import type { GraceChange } from '../../client/index.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { parseDuration } from '../../ops/terminal/duration.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { formatDuration } from '../../views/format.js';
import { ADMIN_OPTIONS, atLeader } from './admin.js';

const RISK =
  'Holders from before the restore may still believe that they hold their locks. Only a guard ' +
  'that has seen a newer token stops their writes.';

function outcomeLine({ revision, graceMsLeft }: GraceChange): string {
  const left = formatDuration(graceMsLeft);
  if (revision === 0 && graceMsLeft === 0) return 'there is no grace period; nothing was changed';
  if (revision === 0) return `the grace period ends in ${left} already; nothing was changed`;
  const end = graceMsLeft === 0 ? 'has ended' : `now ends in ${left}`;
  return `the grace period ${end}, revision ${revision}`;
}

async function run(input: CommandInput): Promise<number> {
  const graceMs = parseDuration('TIME', input.args[0] ?? '');
  const change = await atLeader(input, (client, why) => client.admin.shortenGrace(graceMs, why));
  const { revision, graceMsLeft } = change;
  input.output.result({ revision, grace_ms_left: graceMsLeft }, [outcomeLine(change)]);
  if (revision !== 0) input.output.note(`warning: ${RISK}`);
  return ExitCode.Ok;
}

export const shortenGraceCommand: CommandSpec = {
  path: ['admin', 'shorten-grace'],
  scope: 'one',
  summary: 'shorten or end the grace period after a restore',
  details:
    'A restored cluster grants nothing until the leases of the old cluster have run out. ' +
    `${RISK} So stop those holders first. Waiters are granted when the period ends. If no more ` +
    'than TIME is left, or there is no grace period, the command changes nothing and succeeds ' +
    'with revision 0. The period of a restored shard starts only when it rejoins.',
  arguments: [{ name: 'TIME', summary: 'the most that may be left; 0 ends it', isRequired: true }],
  options: [...ADMIN_OPTIONS, ...CLUSTER_OPTIONS],
  examples: [
    {
      args: 'admin shorten-grace 0 --reason "all workers were restarted"',
      description: 'grant locks from now on',
    },
    {
      args: 'admin shorten-grace 30s --reason "the job with the long lease is stopped"',
      description: 'wait only for leases of up to 30 s',
    },
  ],
  run,
};
