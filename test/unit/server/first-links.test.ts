/** A starting node waits for its links, but only once and for a bounded time. */
import t from 'tap';
import { FIRST_LINKS_MS_MAX, FirstLinks } from '../../../src/server/first-links.js';

function starting() {
  const site = { nowMs: 0, settled: [2], warnings: [] as string[] };
  const links = new FirstLinks(
    { isSettled: (nodeId) => site.settled.includes(nodeId) },
    { warn: (_fields: unknown, text = '') => void site.warnings.push(text) },
    () => site.nowMs,
  );
  links.voters = [2, 3];
  links.start();
  return { site, links };
}

t.test('a link that breaks after the first readiness is not awaited', async (t) => {
  const { site, links } = starting();
  t.strictSame(links.awaited, [3]);
  site.settled = [2, 3];
  t.strictSame(links.awaited, []);
  links.end();
  site.settled = [];
  t.strictSame([links.awaited, site.warnings], [[], []]);
});

t.test('a link that stays broken ends the wait with one warning', async (t) => {
  const { site, links } = starting();
  site.nowMs = FIRST_LINKS_MS_MAX - 1;
  t.strictSame(links.awaited, [3]);
  site.nowMs += 1;
  t.strictSame([links.awaited, links.awaited, site.warnings.length], [[], [], 1]);
});
