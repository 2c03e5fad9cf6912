/**
 * `holdfast watch`: prints the events of a lock or a prefix as they happen. It exits with 0 on a
 * signal.
 */

import { isHoldfastError } from '../../client/errors.js';
import type { Client, LockEvent, WatchItem } from '../../client/index.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { formatEvent } from '../../ops/terminal/event-text.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { parseWhole } from '../../ops/terminal/flag-values.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { stopSignal } from '../../ops/terminal/shutdown.js';
import { EVENT_ROW } from '../../schema/rows/event-rows.js';
import { MAIN } from '../../schema/shards/layout.js';
import { viewJson } from '../../views/row-json.js';
import { LITERAL, refusePattern } from '../patterns.js';
import { describeDelay, describeUse, shownLockJson } from '../use-text.js';

/** Runs `work` until it ends or the command is stopped, which is a success in every phase. */
export async function follow(
  input: CommandInput,
  needs: 'leader' | 'node',
  work: (client: Client) => Promise<void>,
): Promise<number> {
  const signal = stopSignal();
  const { withClient } = await import('../../ops/cluster/client-holder.js');
  try {
    await withClient(readClusterOptions(input), needs, work, signal);
  } catch (error) {
    if (!(signal.aborted && isHoldfastError(error, 'CANCELLED'))) throw error;
  }
  return ExitCode.Ok;
}

/** The shard of a lock; undefined without shards. */
type ShardOf = (name: string) => string | undefined;

/** Every shard reports a change of the disabled names, so such an event has no one shard. */
function shardOfEvent({ type, name }: LockEvent, shardOf: ShardOf): string | null | undefined {
  const shard = shardOf(name);
  return shard !== undefined && (type === 'disabled' || type === 'enabled') ? null : shard;
}

function jsonOf(item: WatchItem, shardOf: ShardOf): unknown {
  if (item.type === 'progress') return { type: 'progress', revision: item.revision };
  if (item.type === 'snapshot') {
    const locks = item.locks.map((lock) => {
      const { holder: _holder, ...shown } = shownLockJson(lock);
      return { ...shown, fencing_token: lock.holder?.token ?? null, shard: shardOf(lock.name) };
    });
    return { type: 'snapshot', first: item.isFirst, locks };
  }
  return { ...viewJson(EVENT_ROW, item), shard: shardOfEvent(item, shardOf) };
}

function linesOf(item: WatchItem, shardOf: ShardOf): string[] {
  const column = (shard: string | null | undefined): string =>
    shard === undefined ? '' : `${(shard ?? '-').padEnd(MAIN.length)}  `;
  if (item.type === 'progress') return [];
  if (item.type === 'snapshot') {
    return item.locks.map((lock) => {
      const { name, holder, waiters, revision } = lock;
      const held = holder === null ? '' : `held with token ${holder.token}`;
      const state = [held, describeUse(lock), describeDelay(lock)].filter(Boolean).join(', ');
      const line = `${revision}  ${name}  is ${state || 'free'}, ${waiters} waiting`;
      return column(shardOf(name)) + line;
    });
  }
  return [column(shardOfEvent(item, shardOf)) + formatEvent(viewJson(EVENT_ROW, item))];
}

async function run(input: CommandInput): Promise<number> {
  const [name] = input.args;
  const prefix = input.text('prefix');
  if ((name === undefined) === (prefix === undefined)) {
    throw new OptionError('NAME', 'give a lock, or --prefix, and not both');
  }
  refusePattern(input, name === undefined ? '--prefix' : 'NAME', { name, prefix });
  const from = input.text('from');
  const snapshot = input.flag('snapshot');
  if (from !== undefined && snapshot) throw new OptionError('--snapshot', 'conflicts with --from');
  const signal = stopSignal();
  const options = {
    signal,
    snapshot,
    recovers: snapshot,
    ...(from === undefined
      ? {}
      : { fromRevision: parseWhole('--from', from, 1, Number.MAX_SAFE_INTEGER) }),
  };
  const limit = parseWhole('--count', input.text('count') ?? '0', 0, Number.MAX_SAFE_INTEGER);
  return follow(input, 'node', async (client) => {
    const router = (await import('../../client/client.js')).Client.routerOf(client);
    // The present map is right for each event, because a move ends or restarts the watch.
    const shardOf: ShardOf = (lock) =>
      router.mapCache.isSharded ? router.ownerOf(lock).name : undefined;
    const items =
      name === undefined ? client.watchPrefix(prefix ?? '', options) : client.watch(name, options);
    let printed = 0;
    for await (const item of items) {
      if (item.type !== 'progress' || input.output.isJson) {
        input.output.result(jsonOf(item, shardOf), linesOf(item, shardOf));
        await input.output.waitForReader();
      }
      if (item.type === 'progress' || item.type === 'snapshot') continue;
      printed += 1;
      if (printed === limit) return;
    }
  }).catch((error: unknown) => {
    if (from === undefined || !isHoldfastError(error, 'CROSS_SHARD')) throw error;
    throw new OptionError('--from', 'each shard of this prefix has its own revisions; add --shard');
  });
}

export const watchCommand: CommandSpec = {
  path: ['watch'],
  scope: 'all',
  summary: 'follow what happens to a lock, or to every lock under a prefix',
  details:
    'Prints each event once and in order until interrupted, across node failures and leader ' +
    'changes. A line shows the revision, cluster time (since bootstrap), lock and event; ' +
    '`audit` also shows who asked and why. With --snapshot it first prints the current ' +
    'locks, and does so again if it has missed events after a long disconnection. Without ' +
    '--snapshot, missed events end the command with COMPACTED. If the cluster has shards, a ' +
    'line begins with the shard of its lock, because each shard has its own revisions and time. ' +
    'A snapshot stays in memory until it has been read, so use `ls` for very many locks.',
  arguments: [{ name: 'NAME', summary: 'the lock', isRequired: false }],
  options: [
    {
      name: 'prefix',
      kind: 'text',
      value: 'PREFIX',
      summary: 'watch every lock with this prefix; empty for all locks',
    },
    LITERAL,
    { name: 'from', kind: 'text', value: 'REVISION', summary: 'start at this revision' },
    { name: 'snapshot', kind: 'flag', value: '', summary: 'print the current state first' },
    { name: 'count', kind: 'text', value: 'N', summary: 'exit after N events; 0 for no limit' },
    ...CLUSTER_OPTIONS,
  ],
  examples: [
    { args: 'watch jobs/nightly', description: 'one lock, from now on' },
    {
      args: 'watch --prefix jobs/ --snapshot --json',
      description: 'the current state and then its changes, as JSON',
    },
  ],
  run,
};
