/**
 * The scripts in raft/known-bugs build situations in which other implementations of Raft failed.
 * Here each of those bugs is planted in ours, to show that its script would see it.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { buildRaft, type Plant } from '../paper/patched-raft.js';
import { filesBelow, projectFile } from '../repo/paths.js';
import { RaftScript } from './raft-script.js';
import { runScript } from './script.js';

const DIRECTORY = 'test/golden/raft/known-bugs';

interface KnownBug extends Plant {
  readonly script: string;
  /** Output that appears only with the bug. */
  readonly symptom: RegExp;
}

const HOLD_READS = 'if (!state.isTermOpen || state.commitIndex < state.termStartIndex) {';
const BUGS: readonly KnownBug[] = [
  {
    name: 'hashicorp/raft 695: a heartbeat raises the term of a leader that stays one',
    script: 'heartbeat-term',
    file: 'raft.ts',
    find: 'if (message.term > state.term) {',
    replace: `if (message.kind === MessageKind.Heartbeat && state.role === Role.Leader) {
      state.term = Math.max(state.term, message.term);
      return;
    }
    if (message.term > state.term) {`,
    symptom: /a term has one leader/,
  },
  {
    name: 'hashicorp/raft 696: a transfer outlasts the leadership',
    script: 'interrupted-transfer',
    file: 'election.ts',
    find: '  state.transferTarget = 0;\n',
    replace: '',
    symptom: /leads term 2\n1 may not propose/,
  },
  {
    name: 'hashicorp/raft 697: a snapshot leaves a longer log in place',
    script: 'snapshot-over-conflict',
    file: 'replication.ts',
    find: '  state.log.resetTo(index, term);',
    replace: 'if (index <= state.log.lastIndex) return false;\nstate.log.resetTo(index, term);',
    symptom: /install 1 2.*1:a 1:b 1:c/s,
  },
  {
    name: 'etcd 7331: a read is answered before the first commit of the term',
    script: 'read-before-commit',
    file: 'read-index.ts',
    find: HOLD_READS,
    replace: 'if (!state.isTermOpen) {',
    symptom: /2 may answer read 1 at 1/,
  },
  {
    name: 'etcd 12762: a read before the first commit of the term is dropped',
    script: 'read-before-commit',
    file: 'read-index.ts',
    find: 'state.readsHeld.push({ from, context });',
    replace: '',
    symptom: /^(?!.*may answer read)/s,
  },
  {
    name: 'etcd 20418: a late reply confirms a later read',
    script: 'late-confirmation',
    file: 'read-index.ts',
    find: 'if (waiting.round > round) break;',
    replace: '',
    symptom: /1 may answer read 2/,
  },
  {
    name: 'etcd 10589: the only voter keeps the answer to a learner’s read',
    script: 'learner-read',
    file: 'read-index.ts',
    find: '    from,\n    context,\n',
    replace: 'from: state.members.voters.length === 1 ? state.nodeId : from, context,\n',
    symptom: /1 may answer read/,
  },
  {
    name: 'etcd 8501: a PreVote of an earlier term is ignored',
    script: 'pre-vote-deadlock',
    file: 'raft.ts',
    find: '} else if (message.kind === MessageKind.PreVote) {',
    replace: '} else if (false) {',
    symptom: /^(?!.*\d leader,)/s,
  },
  {
    name: 'etcd 10998: a learner does not vote',
    script: 'promoted-learner',
    file: 'election.ts',
    find: 'const granted = mayVote &&',
    replace: 'const granted = state.isVoter && mayVote &&',
    symptom: /^(?!.*\d leader,)/s,
  },
  {
    name: 'openraft 1808: a change of members outlasts the snapshot that replaced it',
    script: 'stale-membership',
    file: 'replication.ts',
    find: '  noteReset(state, index, members);\n',
    replace: '',
    symptom: /1 does not win/,
  },
  {
    name: 'raft-rs 417: the write of an earlier snapshot sets the durable index',
    script: 'two-snapshots',
    file: 'raft.ts',
    find: 'if (pending.lastIndex > state.durableIndex) state.durableIndex',
    replace: 'state.durableIndex',
    symptom: /\[snapshot up to 4\] \(/,
  },
];

for (const bug of BUGS) {
  t.test(bug.name, async (t) => {
    const script = readFileSync(projectFile(`${DIRECTORY}/${bug.script}.txt`), 'utf8');
    t.notMatch(script, bug.symptom, 'the reviewed output does not have the symptom');
    const planted = new RaftScript(await buildRaft({}, bug));
    let output: string;
    try {
      output = runScript(script, planted);
    } catch (error) {
      // One bug is stopped by an assertion of Raft.
      output = String(error);
    }
    t.match(output, bug.symptom);
  });
}

t.test('every script has a planted bug', async (t) => {
  const scripts = filesBelow(DIRECTORY).map((file) => path.basename(file, '.txt'));
  t.strictSame([...new Set(BUGS.map(({ script }) => script))].sort(), scripts.sort());
});
