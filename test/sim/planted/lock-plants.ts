/** Bugs to plant in locks, request results and events. */
import { AIM_EVERY } from '../plan.js';
import type { Plant } from './plants.js';

export const LOCK_PLANTS: readonly Plant[] = [
  {
    name: 'locks: a dead waiter is granted',
    file: 'core/locks/grants/hand-over.ts',
    find: 'waitDeadline(state, wait) > state.now',
    replace: 'waitDeadline(state, wait) > 0',
  },
  {
    name: 'locks: the last waiter is granted first',
    file: 'core/locks/grants/hand-over.ts',
    find: 'const wait = locks.firstWait(lock);',
    replace: 'const wait = locks.lastWait(lock);',
  },
  {
    name: 'locks: a renewal revives a lease that is over',
    file: 'core/locks/commands/lease.ts',
    find: '(leaseDeadline(state, lease) > state.now)',
    replace: '(leaseDeadline(state, lease) > 0)',
  },
  {
    name: 'locks: a lease outlives its session',
    file: 'core/locks/grants/deadlines.ts',
    find: 'return Math.min(sessions.deadline[session] as number, Math.max(floor, kept + ttlMs));',
    replace: 'return Math.max(floor, kept + ttlMs);',
  },
  {
    name: 'locks: the lease of another principal is renewed and released',
    file: 'core/locks/commands/lease.ts',
    find: '!state.access.mayUse(leases.principal[lease] as number, command.principal)',
    replace: 'false',
  },
  {
    name: 'locks: a renewal with a shorter TTL moves the deadline back',
    file: 'core/locks/commands/lease.ts',
    find: 'leases.deadlineFloor[lease] = before;',
    replace: 'leases.deadlineFloor[lease] = 0 * before;',
  },
  {
    name: 'locks: who renews its session keeps what was overdue',
    every: AIM_EVERY['overdue leases'],
    file: 'core/locks/commands/sessions.ts',
    find: 'if (!state.isDrained) expireLeasesOnce(state, session);\n',
    replace: '',
  },
  {
    name: 'locks: a sweep that stopped at its bound counts as done',
    file: 'core/locks/grants/sweep.ts',
    find: 'areLeasesDrained && areWaitsDrained && isGraceOver && areSessionsDrained;',
    replace: 'areLeasesDrained || areWaitsDrained || isGraceOver || true;',
  },
  {
    name: 'locks: what expired answers released',
    file: 'core/locks/commands/lease.ts',
    find: '(outcome.cause !== LeaseEnd.Released)',
    replace: '(outcome.cause === LeaseEnd.Unknown)',
  },
  {
    name: 'locks: cluster time starts ahead of the log with each leader',
    file: 'replica/batches/cluster-clock.ts',
    find: 'this.runningMs = stampMs;',
    replace: 'this.runningMs = stampMs + 400;',
  },
  {
    name: 'locks: a new leader goes on from what is committed, not from its log',
    file: 'replica/turn.ts',
    find: 'raft.entryAt(raft.lastIndex);',
    replace: 'raft.entryAt(Math.min(raft.commitIndex, raft.lastIndex));',
  },
  {
    name: 'locks: an entry has the time of the turn before it',
    file: 'replica/batches/cluster-clock.ts',
    find: 'this.advance(nowUs);',
    replace: 'assert(nowUs >= this.lastRunUs, "time");',
  },
  {
    name: 'locks: a leader that nobody needs lets cluster time stand',
    file: 'replica/batches/batching.ts',
    find: '(!machine.hasDeadlines)',
    replace: '(machine.counts.waits === 0)',
  },
  {
    name: 'results: a refusal is not stored',
    file: 'core/locks/dedup/storing.ts',
    find: '(command.requestKind === RequestKind.None) return;',
    replace: '(command.requestKind === RequestKind.None || outcome.code !== 0) return;',
  },
  {
    name: 'results: an id with other parameters gets the result of the first',
    file: 'core/locks/dedup/requests.ts',
    find: 'isSame || record.numbers[Field.AnyParameters] === 1',
    replace: 'isSame || record.numbers[Field.AnyParameters] !== 2',
  },
  {
    name: 'results: a free-form result is forgotten after a tenth of a second',
    file: 'core/locks/dedup/storing.ts',
    find: 'settings.resultRetentionMs, numbers[Field.NotAfter]',
    replace: '100, numbers[Field.NotAfter]',
  },
  {
    name: 'results: an id is forgotten before its not_after',
    file: 'core/locks/dedup/storing.ts',
    find: 'Math.max(now + settings.resultRetentionMs, numbers[Field.NotAfter]!)',
    replace: 'now + settings.resultRetentionMs',
  },
  {
    name: 'results: a first arrival at its not_after is carried out',
    every: AIM_EVERY['reused ids'],
    file: 'core/locks/dedup/requests.ts',
    find: 'now >= command.notAfter',
    replace: 'now > command.notAfter',
  },
  {
    name: 'results: one id of two principals is one request',
    file: 'core/locks/dedup/requests.ts',
    find: 'freeResults.find(principal, bytes, offset, length);',
    replace: 'freeResults.find(Math.min(principal, 1), bytes, offset, length);',
  },
  {
    name: 'results: who steps down says NOT_LEADER of what may still commit',
    file: 'replica/turn.ts',
    find: '  refuseOpenBatch(state);\n',
    replace:
      '  refuseOpenBatch(state);\n' +
      '  let batch = state.pending.takeUpTo(Number.MAX_SAFE_INTEGER);\n' +
      '  while (batch !== null) {\n' +
      '    for (let i = 0; i < batch.count; i += 1) {\n' +
      '      const to = batch.connections[i] ?? null;\n' +
      '      if (to !== null) replyNotLeader(state, to, batch.correlations[i] as number);\n' +
      '    }\n' +
      '    state.pending.give(batch);\n' +
      '    batch = state.pending.takeUpTo(Number.MAX_SAFE_INTEGER);\n' +
      '  }\n',
  },
  {
    name: 'results: a cancel of what was acknowledged is answered all the same',
    every: AIM_EVERY['reused ids'],
    file: 'core/locks/commands/cancel.ts',
    find: 'if (results.load(target).state === ResultState.Acknowledged) {',
    replace: 'if (results.load(target).state === ResultState.Acknowledged && target < 0) {',
  },
  {
    name: 'results: an id on another lock gets the result of the first',
    every: AIM_EVERY['reused ids'],
    file: 'core/locks/dedup/parameters.ts',
    find: ') hash.bytes(command.bytes, command.nameOffset, command.nameBytes);',
    replace: ') hash.bytes(command.bytes, command.nameOffset, 0);',
  },
  {
    name: 'locks: a renewal with metadata leaves the old ones',
    file: 'core/locks/commands/lease.ts',
    find: '(command.metadataOffset !== -1)',
    replace: '(command.metadataOffset < -1)',
  },
  {
    name: 'results: a cancel that comes too late says cancelled',
    file: 'core/locks/commands/cancel.ts',
    find: 'outcome.cause = record.numbers[Field.Code]! | 0;',
    replace: 'outcome.cause = OutcomeCode.Cancelled as number;',
  },
  {
    name: 'results: a caller is told what another term put at its index',
    file: 'replica/write/apply.ts',
    find: 'if (batch.index === entry.index && batch.term === entry.term) {',
    replace: 'if (batch.index === entry.index) {',
  },
  {
    name: 'results: a read is answered before its read point is applied',
    file: 'replica/read/pending-reads.ts',
    find: '(batch.index <= appliedIndex)',
    replace: '(batch.index >= 0)',
  },
  {
    name: 'events: a waiter leaves without an event',
    file: 'core/locks/grants/queue-rules.ts',
    find: 'for (const lock of locks) waitEvent(state, wait, lock, EventKind.Left, code, options);',
    replace: 'state.nextRevision();\n  if (options !== null) return;',
  },
  {
    name: 'events: a grant after a wait does not name its place',
    file: 'core/locks/grants/lease-rules.ts',
    find: 'leaseEvent(state, lease, lock, EventKind.Granted).place = place;',
    replace: 'leaseEvent(state, lease, lock, EventKind.Granted).place = 0 * place;',
  },
];
