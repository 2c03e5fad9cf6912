/**
 * A tenant that sends every command of the schema at its most expensive, as fast as its quota lets
 * it. It has each verb that can be granted on a prefix, and attempts the other commands in vain.
 */
import * as limits from '../../../src/limits.js';
import { Commands } from '../../../src/schema/commands.js';
import type { CommandRow, FieldRow } from '../../../src/schema/define.js';
import { codeName, ErrorCode } from '../../../src/schema/errors.js';
import { Mode } from '../../../src/schema/primitives.js';
import { GRANTABLE_VERBS, VERB_ROWS } from '../../../src/schema/verbs.js';
import { type Arguments, operationOf } from '../../../src/wire/client/encode.js';
import type { Reply } from '../../../src/wire/client/reply-decoder.js';
import type { PackValue } from '../../../src/wire/msgpack/writer.js';

export const NOISY_PREFIX = 'noisy/';
export const NOISY_VERBS = GRANTABLE_VERBS.filter((verb) => VERB_ROWS[verb].scope === 'name');
/** The example of docs/operations/quotas.md. The load comes close to its leases. */
export const NOISY_QUOTA = { rate: 500, leases: 10_000, results: 100_000 };

/** A full set of such names, with metadata, just fits an operation. */
const NAME_BYTES = 480;
const HELD_SETS = 125;
const AWAITED_SETS = 8;
const READERS = 250;
const WAITERS = 100;
/** Requests that a load sends at once. */
const BURST = 4;
const FILL_BURST = 500;
const FILL_PAUSE_MS = 250;
const LONG_MS = 3_600_000;
const LONG = { ttlMs: LONG_MS, metadata: 'm'.repeat(limits.METADATA_BYTES_MAX) };
const WHY = { actor: 'noisy', reason: 'a load' };
const ALL = { prefix: NOISY_PREFIX };

const nameOf = (stem: string): string => `${NOISY_PREFIX}${stem}`.padEnd(NAME_BYTES, '.');
/** A lock with many holders and waiters. */
const CROWDED = { name: nameOf('crowded') };

function setOf(stem: string) {
  const length = limits.NAME_SET_MAX - 1;
  const moreNames = Array.from({ length }, (_, at) => nameOf(`${stem}/${at}`));
  return { name: nameOf(stem), moreNames };
}

function together(count: number, run: (at: number) => Promise<unknown>): Promise<unknown> {
  return Promise.all(Array.from({ length: count }, (_, at) => run(at)));
}

function sessionOf({ fields }: Reply) {
  return { session: fields[0] as Uint8Array, secret: fields[1] as Uint8Array };
}

/** An authenticated connection, and the clock that goes with it. */
export interface Link {
  readonly token: string;
  /** Resolves with the first reply. */
  call(operation: readonly PackValue[]): Promise<Reply>;
  pause(ms: number): Promise<void>;
}

type AcquireFields = Partial<Arguments<typeof Commands.Acquire>>;
type Load = (tenant: NoisyTenant) => Promise<unknown>;

export class NoisyTenant {
  /** The session that holds most of the quota, under the owner `batch`. */
  large!: ReturnType<typeof sessionOf>;
  /** Its first revision, and the cluster time of its latest grant. */
  revision = 0;
  nowMs = 0;
  private ids = 0;

  constructor(readonly link: Link) {}

  /** Takes what the loads work on. */
  async prepare(): Promise<void> {
    this.large = await this.open();
    const first = await this.send(
      Commands.Acquire,
      { name: nameOf('first') },
      { request: 'first' },
    );
    this.revision = Number(first.fields[2]);
    const acquire = (fields: AcquireFields, head = {}) =>
      this.send(Commands.Acquire, { ...CROWDED, ...LONG, ...fields }, head);
    await together(HELD_SETS, (at) =>
      acquire({ ...setOf(`held/${at}`), owner: 'batch' }, this.large),
    );
    await together(READERS, (at) => acquire({ mode: Mode.Shared, owner: `reader-${at}` }));
    await together(WAITERS, (at) => acquire({ waitMs: LONG_MS, owner: `waiter-${at}` }));
    await together(AWAITED_SETS, (at) => acquire({ ...setOf(`held/${at}`), waitMs: LONG_MS }));
  }

  /** Runs the load of each command once. Rejects if a command that it may send has none. */
  async round(isOver = (): boolean => false): Promise<void> {
    for (const [key, row] of Object.entries<CommandRow>(Commands)) {
      if (isOver()) return;
      const load = isGranted(row) ? LOADS[key as keyof typeof Commands] : attemptOf(row);
      if (load === undefined) throw new Error(`${key} has no load in noisy-tenant.ts`);
      // Each take-over needs the secret from the one before.
      await together(row === Commands.SessionTakeOver ? 1 : BURST, () => load(this));
    }
  }

