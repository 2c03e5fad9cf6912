/**
 * The inputs within the default limits that give one entry or read the most work. Each case builds
 * a state of `size` leases or waits, and names the phases whose turns are to be measured.
 */

import { ACCESS_RECORDS_MAX } from '../src/core/locks/access/records.js';
import { DISABLED_NAMES_MAX } from '../src/core/locks/commands/admin.js';
import { LIST_ROWS_MAX, METADATA_BYTES_MAX, NAME_BYTES_MAX } from '../src/limits.js';
import { BATCH_OPERATIONS_MAX, WATCHES_MAX } from '../src/replica/limits.js';
import { CommandKind, Commands, FEATURE_LEVEL_MAX } from '../src/schema/commands.js';
import type { CommandRow } from '../src/schema/define.js';
import { defaultSettings } from '../src/schema/settings.js';
import { operationOf } from '../src/wire/client/encode.js';
import type { PackValue } from '../src/wire/msgpack/writer.js';
import { demand, type FedReplica, type WorstCase } from './fed-replica.js';
import { PRIMITIVE_CASES } from './primitive-cases.js';

const { expiriesPerEntryMax, resultRetentionMs, sessionWindow } = defaultSettings();
const HOUR_MS = 3_600_000;
const TTL_MS = 10_000;
const FULL = BATCH_OPERATIONS_MAX;
const READS = 256;
/** At the full size, each of these queues has the 100,000 waiters that are allowed. */
const QUEUES = 20;
const WATCHES_EACH = 50;
const BURST_EVENTS = 256;
const CONNECTIONS = 10_000;
const ACCESS_CHANGES = 16;
const WHY = { actor: 'bench', reason: 'worst case' };

function acquire(id: string, name: string, ttlMs: number): PackValue[] {
  return [CommandKind.Acquire, id, null, null, null, name, ttlMs];
}

/** Takes `count` locks in a session, acknowledging each result with the next request. */
export function fill(node: FedReplica, session: Uint8Array, count: number, ttlMs: number): void {
  const before = node.machine.counts.leases;
  node.apply(count, (at) => [CommandKind.Acquire, at + 1, session, at, null, `load/${at}`, ttlMs]);
  demand(node.machine.counts.leases === before + count, 'every lock is granted');
}

/** Takes more leases than one entry expires, so that the sweep is behind after `ttlMs`. */
function prepareBacklog(node: FedReplica, ttlMs: number): void {
  node.apply(expiriesPerEntryMax + 1, (at) => acquire(`backlog-${at}`, `backlog/${at}`, ttlMs));
}

const largeSession: WorstCase = (node, size, phase) => {
  const session = node.openSession(HOUR_MS);
  const renew = (): PackValue[] => [CommandKind.SessionRenew, null, session, null, null];
  prepareBacklog(node, TTL_MS + 1_000);
  const count = size - node.machine.counts.leases;
  phase('tables and indexes grow', () => fill(node, session, count, TTL_MS));
  node.stampMs = TTL_MS / 2;
  node.apply(1, renew);
  node.stampMs = TTL_MS;
  phase('the timers of a renewed session come due', () => node.apply());
  node.stampMs = TTL_MS + 1_000;
  phase('an entry of session renewals, sweep behind', () => node.apply(FULL, renew));
  demand(!node.machine.isDrained, 'the sweep is behind');
  const close = (): PackValue[] => [CommandKind.SessionClose, null, session, null, null];
  phase('a session with all leases is closed', () => node.apply(1, close));
  demand(node.machine.counts.leases <= 1, 'the leases have ended');
  const list = operationOf(Commands.List, { prefix: '', limit: LIST_ROWS_MAX, stale: true });
  phase('lists pass over idle locks', () => demand(node.query(READS, list) === 0, 'answers'));
  phase('its idle locks are forgotten', () => node.apply());
  const release = operationOf(Commands.Release, { lease: new Uint8Array(16) });
  phase('the ended leases are indexed', () => node.apply(1, () => release));
};

const massExpiry: WorstCase = (node, size, phase) => {
  const session = node.openSession(TTL_MS);
  fill(node, session, size, TTL_MS);
  node.stampMs = TTL_MS;
  phase('all leases come due together', () => node.apply());
  const expel = operationOf(Commands.ExpireSession, { target: session, ...WHY }, { request: 'x' });
  phase('a command expires their session', () => node.apply(1, () => expel));
  demand(node.machine.counts.leases === 0, 'the leases have ended');
};

