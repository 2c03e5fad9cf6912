/** What the dashboard shows after a lost connection, without a majority and without its node. */
import type { Page, WebSocketRoute } from 'playwright-core';
import t from 'tap';
import { Cluster } from '../../cluster/harness/cluster.js';
import { launchBrowser, shortenPauses, textOf } from './browser.js';
import { enableAuth, logIn } from './logins.js';

const LONG = { ttlMs: 600_000 };
const HOUR_MS = 3_600_000;

const cluster = await Cluster.start({ test: t, nodes: 3 });
const own = await cluster.follower();
const { root, rootToken, tokenWith } = await enableAuth(t, cluster);
const watcherToken = await tokenWith('watcher', ['watch']);
const base = cluster.httpUrl(own);
const browser = await launchBrowser(t);

async function openAs(token: string): Promise<Page> {
  const page = await browser.newPage();
  await shortenPauses(page);
  await page.goto(base);
  await logIn(page, token);
  return page;
}

t.test('an event that was missed has its own time, marked as estimated', async (t) => {
  const page = await browser.newPage();
  let socket: WebSocketRoute | undefined;
  let isCut = false;
  await page.routeWebSocket(/v1\/watch/, async (route) => {
    if (isCut) return route.close();
    socket = route;
    route.connectToServer();
  });
  await page.route('**/v1/watch*', (route) => route.abort());
  const nowMs = Date.now();
  await page.clock.setFixedTime(nowMs);
  await shortenPauses(page);
  await page.goto(base);
  await logIn(page, watcherToken);
  await page.waitForSelector('#live.good');
  const row = (name: string) => page.locator('#events li', { hasText: name });
  await root.acquire('before', LONG);
  await row('before').waitFor();
  isCut = true;
  await socket?.close();
  await root.acquire('missed', LONG);
  await page.clock.setFixedTime(nowMs + HOUR_MS);
  isCut = false;
  const shownMs = Date.parse((await row('missed').locator('time').getAttribute('datetime')) ?? '');
  t.ok(shownMs >= nowMs && shownMs < nowMs + HOUR_MS, 'it is not the time of its arrival');
  t.match(await textOf(row('missed')), '≈');
  await root.acquire('after', LONG);
  for (const name of ['before', 'after']) t.notMatch(await textOf(row(name)), '≈', name);
  await page.close();
});

t.test('the verdict is unknown while the serving node is down', async (t) => {
  const page = await openAs(rootToken);
  await page.locator('.verdict.good').waitFor();
  await page.route('**/v1/**', (route) => route.abort());
  await page.locator('#stale').waitFor();
  t.equal(await textOf(page.locator('.verdict b')), 'Unknown');
  t.equal(await page.locator('.verdict.good').count(), 0);
  await page.close();
});

t.test('without the verb status, the page is not live while there is no majority', async (t) => {
  const page = await openAs(watcherToken);
  await page.waitForSelector('#live.good');
  await root.close();
  for (const nodeId of cluster.nodeIds) if (nodeId !== own) await cluster.kill(nodeId);
  await page.locator('#live').getByText('outdated').waitFor();
  t.equal(await page.locator('#live.good').count(), 0);
});
