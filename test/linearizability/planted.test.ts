/** Porcupine rejects the histories of real nodes that were built with a bug. */
import { existsSync, rmSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { buildNodeImage } from '../cluster/harness/node-image.js';
import type { Patch } from '../sim/planted/image.js';
import { runLinearizability } from './run.js';

interface Plant {
  readonly name: string;
  readonly patches: readonly Patch[];
  /** What the checker must report. Any other problem does not count. */
  readonly finding: RegExp;
}

const ACQUIRE = 'core/locks/commands/acquire.ts';
const EXPIRY = 'if (locks[at] !== NONE) expireLockIfDue(state, locks[at] as number);';
const BEGIN_ENTRY = 'beginEntry(machine, applying.reader, entry.index, entry.data);';

const PLANTS: readonly Plant[] = [
  {
    name: 'a follower answers a read from its own state',
    patches: [
      {
        file: 'replica/dispatch/queries.ts',
        find: 'return query.stale ||',
        replace: 'return kind === CommandKind.Get ||',
      },
    ],
    finding: /no order explains "read /,
  },
  {
    // A client that goes on with its lease releases it within an eighth of the TTL.
    name: 'an acquire displaces a holder that has been silent for half of its TTL',
    patches: [
      { file: ACQUIRE, find: '{ expireLockIfDue }', replace: '{ endLease, expireLockIfDue }' },
      {
        file: ACQUIRE,
        find: EXPIRY,
        replace: `${EXPIRY}
          const { leases } = state;
          const holder = locks[at] === NONE ? NONE : state.locks.holder[locks[at]];
          if (holder === NONE || leases.flags[holder] !== 0) continue;
          const silentMs = state.now - leases.renewedAt(holder);
          if (2 * silentMs > leases.ttlMs[holder]) endLease(state, holder, 2);`,
      },
    ],
    finding: /no order explains "granted /,
  },
  {
    name: 'the tokens of a new term begin below the last one',
    patches: [
      {
        file: 'replica/write/apply.ts',
        find: BEGIN_ENTRY,
        replace: `const { state } = machine;
          const last = state.revision - (state.behind ?? 0);
          ${BEGIN_ENTRY}
          if (state.term !== entry.term) state.behind = last === 0 ? 0 : state.revision - last + 50;
          state.term = entry.term;`,
      },
      {
        file: 'core/locks/grants/lease-rules.ts',
        find: 'state.revision + 1;\n  leases.grantedAt',
        replace: 'state.revision + 1 - state.behind;\n  leases.grantedAt',
      },
      {
        file: 'core/locks/runs/run-rules.ts',
        find: 'run.tokens[row] = state.revision + 1;',
        replace: 'run.tokens[row] = state.revision + 1 - state.behind;',
      },
    ],
    finding: /token \d+ was granted twice/,
  },
];

/** This seed soon kills all nodes, so that a new term follows. */
const SEED = 1;

for (const { name, patches, finding } of PLANTS) {
  t.test(name, async (t) => {
    const nodeProgram = buildNodeImage(t, 'linearizability', patches);
    const say = (line: string): void => t.comment(line);
    const problems = await runLinearizability({ minutes: 0.4, seed: SEED, say, nodeProgram });
    for (const problem of problems) say(problem);
    t.match(problems.join('\n'), finding);
    const [, picture = ''] = /; see (\S+\.html)$/m.exec(problems.join('\n')) ?? [];
    t.ok(existsSync(picture), "Porcupine's picture is there");
    if (t.passing()) rmSync(path.dirname(picture), { recursive: true });
  });
}
