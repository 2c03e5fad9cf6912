/** The answer of a history query does not depend on where snapshots and pages fall. */
import path from 'node:path';
import t from 'tap';
import { Commands } from '../../../src/schema/commands.js';
import { LoneLeader } from '../replica/access/lone-leader.js';
import { ask, Member } from './history-members.js';
import { act, hold, take } from './past.js';

/** A number sets the clock so far from the true time, and a text is a hold of that lock. */
const SCENES: Record<string, (number | string)[]> = {
  'set back after the hold': ['x', -5_000, 'y', 'y'],
  'set back before the hold': ['y', 'y', -5_000, 'x', 'y'],
  'an hour ahead for a moment': [3_600_000, 'y', 'y', 0, 'y', 'x', 'y'],
};

for (const [title, steps] of Object.entries(SCENES)) {
  t.test(`the clock is ${title}`, async (t) => {
    const node = new LoneLeader();
    let skewMs = 0;
    const get = () => 1_800_000_000_000 + Math.floor(node.nowUs / 1_000) + skewMs;
    Object.defineProperty(node, 'unixMs', { get });
    node.pass(20_000);
    const query = { subject: { name: 'x' }, sinceMs: 0, untilMs: 0 };
    let snapshot = 0;
    for (const step of steps) {
      if (step === 'x') query.sinceMs = node.unixMs;
      if (typeof step === 'number') skewMs = step;
      else hold(node, step, 1_000);
      if (step === 'x') query.untilMs = node.unixMs;
      if (step === 'y') snapshot ||= node.log.length;
    }
    const root = t.testdir({});
    for (const snapshots of [[], [snapshot]]) {
      const member = new Member(path.join(root, `${snapshots.length}`), node.log);
      const { spans, gaps } = await ask([await member.write(t, snapshots)], query, 10);
      t.strictSame([spans.length, gaps], [1, []], `snapshots at [${snapshots}]`);
    }
  });
}

t.test('a downgrade has its own start on a later page, or is marked as an estimate', async (t) => {
  const node = new LoneLeader();
  hold(node, 'y');
  const sinceMs = node.unixMs;
  const lease = take(node, 'x');
  node.pass(1_000);
  act(node, Commands.Downgrade, lease);
  hold(node, 'y');
  const snapshot = node.log.length;
  hold(node, 'y');
  act(node, Commands.Release, lease);
  const root = t.testdir({});
  const sharedIn = async (snapshots: number[]) => {
    const member = new Member(path.join(root, `${snapshots.length}`), node.log);
    const query = { subject: { prefix: '' }, sinceMs, untilMs: node.unixMs };
    const { spans } = await ask([await member.write(t, snapshots)], query, 1, { below: () => 0 });
    const { start_ms: startMs, is_estimated } = spans.find(({ mode }) => mode === 'shared')!;
    return [Math.round((Number(startMs) - sinceMs) / 1_000), is_estimated];
  };
  t.strictSame(await sharedIn([]), [1, false]);
  t.strictSame(await sharedIn([snapshot]), [0, true]);
});