  /** Sends the request again for as long as the rate refuses it. */
  async send<Row extends CommandRow>(row: Row, fields: Arguments<Row>, head = {}): Promise<Reply> {
    const operation = operationOf(row, fields, { request: this.id(), ...head });
    for (;;) {
      const reply = await this.link.call(operation);
      if (reply.code !== ErrorCode.Limit || reply.fields[0] !== 'rate') return checked(row, reply);
      await this.link.pause(reply.retryAfterMs);
    }
  }

  id(): string {
    return `${++this.ids}`;
  }

  async open() {
    return sessionOf(await this.send(Commands.SessionOpen, LONG));
  }

  async takeOver(): Promise<void> {
    this.large = sessionOf(await this.send(Commands.SessionTakeOver, this.large, this.large));
  }

  /** Acquires a full set of new names. */
  async take(fields: AcquireFields = {}, head = {}) {
    const set = setOf(`passing/${this.id()}`);
    const reply = await this.send(Commands.Acquire, { ...set, ...LONG, ...fields }, head);
    this.nowMs = reply.clusterTimeMs;
    return { name: set.name, lease: reply.fields[0] as Uint8Array };
  }

  /** Takes a set, sends the command for its lease, and releases it. */
  async useLease(row: CommandRow, fields: AcquireFields = {}): Promise<void> {
    const { lease } = await this.take(fields);
    await this.send(row, { lease, ...LONG });
    if (row !== Commands.Release) await this.send(Commands.Release, { lease });
  }

  /** Queues a set, after a deadlock search through all that `batch` holds, and cancels it. */
  async poll(whileQueued: (queued: Reply) => unknown = () => undefined): Promise<void> {
    const request = this.id();
    const fields = { ...setOf(`polled/${request}`), ...CROWDED, owner: 'batch', askYield: true };
    await whileQueued(
      await this.send(Commands.Acquire, { ...fields, waitMs: LONG_MS }, { request }),
    );
    await this.send(Commands.Cancel, { target: request });
  }

  /** Disables names until its share of their table is used up. Resolves with their number. */
  async fillDisabled(): Promise<number> {
    for (let count = 0; ; ) {
      const fields = { name: nameOf(`disabled/${count}`), ...WHY };
      const reply = await this.link.call(
        operationOf(Commands.Disable, fields, { request: this.id() }),
      );
      if (reply.code === ErrorCode.Limit && reply.fields[0] === 'disabled') return count;
      if (reply.fields[0] === 'rate') await this.link.pause(reply.retryAfterMs);
      else if (checked(Commands.Disable, reply).code === ErrorCode.Ok) count += 1;
    }
  }

  /** Cancels requests that it never made, until it may store no more results. */
  async fillResults(): Promise<void> {
    const cancel = (): Promise<Reply> => {
      const target = this.id().padEnd(limits.REQUEST_ID_BYTES_MAX, '.');
      return this.link.call(operationOf(Commands.Cancel, { target }));
    };
    for (;;) {
      const replies = await Promise.all(Array.from({ length: FILL_BURST }, cancel));
      const refused = replies.filter(({ code }) => code === ErrorCode.Limit);
      if (refused.some(({ fields }) => fields[0] === 'results')) return;
      if (refused.length > 0) await this.link.pause(FILL_PAUSE_MS);
    }
  }

  /** Watches its prefix while it causes events. */
  async watch(fields: Arguments<typeof Commands.Watch>): Promise<void> {
    const { correlation } = await this.send(Commands.Watch, { ...ALL, ...fields });
    await this.useLease(Commands.Release);
    await this.send(Commands.Unwatch, { correlation });
  }
}

export function isGranted({ number, verb, isInternal }: CommandRow): boolean {
  if (number === Commands.ShardExchange.number) return false;
  return !isInternal && VERB_ROWS[verb].scope !== 'cluster';
}

/** Throws if a granted command was refused, because the load would be lighter than it seems. */
function checked(row: CommandRow, reply: Reply): Reply {
  const { code, message, fields } = reply;
  if (!isGranted(row) || code <= ErrorCode.Watching || code === ErrorCode.Deadlock) return reply;
  throw new Error(`${row.name} got ${codeName(code)}: ${message ?? fields[0]}`);
}

function sampleOf({ type, min }: FieldRow): PackValue {
  if (type === 'uint') return Math.max(1, min);
  if (type === 'id') return new Uint8Array(limits.ID_BYTES);
  if (type === 'array') return [];
  return type === 'bool' || 'x'.repeat(Math.max(1, min));
}

