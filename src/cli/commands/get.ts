/**
 * `holdfast get NAME` and `holdfast ls [PREFIX]`: show holders and waiters. Text output shows
 * cluster times as ages.
 */

import type { LockView } from '../../client/lock-view.js';
import type { DisabledView, HolderView, LockSummary, WaiterView } from '../../client/row-views.js';
import { AGE_MS_UNKNOWN } from '../../limits.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
  type OptionSpec,
} from '../../ops/terminal/command.js';
import { explainField } from '../../ops/terminal/error-hints.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { printList } from '../../ops/terminal/long-list.js';
import { OPTIONS } from '../../schema/rows/lease-options.js';
import { LOCK_ROW, RULE_ROW } from '../../schema/rows/lock-rows.js';
import { callerText } from '../../views/claimant-text.js';
import type { Json } from '../../views/event-json.js';
import { formatDuration } from '../../views/format.js';
import { prefixText } from '../../views/prefix-text.js';
import { viewJson } from '../../views/row-json.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import { describeGrace } from '../grace-text.js';
import { LITERAL, refusePattern } from '../patterns.js';
import { describeDelay, describeOptions, describeUse, shownLockJson } from '../use-text.js';

const STALE_OPTION: OptionSpec = {
  name: 'stale',
  kind: 'flag',
  value: '',
  summary: 'read the node’s local state, which may be stale, without asking the leader',
};

function metadataText(metadata: Uint8Array | null): string | null {
  return metadata === null || metadata.length === 0 ? null : decodeText(metadata);
}

function disabledLine({ name, isPrefix, revision, actor, reason }: DisabledView): string {
  const which = isPrefix ? ` (${prefixText(name)})` : '';
  return `disabled  since revision ${revision}${which} by ${actor}: ${reason}`;
}

function summaryJson(lock: LockSummary): Json {
  const { clusterTimeMs, shard } = lock;
  return { ...shownLockJson(lock), cluster_time: clusterTimeMs, ...(shard && { shard }) };
}

/** The output of `get --json`. */
export function lockViewJson(lock: LockView): Json {
  const { clusterTimeMs: nowMs, disabled } = lock;
  const { holders, queue } = viewJson(LOCK_ROW, lock, nowMs);
  return {
    ...summaryJson(lock),
    holders,
    queue: queue.map((waiter) => ({ ...waiter, until_in_ms: Math.max(0, waiter.until - nowMs) })),
    disabled: disabled && viewJson(RULE_ROW, disabled),
    ...(lock.graceMsLeft !== undefined && { grace_ms_left: lock.graceMsLeft }),
    state_revision: lock.stateRevision,
    age_ms: lock.ageMs,
  };
}

/** Describes what would extend the lease. Session renewals do not update lastRenewedMs. */
function describeRenewal(holder: HolderView, clusterTimeMs: number): string {
  const { inSession, lastRenewedMs, sinceMs } = holder;
  if (inSession) return 'its session is renewed';
  if (lastRenewedMs === sinceMs) return 'renewed';
  return `renewed; last renewed ${formatDuration(clusterTimeMs - lastRenewedMs)} ago`;
}

/** Describes the holder as of the cluster time of the read. */
export function holderLines(holder: HolderView, clusterTimeMs: number): string[] {
  const heldMs = clusterTimeMs - holder.sinceMs;
  const leftMs = holder.deadlineMs - clusterTimeMs;
  const lines = [
    `token     ${holder.token}`,
    `held for  ${formatDuration(heldMs)}`,
    `ends in   ${formatDuration(leftMs)} unless ${describeRenewal(holder, clusterTimeMs)}`,
  ];
  const metadata = metadataText(holder.metadata);
  const who = callerText({ ...holder, metadata, principal_name: holder.principalName });
  if (who !== '') lines.push(`holder    ${who}`);
  const options = describeOptions(viewJson(OPTIONS, holder));
  if (options !== '') lines.push(`terms     ${options}`);
  return lines;
}

/** The options and the names of a holder or waiter; null if it has none. */
function describeCaller(caller: HolderView | WaiterView): string | null {
  const options = describeOptions(viewJson(OPTIONS, caller));
  const names = { ...caller, principal_name: caller.principalName };
  const who = callerText({ ...names, metadata: metadataText(caller.metadata) });
  return [options, who].filter(Boolean).join('  ') || null;
}

/** One line for each reader or holder of permits. */
export function sharerLines({ holders, holderCount, clusterTimeMs }: LockSummary): string[] {
  const lines = holders.map((holder) => {
    const held = `held for ${formatDuration(clusterTimeMs - holder.sinceMs)}`;
    const left = `ends in ${formatDuration(holder.deadlineMs - clusterTimeMs)}`;
    return `  token ${holder.token}, ${held}, ${left}  ${describeCaller(holder) ?? ''}`.trimEnd();
  });
  const more = holderCount - holders.length;
  return more > 0 ? [...lines, `  and ${more} more`] : lines;
}

