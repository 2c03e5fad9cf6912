/** Bugs to plant in consensus. */
import { AIM_EVERY } from '../plan.js';
import type { Plant } from './plants.js';

export const RAFT_PLANTS: readonly Plant[] = [
  {
    name: 'raft: an entry of an earlier term is committed by counting',
    file: 'core/raft/replication.ts',
    find: '(index <= state.commitIndex || state.log.termAt(index) !== state.term)',
    replace: '(index <= state.commitIndex)',
  },
  {
    name: 'raft: two of five are a majority',
    file: 'core/raft/members.ts',
    find: 'return (voters >>> 1) + 1;',
    replace: 'return voters >>> 1;',
  },
  {
    name: 'raft: a vote is not stored',
    file: 'core/raft/election.ts',
    find: 'message.from;\n    saveHardState(state);',
    replace: 'message.from;',
  },
  {
    name: 'raft: votes go to logs that are behind',
    file: 'core/raft/election.ts',
    find: 'state.log.isUpToDate(message.index, message.logTerm)',
    replace: 'true',
  },
  {
    name: 'raft: an entry is acknowledged before it is on disk',
    file: 'core/raft/replication.ts',
    find: 'AppendReply, to);\n  reply.index = index;\n  sendWhenDurable(state, reply);',
    replace: 'AppendReply, to);\n  reply.index = index;\n  state.effects.messages.push(reply);',
  },
  {
    name: 'raft: what is committed is acknowledged before it is on disk',
    file: 'core/raft/replication.ts',
    find: 'acknowledge(state, message.from, state.commitIndex);\n    return;',
    replace:
      'const reply = newMessage(state, MessageKind.AppendReply, message.from);\n' +
      '    reply.index = state.commitIndex;\n    sendNow(state, reply);\n    return;',
  },
  {
    name: 'raft: the leader counts itself before its own disk',
    file: 'core/raft/replication.ts',
    find: '? state.durableIndex',
    replace: '? state.log.lastIndex',
  },
  {
    name: 'raft: an append may follow any term',
    file: 'core/raft/log.ts',
    find: 'return this.termAt(index) === term;',
    replace: 'return true;',
  },
  {
    name: 'raft: a heartbeat commits past what the follower is known to hold',
    file: 'core/raft/sending.ts',
    find: 'Math.min(progress.matchIndex, state.commitIndex)',
    replace: 'state.commitIndex',
  },
  {
    name: 'raft: reads are answered without asking a majority',
    every: AIM_EVERY['stale reads'],
    file: 'core/raft/read-index.ts',
    find: 'return confirmed >= majorityOf(state.members.voters.length);',
    replace: 'return true;',
  },
  {
    name: 'raft: an append that is overtaken cuts what follows it',
    file: 'core/raft/replication.ts',
    find: 'if (log.termAt(entry.index) === entry.term) continue;',
    replace: '',
  },
  {
    name: 'raft: a vote that is asked for again leaves before it is on disk',
    file: 'core/raft/election.ts',
    find: 'if (state.votedFor !== message.from) {\n    state.votedFor = message.from;',
    replace:
      'if (state.votedFor === message.from) {\n    sendNow(state, reply);\n    return;\n' +
      '  } else {\n    state.votedFor = message.from;',
  },
  {
    name: 'raft: a snapshot leaves a tail of another term',
    file: 'core/raft/replication.ts',
    find: '(state.log.isMatch(index, term))',
    replace: '(term > 0 && index <= state.log.lastIndex)',
  },
  {
    name: 'raft: who steps down within a term forgets its vote',
    file: 'core/raft/election.ts',
    find: 'if (term > state.term)',
    replace: 'if (term >= state.term)',
  },
];