/** Queues the waits of one session, which time out after TTL_MS. */
function fillQueues(node: FedReplica, session: Uint8Array, size: number): number {
  node.apply(QUEUES, (at) => acquire(`holder-${at}`, `hot/${at}`, HOUR_MS));
  const count = size - node.machine.counts.leases - 1;
  node.apply(count, (at) => {
    // Sequence 1 stays free, so that later requests have something to acknowledge.
    const name = `hot/${at % QUEUES}`;
    return [CommandKind.Acquire, at + 2, session, 1, null, name, HOUR_MS, TTL_MS];
  });
  demand(node.machine.counts.waits === count, 'every acquire is queued');
  return count + 1;
}

const longQueues: WorstCase = (node, size, phase) => {
  const session = node.openSession(HOUR_MS);
  prepareBacklog(node, TTL_MS / 2);
  let last = 0;
  phase('queues grow', () => {
    last = fillQueues(node, session, size);
  });
  const retry = (mark: PackValue): PackValue[] => {
    return [CommandKind.Acquire, last + 1, session, mark, null, 'hot/0', HOUR_MS];
  };
  phase('a session with all waits acknowledges', () =>
    node.apply(FULL, () => retry([1, 1 + last])),
  );
  node.stampMs = TTL_MS / 2;
  const tryAt = (at: number): PackValue[] => acquire(`try-${at}`, `hot/${at % QUEUES}`, TTL_MS);
  phase('an entry of tries on long queues, sweep behind', () => node.apply(FULL, tryAt));
  demand(!node.machine.isDrained, 'the sweep is behind');
  node.stampMs = TTL_MS;
  phase('all waits come due together', () => node.apply());
  const get = operationOf(Commands.Get, { name: 'hot/0', stale: true });
  phase('gets pass over expired waiters', () => demand(node.query(READS, get) === 0, 'answers'));
  const force = (at: number): PackValue[] =>
    operationOf(Commands.ForceRelease, { name: `hot/${at}`, ...WHY }, { request: `force-${at}` });
  phase('locks with expired queues are force-released', () => node.apply(QUEUES, force));
  demand(node.machine.counts.waits === 0, 'the waits have ended');
  const half = Math.floor(last / 2);
  phase('half of their results are acknowledged', () => node.apply(1, () => retry(half)));
  demand(node.machine.counts.results < half + 2 * FULL, 'the results are dropped');
  node.apply(1, () => [CommandKind.SessionClose, null, session, null, null]);
  node.stampMs += resultRetentionMs;
  phase('their session is forgotten with the rest', () => node.apply());
  demand(node.machine.counts.sessions === 0, 'the session is forgotten');
};

const manySessions: WorstCase = (node, size, phase) => {
  const count = Math.floor(size / sessionWindow);
  const sessions = Array.from({ length: count }, () => node.openSession(HOUR_MS));
  const take = (session: number, sequence: number): PackValue[] => {
    const name = `load/${session}/${sequence}`;
    return [CommandKind.Acquire, sequence, sessions[session] as Uint8Array, null, null, name];
  };
  node.apply(count * sessionWindow, (at) => take(at % count, Math.floor(at / count) + 1));
  demand(node.machine.counts.leases === count * sessionWindow, 'every lock is granted');
  phase('retries index the results of full sessions', () => {
    node.apply(count, (at) => take(at, sessionWindow / 2));
  });
  phase('one entry closes all these sessions', () => {
    node.apply(count, (at) => [CommandKind.SessionClose, null, sessions[at] ?? null, null, null]);
  });
  demand(node.machine.counts.leases === 0, 'the leases have ended');
};

const largeRecords: WorstCase = (node, size, phase) => {
  const metadata = new Uint8Array(METADATA_BYTES_MAX).fill(1);
  const nameOf = (end: string): string => end.padStart(NAME_BYTES_MAX, 'n');
  const take = (id: string): PackValue[] =>
    operationOf(Commands.Acquire, { name: nameOf(id), metadata }, { request: id });
  const count = Math.floor(size / 15);
  phase('the longest names and metadata', () => node.apply(count, (at) => take(`a${at}`)));
  phase('a status hashes them', () => demand(node.query(1, [CommandKind.Status]) === 0, 'answer'));
  node.apply(DISABLED_NAMES_MAX, (at) =>
    operationOf(Commands.Disable, { name: nameOf(`d${at}`), ...WHY }, { request: `d${at}` }),
  );
  const past = (at: number): PackValue[] => acquire(`b${at}`, nameOf(`b${at}`), TTL_MS);
  phase('acquires pass all disabled names', () => node.apply(FULL, past));
  demand(node.machine.counts.leases === count + FULL, 'every lock is granted');
};

