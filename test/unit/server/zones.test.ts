/** Which zone holds a majority of the voters, and what an operator is told of it. */
import t from 'tap';
import { createLogger } from '../../../src/observe/logger.js';
import { majorityZone, type ZonedMember, Zones } from '../../../src/server/zones.js';
import { matchExactly } from '../../repo/match-exactly.js';

/** Nodes 1 … in these zones, '' for none; a zone with a question mark is that of a learner. */
function membersIn(...zones: readonly string[]): ZonedMember[] {
  return zones.map((text, at) => {
    const zone = text.replace('?', '');
    return { nodeId: at + 1, zone: zone === '' ? null : zone, isLearner: text.endsWith('?') };
  });
}

t.test('a zone holds a majority with more than half of the voters', async (t) => {
  const cases: readonly (readonly [string | null, readonly string[]])[] = [
    [null, []],
    [null, ['']],
    ['a', ['a']],
    [null, ['a', 'b']],
    ['a', ['a', 'a']],
    ['a', ['a', 'b', 'a']],
    [null, ['a', 'a', 'b', 'b', 'c']],
    ['b', ['a', 'b', 'b', 'c', 'b']],
    [null, ['a', 'a', 'b', 'b']],
    ['a', ['a', 'a', 'a', 'b']],
  ];
  for (const [zone, zones] of cases) t.equal(majorityZone(membersIn(...zones)), zone, `${zones}`);
});

t.test('voters without a zone count, but do not form a zone', async (t) => {
  t.equal(majorityZone(membersIn('', '', '', 'a', 'b')), null);
  t.equal(majorityZone(membersIn('a', 'a', '', '')), null);
  t.equal(majorityZone(membersIn('a', 'a', 'a', '', '')), 'a');
});

t.test('learners do not count, for their zone or against it', async (t) => {
  t.equal(majorityZone(membersIn('a', 'b', 'c', 'a?', 'a?', 'a?')), null);
  t.equal(majorityZone(membersIn('a', 'a', 'b', 'b?', 'c?', 'c?')), 'a');
  t.equal(majorityZone(membersIn('a?')), null);
});

/** Zones with the lines that they log. */
function listened() {
  const lines: Record<string, unknown>[] = [];
  const sink = { write: (line: string) => lines.push(JSON.parse(line)) };
  return { zones: new Zones(createLogger('info', {}, sink)), lines };
}

t.test('a zone that gains a majority is warned of once, and its end is logged', async (t) => {
  const { zones, lines } = listened();
  zones.onMembers(membersIn('a', 'a', 'b', 'b', 'c'));
  t.equal(zones.majority, null);
  t.same(lines, []);
  zones.onMembers(membersIn('a', 'a', 'b', 'a', 'c'));
  zones.onMembers(membersIn('a', 'a', 'b', 'a', 'c', 'a?'));
  t.equal(zones.majority, 'a');
  t.equal(zones.zoneOf(3), 'b');
  t.equal(zones.zoneOf(7), null);
  matchExactly(t, lines, [{ level: 'warn', majorityZone: 'a', nodes: '1, 2, 4' }]);
  t.equal(lines.length, 1);
  zones.onMembers(membersIn('a', 'b', 'b', 'b', 'c'));
  matchExactly(
    t,
    lines[1],
    { level: 'warn', majorityZone: 'b', nodes: '2, 3, 4' },
    'another one is',
  );
  zones.onMembers(membersIn('a', 'b', 'b', 'c', 'c'));
  t.equal(zones.majority, null);
  matchExactly(t, lines[2], {
    level: 'info',
    majorityZone: 'b',
    message: /no zone holds a majority/,
  });
});

t.test('a node whose zone differs from the recorded one warns that it is ignored', (t) => {
  const { zones, lines } = listened();
  zones.onMembers(membersIn('a', '', 'c'));
  zones.checkOwn(1, 'a');
  zones.checkOwn(1, '');
  zones.checkOwn(2, '');
  t.same(lines, [], 'what is so, or not said, is nothing to tell');
  zones.checkOwn(1, 'b');
  zones.checkOwn(2, 'b');
  matchExactly(t, lines, [
    { level: 'warn', wanted: 'b', recorded: 'a', message: /holdfast member replace/ },
    { level: 'warn', wanted: 'b', recorded: null, message: /holdfast member replace/ },
  ]);
  t.end();
});
