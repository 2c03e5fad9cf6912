/** Neither the leader's verdict nor the rule without it leaves a cluster without a majority. */
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { brokenLinks, quorumsOf } from '../../../src/views/tolerance.js';
import { projectFile } from '../../repo/paths.js';

const { mayStop } = await import(pathToFileURL(projectFile('src/tools/may-stop.mjs')).href);

function subsetsOf<Item>(items: readonly Item[], sizeMax = items.length): Item[][] {
  const grow = (all: Item[][], item: Item) =>
    all.concat(all.filter(({ length }) => length < sizeMax).map((each) => [...each, item]));
  return items.reduce(grow, [[]]);
}

for (const [voters, cutsMax] of [
  [3, 6],
  [5, 3],
] as const) {
  t.test(`${voters} voters, with up to ${cutsMax} broken links`, async (t) => {
    const ids = Array.from({ length: voters }, (_, at) => at + 1);
    const pairs = ids.flatMap((from) => ids.filter((to) => to !== from).map((to) => [from, to]));
    const majorities = subsetsOf(ids).filter(({ length }) => 2 * length > voters);
    const wrong: string[] = [];
    for (const cuts of subsetsOf(pairs, cutsMax)) {
      const linked = majorities.filter(
        (all) => !cuts.some((cut) => cut.every((id) => all.includes(id))),
      );
      for (const faulty of subsetsOf(ids, 2)) {
        const running = ids
          .filter((id) => !faulty.includes(id))
          .map((nodeId) => {
            const own = cuts.filter(([from]) => from === nodeId);
            return { nodeId, counters: Object.fromEntries(own.map(([, to]) => [`link_${to}`, 0])) };
          });
        const seen = { voters, faulty, links: brokenLinks(running) };
        const quorums = quorumsOf(running, voters);
        for (const id of ids) {
          const isSafe = linked.some((all) => ![id, ...faulty].some((out) => all.includes(out)));
          const isRight = mayStop([id], { ...seen, quorums }) === isSafe;
          const isRightAlone = mayStop([id], seen) ? isSafe : cuts.length > 0 || !isSafe;
          if (!isRight || !isRightAlone) wrong.push(JSON.stringify({ id, faulty, cuts }));
        }
      }
    }
    t.strictSame(wrong.slice(0, 3), []);
  });
}