function attemptOf(row: CommandRow): Load {
  const needed = row.fields.filter(({ isNeeded, name }) => isNeeded || name === row.oneOf?.[0]);
  const fields = Object.fromEntries(needed.map((field) => [field.key, sampleOf(field)]));
  return (tenant) => tenant.send(row, fields);
}

function fixed<Row extends CommandRow>(row: Row, fields: Arguments<Row>): Load {
  return (tenant) => tenant.send(row, fields);
}

async function acquireEachPrimitive(tenant: NoisyTenant): Promise<void> {
  await tenant.poll();
  for (const fields of [
    { mode: Mode.Semaphore, capacity: limits.CAPACITY_MAX, permits: 2, moreNames: null },
    { mode: Mode.Shared, holdMsMax: LONG_MS, acceptsHoldMax: true, holdMsMin: 1, lockDelayMs: 1 },
    {
      mode: Mode.Exclusive,
      expectedRevision: 2 ** 40,
      checkedEpoch: 1,
      within: 'outer',
      notAfter: tenant.nowMs + LONG_MS,
    },
  ]) {
    await tenant.useLease(Commands.Release, fields);
  }
}

const LOADS: Partial<Record<keyof typeof Commands, Load>> = {
  Hello: (tenant) => tenant.send(Commands.Hello, { versionMax: 1, credential: tenant.link.token }),
  Ping: fixed(Commands.Ping, {}),
  Members: fixed(Commands.Members, {}),
  Relay: fixed(Commands.Relay, {}),
  WhoAmI: fixed(Commands.WhoAmI, {}),
  ShardMap: fixed(Commands.ShardMap, {}),
  ShardSyncStatus: fixed(Commands.ShardSyncStatus, {}),
  Get: fixed(Commands.Get, CROWDED),
  Check: fixed(Commands.Check, { ...CROWDED, token: 1 }),
  Explain: fixed(Commands.Explain, { ...CROWDED, request: 'first' }),
  Lookup: fixed(Commands.Lookup, { request: 'first' }),
  List: fixed(Commands.List, { ...ALL, limit: limits.LIST_ROWS_MAX }),
  Search: fixed(Commands.Search, {
    contains: '..x',
    sort: 'expiry',
    limit: limits.SEARCH_ROWS_MAX,
  }),
  Audit: (tenant) =>
    tenant.send(Commands.Audit, {
      ...ALL,
      revision: tenant.revision,
      limit: limits.AUDIT_ROWS_MAX,
    }),
  History: fixed(Commands.History, { ...ALL, sinceMs: 0 }),
  Watch: (tenant) => tenant.watch({ snapshot: true }),
  Unwatch: (tenant) => tenant.watch({ revision: tenant.revision }),
  Abandon: (tenant) =>
    tenant.poll(({ correlation, code, fields }) => {
      const place = code === ErrorCode.Queued ? Number(fields[0]) : 1;
      return tenant.send(Commands.Abandon, { correlation, place });
    }),
  SessionAttach: (tenant) => tenant.send(Commands.SessionAttach, tenant.large),
  SessionLeases: (tenant) => tenant.send(Commands.SessionLeases, tenant.large),
  SessionOpen: fixed(Commands.SessionOpen, { ...LONG, ttlMs: 1_000 }),
  SessionRenew: (tenant) => tenant.send(Commands.SessionRenew, {}, tenant.large),
  Acknowledge: (tenant) =>
    tenant.send(Commands.Acknowledge, {}, { ...tenant.large, acknowledged: 0 }),
  SessionClose: async (tenant) => {
    const head = await tenant.open();
    await together(BURST, () => tenant.take({}, head));
    await tenant.send(Commands.SessionClose, {}, head);
  },
  SessionTakeOver: (tenant) => tenant.takeOver(),
  Acquire: acquireEachPrimitive,
  Renew: (tenant) => tenant.useLease(Commands.Renew),
  Release: (tenant) => tenant.useLease(Commands.Release),
  Cancel: (tenant) => tenant.poll(),
  Upgrade: (tenant) => tenant.useLease(Commands.Upgrade, { mode: Mode.Shared }),
  Downgrade: (tenant) => tenant.useLease(Commands.Downgrade),
  ForceRelease: async (tenant) =>
    tenant.send(Commands.ForceRelease, { ...(await tenant.take()), ...WHY }),
  Disable: fixed(Commands.Disable, { ...ALL, ...WHY }),
  Enable: (tenant) =>
    tenant.send(Commands.Enable, { ...ALL, ...WHY, notAfter: tenant.nowMs + LONG_MS }),
  DisabledNames: fixed(Commands.DisabledNames, ALL),
  ReportRefusal: fixed(Commands.ReportRefusal, { ...CROWDED, token: 1, mark: 2, refusals: 1 }),
};