const levelRise: WorstCase = (node, size, phase) => {
  node.featureLevel = 1;
  node.apply(size / 2, (at) => acquire(`r${at}`, 'one', HOUR_MS));
  demand(node.machine.counts.results === size / 2, 'every result is stored');
  node.featureLevel = FEATURE_LEVEL_MAX;
  phase('a new feature level rehashes all results', () => node.apply());
  node.stampMs = resultRetentionMs;
  phase('all results come due together', () => node.apply());
};

const manyWatches: WorstCase = (node, size, phase) => {
  const connections = Math.min(size, WATCHES_MAX) / WATCHES_EACH;
  const watch = [CommandKind.Watch, null, 'load/'];
  for (let at = 0; at < connections; at += 1) node.query(WATCHES_EACH, watch);
  const session = node.openSession(HOUR_MS);
  phase('a burst of events goes to all watches', () => fill(node, session, BURST_EVENTS, HOUR_MS));
  const told = node.replica.summary().counters['watch_events_told'];
  demand(told === connections * WATCHES_EACH * BURST_EVENTS, 'each watch gets each event');
};

/** Every principal has a role of its own, so no two share their rights. */
const fullAccessTable: WorstCase = (node, size, phase) => {
  const { access } = node.machine;
  const principals = Math.min(size / 24, ACCESS_RECORDS_MAX / 2 - 1);
  const hashOf = (at: number): string => at.toString(16).padStart(16, '0').repeat(4);
  let requests = 0;
  const change = (row: CommandRow, count: number, fieldsAt: (at: number) => object): void =>
    node.apply(count, (at) => {
      requests += 1;
      return operationOf(row, { ...fieldsAt(at), ...WHY } as never, { request: `c${requests}` });
    });
  phase('the access table fills', () => {
    const rule = { verbs: 'lock,watch,list' };
    change(Commands.RoleGrant, principals, (at) => {
      return { subject: `r${at}`, ...rule, rulePrefix: `tenant-${at}/` };
    });
    change(Commands.PrincipalSet, principals, (at) => {
      return { subject: `p${at}`, roles: at === principals - 1 ? 'admin' : `r${at}` };
    });
    change(Commands.TokenAdd, principals, (at) => {
      return { subject: `p${at}`, tokenHash: Buffer.from(hashOf(at), 'hex') };
    });
  });
  const connections = Array.from({ length: Math.min(size / 24, CONNECTIONS) }, (_, at) =>
    node.connect(hashOf(at % principals)),
  );
  phase('authentication is turned on, 10,000 connections', () => {
    change(Commands.AuthEnable, 1, () => ({}));
  });
  const named = (): number =>
    connections.filter(({ identity }) => identity.kind === 'named').length;
  demand(access.count === 2 * principals + 1, 'the table is full');
  demand(named() === connections.length, 'every connection is authenticated');
  phase('tokens are revoked in a full table, 10,000 connections', () => {
    change(Commands.TokenRevoke, ACCESS_CHANGES, (at) => ({ subject: hashOf(at).slice(0, 16) }));
  });
  demand(named() <= connections.length - ACCESS_CHANGES, 'their connections are closed');
  phase('a role changes in a full table, 10,000 connections', () => {
    change(Commands.RoleRevoke, 1, () => ({ subject: 'r20', rulePrefix: 'tenant-20/' }));
  });
  demand(connections[20]?.identity.rights.has('lock') === false, 'its connection loses the verb');
  phase('a quota changes for 10,000 connections', () => {
    change(Commands.QuotaSet, 1, () => ({ scope: 'principal', subject: '*', rateMax: 7 }));
  });
  demand(connections[20]?.accounts[0]?.quota.rate === 7, 'the quota applies');
};

export const WORST_CASES: readonly WorstCase[] = [
  largeSession,
  massExpiry,
  longQueues,
  manySessions,
  largeRecords,
  levelRise,
  manyWatches,
  fullAccessTable,
  ...PRIMITIVE_CASES,
];
