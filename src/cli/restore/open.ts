/** Runs `holdfast admin open`. Nothing is changed before every question has been answered. */
import { setTimeout as delay } from 'node:timers/promises';
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import { MS_PER_S } from '../../collections/units.js';
import { OLD_NODE_SILENT_MS } from '../../limits.js';
import { type ClusterOptions, readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { withLeader } from '../../ops/cluster/leader-call.js';
import type { NodeStatus } from '../../ops/cluster/node-status.js';
import { readTrust } from '../../ops/recovery/trust-text.js';
import { ShardLink } from '../../ops/shards/link.js';
import { conflict } from '../../ops/shards/refusal.js';
import type { CommandInput } from '../../ops/terminal/command.js';
import { CliError, ExitCode } from '../../ops/terminal/exit-codes.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { Commands } from '../../schema/commands.js';
import { formatDuration } from '../../views/format.js';
import { CALLER_TEXTS, Caller, callerOf } from '../../views/restore-status.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import { confirmAtTerminal } from '../confirm.js';
import { describeGrace, SHORTEN_GRACE_HINT, TRUST_ESTIMATE } from '../grace-text.js';
import { operatorOf } from '../shards/operating.js';
import { askEveryone, newestOf, statusesOf } from '../status/survey.js';
import { isEstimateTrusted } from './estimate.js';

const POLL_MS = 200;

interface Survey {
  /** The counters of the leader's status. */
  readonly counters: NodeStatus['counters'];
  /** Null if the nodes do not tell, or the cluster has shards. */
  readonly estimateMsLeft: number | null;
}

function greatest(statuses: readonly NodeStatus[], counter: string): number {
  return Math.max(0, ...statuses.map(({ counters }) => counters[counter] ?? 0));
}

/** Rejects unless the nodes have listened for a while, and the old cluster is silent. */
async function survey(options: ClusterOptions): Promise<Survey> {
  const untilMs = performance.now() + OLD_NODE_SILENT_MS;
  for (;;) {
    const isLast = performance.now() >= untilMs;
    const statuses = statusesOf(await askEveryone(options));
    const { counters } = newestOf(statuses) ?? {};
    if (!counters) throw new HoldfastError(ErrorCode.NoQuorum, { message: 'no node answers' });
    const caller = callerOf(statuses);
    const isNew = statuses.some(
      (each) => (each.counters['restore_listened_ms'] ?? Infinity) < OLD_NODE_SILENT_MS,
    );
    if (caller === Caller.None && (!isNew || isLast)) {
      const hasEstimate = 'restore_estimate_ms' in counters && !('shard_attached' in counters);
      const left = greatest(statuses, 'restore_estimate_ms_left');
      return { counters, estimateMsLeft: hasEstimate ? left : null };
    }
    if (caller === Caller.Shard || isLast) throw conflict(CALLER_TEXTS[caller]);
    await delay(POLL_MS);
  }
}

async function confirmTrust(input: CommandInput, savedAt: number | undefined): Promise<void> {
  const date = savedAt === undefined ? 'the backup' : new Date(savedAt * MS_PER_S).toISOString();
  input.output.note(`whatever was revoked after ${date} is valid again, until you revoke it`);
  if (await confirmAtTerminal(input, 'Admit these credentials?')) return;
  throw new CliError('NOT_CONFIRMED', 'nothing was changed. To admit these credentials, add --yes');
}

/** Resolves with whether to shorten the wait. */
async function confirmEstimate(input: CommandInput, found: Survey): Promise<boolean> {
  const { counters, estimateMsLeft } = found;
  const leftMs = counters['grace_ms_left'] ?? 0;
  if (estimateMsLeft === null && leftMs > 0 && input.flag(TRUST_ESTIMATE.name)) {
    const text = `these nodes have no estimate for the wait; ${SHORTEN_GRACE_HINT}`;
    throw new OptionError(`--${TRUST_ESTIMATE.name}`, text);
  }
  if (estimateMsLeft === null || estimateMsLeft >= leftMs) return false;
  return isEstimateTrusted(input, counters['restore_estimate_ms'] ?? 0);
}

async function openAt(input: CommandInput, options: ClusterOptions, link: ShardLink) {
  if (!(await link.readMap()).attached) {
    throw conflict('this is a restored shard, which holdfast shard rejoin opens');
  }
  const before = await survey(options);
  const { principal, lines } = await readTrust(link);
  const isClosed = principal !== null;
  for (const line of lines) input.output.note(line);
  if (isClosed) await confirmTrust(input, before.counters['restore_saved_at']);
  const shortens = await confirmEstimate(input, before);
  // Ask the nodes again, because the operator may have taken a while to answer.
  const { counters, estimateMsLeft } = await survey(options);
  let leftMs = counters['grace_ms_left'] ?? 0;
  if (shortens && estimateMsLeft !== null) {
    await link.change(Commands.ShortenGrace, { graceMs: estimateMsLeft });
    leftMs = Math.min(leftMs, estimateMsLeft);
  }
  // Removing the restore's principal ends the token that the restore issued, so it comes last.
  if (isClosed) await link.change(Commands.PrincipalRemove, { subject: principal });
  const mayShorten = !shortens && estimateMsLeft !== null && estimateMsLeft < leftMs;
  const estimate = formatDuration(counters['restore_estimate_ms'] ?? 0);
  input.output.result({ admitted: isClosed, grace_ms_left: leftMs }, [
    isClosed ? 'the credentials are admitted' : 'no credentials wait to be admitted',
    leftMs > 0 ? describeGrace(leftMs) : 'locks are granted',
    ...(mayShorten
      ? [`if no lease of over ${estimate} can be running: holdfast admin open --trust-estimate`]
      : []),
    ...(leftMs > 0 ? [`once all old holders are stopped, ${SHORTEN_GRACE_HINT}`] : []),
  ]);
}

export async function open(input: CommandInput): Promise<number> {
  const options = readClusterOptions(input);
  const operator = operatorOf(input, 'opened after a restore');
  const leader = await withLeader(options, async (call) => call.endpoint, { isRead: true });
  const link = new ShardLink(operator, [formatEndpoint(leader)], options.cluster.id);
  await openAt(input, options, link).finally(() => link.close());
  return ExitCode.Ok;
}
