/** Callers that read, follow streams and act as an operator. */

import type { LockEvent } from '../../../src/client/row-views.js';
import { AMPLE_MS, type Caller, type Settle } from './caller.js';
import type { StreamRecord } from './history.js';
import { LOCK_PREFIX, pick } from './plan.js';

const LOCK_EVENTS: readonly string[] = ['granted', 'ended', 'queued', 'left'];
export const OPERATOR = { actor: 'simulator', reason: 'test' };

export async function read(caller: Caller): Promise<void> {
  const { client, world } = caller;
  const name = caller.sharedLock();
  const options = { deadlineMs: caller.drawDeadlineMs() };
  const reads: Record<string, () => Promise<unknown>> = {
    get: () => client.get(name, options),
    'stale get': () => client.get(name, { ...options, stale: true }),
    check: () => client.check(name, 1, options),
    lookup: () => client.lookup(caller.tags.at(-1) ?? 'unused', options),
    explain: () => client.explain({ name, ...options }),
    status: () => client.status(options),
    members: () => client.members(options),
    ping: () => client.ping(options),
  };
  const [what, start] = pick(world, Object.entries(reads));
  await caller.calls.call({ what, ...options }, start);
}

/** Iterates to the end. Each step reads at most one page, so it is a call with the deadline. */
async function collect<T>(
  caller: Caller,
  what: string,
  open: (options: { deadlineMs: number; pageSize: number }) => AsyncIterable<T>,
): Promise<T[]> {
  const deadlineMs = caller.drawDeadlineMs();
  const iterator = open({ deadlineMs, pageSize: 3 })[Symbol.asyncIterator]();
  // A listing of the operator's is refused when its pages come from different nodes.
  const ownCodes = (): string[] => (caller.scene.plan.hasFaults ? ['CONFLICT'] : []);
  const items: T[] = [];
  for (;;) {
    // After the last full page one more may be read, which is empty.
    const spec = { what, deadlineMs, waitMs: deadlineMs, ownCodes };
    const step = await caller.calls.call(spec, () => iterator.next());
    if (step === undefined || step.done === true) return items;
    items.push(step.value);
  }
}

export async function list(caller: Caller): Promise<void> {
  const { client } = caller;
  const listings: Record<string, (options: object) => AsyncIterable<unknown>> = {
    list: (options) => client.list(LOCK_PREFIX, options),
    'admin.waits': (options) => client.admin.waits(options),
    'admin.connections': (options) => client.admin.connections(options),
    'admin.watches': (options) => client.admin.watches(options),
  };
  const [what, open] = pick(caller.world, Object.entries(listings));
  await collect(caller, what, open);
}

/** Frees a lock as the runbook says: a forced release, and then a barrier at the resource. */
export async function forceRelease(caller: Caller, name = caller.sharedLock()): Promise<void> {
  const { client, calls, scene } = caller;
  const deadlineMs = caller.drawDeadlineMs();
  const spec = { what: `forceRelease ${name}`, deadlineMs, ownCodes: () => ['CONFLICT'] };
  const options = { ...OPERATOR, deadlineMs };
  const forced = await calls.call(spec, () =>
    client.admin.forceRelease(name, { any: true }, options),
  );
  if (forced !== undefined) scene.resource.raiseBarrier(name, forced.barrierToken);
}

/** Operator commands. Those that disturb other callers count as faults. */
export async function administer(caller: Caller): Promise<void> {
  const { client, calls, world, scene } = caller;
  const { admin } = client;
  const deadlineMs = caller.drawDeadlineMs();
  const options = { ...OPERATOR, deadlineMs };
  const report = { token: 1, mark: 2, refusals: 1 };
  const commands: Record<string, () => Promise<unknown>> = {
    disable: () => admin.disable({ prefix: 'unused/' }, options),
    enable: () => admin.enable({ prefix: 'unused/' }, options),
    reportRefusal: () => admin.reportRefusal('unused/0', report, { deadlineMs }),
  };
  const sessions = await collect(caller, 'admin.sessions', (given) => admin.sessions(given));
  if (scene.plan.hasFaults) {
    const { nodeId } = pick(world, scene.cluster.nodes);
    commands['transferLeadership'] = () => client.transferLeadership(nodeId, { deadlineMs });
    const id = sessions.length === 0 ? undefined : pick(world, sessions).id;
    if (id !== undefined) commands['expireSession'] = () => admin.expireSession(id, options);
  }
  const [what, start] = pick(world, Object.entries(commands));
  await calls.call({ what, deadlineMs }, start);
}