/** Formats a waiter. `position` is 1 for the head of the queue; `place` is the queue ticket. */
export function waiterLine(position: number, place: number, metadata: string | null): string {
  const who = metadata === null ? '' : `  ${metadata}`;
  return `  ${position}. queued with revision ${place}${who}`;
}

function describeState(lock: LockSummary): string {
  if (lock.holder !== null) return 'held';
  if (lock.delay !== undefined) return 'delayed';
  return lock.waiters === 0 ? 'free (not in use)' : 'free, and waited for';
}

export function lockLines(lock: LockView): string[] {
  const lines = [`${lock.name}  ${describeState(lock)}`];
  if (lock.shard !== undefined) lines.push(`shard     ${lock.shard}`);
  const use = describeUse(lock);
  if (use !== '') lines.push(`use       ${use}`, ...sharerLines(lock));
  else if (lock.holder !== null) lines.push(...holderLines(lock.holder, lock.clusterTimeMs));
  if (lock.delay !== undefined) lines.push(`delay     ${describeDelay(lock)}`);
  if (lock.holder !== null || lock.waiters > 0) lines.push(`waiters   ${lock.waiters}`);
  for (const [at, waiter] of lock.queue.entries()) {
    lines.push(waiterLine(at + 1, waiter.place, describeCaller(waiter)));
  }
  if (lock.disabled !== null) lines.push(disabledLine(lock.disabled));
  if (lock.graceMsLeft !== undefined) lines.push(`grace     ${describeGrace(lock.graceMsLeft)}`);
  if (lock.revision > 0) lines.push(`revision  ${lock.revision}`);
  if (lock.ageMs === AGE_MS_UNKNOWN)
    lines.push('age       unknown: this node has not caught up since it started');
  else if (lock.ageMs !== null)
    lines.push(`age       ${formatDuration(lock.ageMs)}, by this node alone`);
  return lines;
}

/** The client is imported lazily, so that a node process does not load it. */
async function loadClient(): Promise<typeof import('../../ops/cluster/client-holder.js')> {
  return import('../../ops/cluster/client-holder.js');
}

async function get(input: CommandInput): Promise<number> {
  const options = readClusterOptions(input);
  const name = input.args[0] ?? '';
  const reading = { deadlineMs: options.timeoutMs, stale: input.flag('stale') };
  const { withOperator } = await loadClient();
  const lock = await withOperator(options, 'node', (client) => client.get(name, reading));
  input.output.result(lockViewJson(lock), lockLines(lock));
  return ExitCode.Ok;
}

function rowOf(lock: LockSummary): string[] {
  const { holder } = lock;
  return [
    lock.name,
    [describeUse(lock), describeDelay(lock)].filter(Boolean).join(', ') ||
      (holder === null ? 'free' : 'held'),
    holder === null ? '-' : String(holder.token),
    String(lock.waiters),
    holder === null ? '' : (describeCaller(holder) ?? ''),
  ];
}

async function list(input: CommandInput): Promise<number> {
  const options = readClusterOptions(input);
  const prefix = input.args[0] ?? '';
  refusePattern(input, 'PREFIX', { prefix });
  const reading = { deadlineMs: options.timeoutMs, stale: input.flag('stale') };
  const { withOperator } = await loadClient();
  const count = await withOperator(options, 'node', (client) =>
    printList(input.output, client.list(prefix, reading), {
      name: 'locks',
      headings: ['name', 'state', 'token', 'waiters', 'holder'],
      json: summaryJson,
      cells: rowOf,
    }),
  ).catch((error: unknown) => {
    const text = JSON.stringify(prefix);
    throw explainField(error, { prefix: { option: 'PREFIX', text } });
  });
  if (count === 0 && !input.output.isJson) {
    const which = prefix === '' ? 'no lock' : `no lock whose name starts with ${prefix}`;
    input.output.note(`${which} is held or waited for`);
  }
  return ExitCode.Ok;
}

export const getCommand: CommandSpec = {
  path: ['get'],
  scope: 'owner',
  summary: 'show who holds a lock and who waits for it',
  details:
    'A lock without a holder is shown as free, and the command succeeds. The revision is that of ' +
    'the lock’s last grant or end of a lease.',
  arguments: [{ name: 'NAME', summary: 'the lock', isRequired: true }],
  options: [STALE_OPTION, ...CLUSTER_OPTIONS],
  examples: [
    { args: 'get jobs/nightly', description: 'holder, token, queue' },
    { args: 'get jobs/nightly --json', description: 'the same for a script' },
  ],
  run: get,
};

export const listCommand: CommandSpec = {
  path: ['ls'],
  scope: 'all',
  summary: 'list locks that are held, delayed or waited for, in byte order of their names',
  details:
    'More than 10,000 locks are printed as they arrive. If the command then fails, its output is ' +
    'incomplete, so check the exit code.',
  arguments: [{ name: 'PREFIX', summary: 'only names that start with it', isRequired: false }],
  options: [STALE_OPTION, LITERAL, ...CLUSTER_OPTIONS],
  examples: [
    { args: 'ls', description: 'every lock' },
    { args: 'ls jobs/', description: 'the locks whose names start with jobs/' },
  ],
  run: list,
};
