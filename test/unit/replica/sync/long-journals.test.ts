/** A journal stays short under steady changes, and a long one is merged in small steps. */
import t from 'tap';
import { inOrder, type SharedChange } from '../../../../src/core/locks/sync/journal.js';
import { merge } from '../../../../src/core/locks/sync/merge.js';
import {
  SHORT_JOURNAL_CHANGES,
  STORED_AT_ONCE_MAX,
} from '../../../../src/core/locks/sync/records.js';
import { Commands } from '../../../../src/schema/commands.js';
import type { CommandRow } from '../../../../src/schema/define.js';
import { times } from '../access/lone-leader.js';
import { linked, secure } from './linked-shards.js';

const toggle = (turn: number) => (Math.floor(turn) % 2 === 0 ? Commands.Disable : Commands.Enable);

/** Each gives the request that a shard gets in a turn. The same id makes it a copy. */
const STEADY: Record<string, (turn: number, shard: number) => [string, CommandRow, object]> = {
  'a tenant sends to every shard': (turn) => [
    `${turn}`,
    toggle(turn / 12),
    { name: `n${turn % 12}` },
  ],
  'a tenant changes one name in both shards': (turn, shard) => [
    `${turn} ${shard}`,
    toggle(turn + shard),
    { name: 'n' },
  ],
  'a script creates and removes one principal': (turn) => [
    `${turn}`,
    turn % 2 === 0 ? Commands.PrincipalSet : Commands.PrincipalRemove,
    { subject: 'job' },
  ],
};

for (const [name, requestFor] of Object.entries(STEADY)) {
  t.test(`the journal stays short while ${name}`, async (t) => {
    const { shards, main, s1 } = linked();
    main.change(Commands.RoleGrant, { subject: 'app', verbs: 'disable' });
    const token = main.principal('team', name.includes('tenant') ? 'app' : 'admin');
    shards.pass();
    const callers = shards.all.map((shard) => shard.as(token));
    const outcomes = new Set<string>();
    let longest = 0;
    for (let turn = 0; turn < 900; turn += 1) {
      for (const shard of shards.all) {
        outcomes.add(shard.request(...requestFor(turn, shard.number), callers[shard.number]));
      }
      if (turn % 10 === 0) shards.pass(250);
      longest = Math.max(longest, main.journalSize, s1.journalSize);
    }
    shards.pass();
    t.strictSame([...outcomes], ['OK']);
    t.ok(longest < 1.25 * SHORT_JOURNAL_CHANGES, `it had at most ${longest} changes`);
    t.strictSame(s1.config, main.config);
  });
}

t.test('a node takes many turns for a long merge, and changes little in each', async (t) => {
  const { shards, main, s1 } = linked(2, secure, { applyStepsMax: 256 });
  main.isCut = true;
  times(300, (at) => main.change(Commands.PrincipalSet, { subject: `p${at}`, roles: 'app' }));
  main.isCut = false;
  const [step, { access }] = [s1.replica.turn.bind(s1.replica), s1.machine];
  let [pauses, mostWrites] = [0, 0];
  s1.replica.turn = () => {
    const { version } = access;
    step();
    pauses += Number(s1.state.applying.isInEntry);
    mostWrites = Math.max(mostWrites, access.version - version);
  };
  shards.pass();
  t.strictSame(s1.config, main.config);
  t.ok(pauses > 20, `${pauses} pauses`);
  // A new principal also raises a counter, and a turn has four slices here.
  t.ok(mostWrites <= 4 * STORED_AT_ONCE_MAX, `${mostWrites} writes in one turn`);
});

/** Both shards create and remove one principal. Returns how often the merge reads a vector. */
function readsToMerge(count: number, requestOf: (origin: string, at: number) => number | null) {
  let reads = 0;
  const changes = ['a', 'b'].flatMap((origin) => {
    const requests = times(count, (at) => requestOf(origin, at)).filter((each) => each !== null);
    return requests.map((request, at): SharedChange => {
      const [now, before] = at % 2 === 0 ? [true, null] : [null, true];
      const seen = { [origin]: at + 1 };
      return {
        ...{ origin, request: `${request}`, content: '', shard: origin, principal: '', level: 11 },
        ...{ authority: {}, isSentOnce: false },
        writes: ['principal/job', 'login/job/token'].map((key) => [key, now, before]),
        get seen() {
          reads += 1;
          return seen;
        },
      };
    });
  });
  merge(inOrder(changes));
  return reads;
}

t.test('the work of a merge grows in proportion to its changes', async (t) => {
  const journals: Record<string, (count: number) => number> = {
    'one shard': (count) => readsToMerge(count, (origin, at) => (origin === 'a' ? at : null)),
    copies: (count) => readsToMerge(count, (_, at) => at),
    rivals: (count) => readsToMerge(count, (origin, at) => (origin === 'a' ? at : count + at)),
    'copies after an outage': (count) =>
      readsToMerge(count, (origin, at) => (origin === 'a' || at >= count / 2 ? at : null)),
  };
  for (const [name, readsFor] of Object.entries(journals)) {
    const growth = readsFor(2_048) / readsFor(256);
    t.ok(growth < 12, `${name}: 8 times the changes take ${growth.toFixed(1)} times the work`);
  }
});