/** The lock events that one stream has delivered. */
export class StreamLog {
  /** The revision of the newest event or progress mark. */
  revision = 0;
  isOver = false;
  private record: StreamRecord;

  constructor(
    private readonly caller: Caller,
    readonly what: string,
    readonly prefix: string,
  ) {
    this.record = this.restart();
  }

  /** The stream begins anew with a snapshot, which may skip events. */
  restart(): StreamRecord {
    const { what, prefix, caller } = this;
    this.record = { processId: caller.process.id, what, prefix, revisions: [] };
    caller.scene.history.streams.push(this.record);
    return this.record;
  }

  add({ type, revision }: Pick<LockEvent, 'revision'> & { readonly type: string }): void {
    this.revision = Math.max(this.revision, revision);
    if (LOCK_EVENTS.includes(type)) this.record.revisions.push(revision);
  }
}

type Consume = (log: StreamLog, signal: AbortSignal) => Promise<void>;

/** Consumes a stream until the client is closed, or until its signal aborts after `forMs`. */
async function follow(caller: Caller, log: StreamLog, consume: Consume, forMs?: number) {
  const { calls, process, scene } = caller;
  const controller = new AbortController();
  // With frequent snapshots an audit stream can fall behind the history without any fault.
  const isCut = log.what === 'audit' && scene.plan.cluster.compaction !== undefined;
  const ownCodes = (): string[] => (scene.plan.hasFaults || isCut ? ['COMPACTED'] : []);
  const spec = { what: `end of ${log.what}`, deadlineMs: AMPLE_MS, ownCodes };
  let settle: Settle | undefined;
  if (forMs !== undefined) {
    process.after(forMs, () => {
      settle ??= calls.begin(spec);
      controller.abort();
    });
  }
  const error = await consume(log, controller.signal).catch((thrown: unknown) => thrown);
  log.isOver = true;
  settle ??= calls.begin(spec);
  settle(error);
}

/** Starts a watch, an audit stream or an observation, for `forMs` or until the client is closed. */
export function startStream(caller: Caller, forMs?: number): StreamLog {
  const { client, world } = caller;
  const name = caller.sharedLock();
  const start = pick(world, [{ fromRevision: 1 }, { snapshot: true }, {}]);
  const watch: Consume = async (log, signal) => {
    const options = { ...start, recovers: true, signal };
    const isSingle = log.prefix === name;
    const items = isSingle ? client.watch(name, options) : client.watchPrefix(log.prefix, options);
    for await (const item of items) {
      if (item.type === 'snapshot') log.restart();
      else log.add(item);
    }
  };
  const audit: Consume = async (log, signal) => {
    const options = { prefix: log.prefix, from: 'oldest', pageSize: 20, signal } as const;
    for await (const { events, checkpoint } of client.audit(options)) {
      for (const event of events) log.add(event);
      log.add({ type: 'progress', revision: checkpoint.nextRevision - 1 });
    }
  };
  const observe: Consume = async (_, signal) => {
    for await (const view of client.observe(name, { signal })) {
      caller.calls.note(`observes ${name}: ${view.type === 'leader' ? view.token : 'no leader'}`);
    }
  };
  const kinds: [string, string, Consume][] = [
    ['watchPrefix', LOCK_PREFIX, watch],
    ['audit', LOCK_PREFIX, audit],
  ];
  if (forMs !== undefined) kinds.push(['watch', name, watch], ['observe', name, observe]);
  const [what, prefix, consume] = pick(world, kinds);
  const log = new StreamLog(caller, what, prefix);
  void follow(caller, log, consume, forMs);
  return log;
}
