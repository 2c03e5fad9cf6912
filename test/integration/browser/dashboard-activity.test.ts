/** What the dashboard shows of activity from before it was opened, with logins and two shards. */
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { startCluster } from '../../../src/testing/index.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { colourProblems, launchBrowser, open, SIZES, textOf } from './browser.js';

const WHY = { actor: 'ops', reason: 'a test' };
const LONG = { ttlMs: 600_000, waitMs: 600_000 };

const cluster = await startCluster({ auth: true, shards: 2 });
t.teardown(() => cluster.stop());
const { endpoints, httpUrl } = cluster;
const rootToken = cluster.authToken!;
const root = await connect({ endpoints, authToken: rootToken });
t.teardown(() => root.close());
await root.auth.grant('worker', { verbs: ['lock', 'audit'], wide: true }, WHY);
await root.auth.setPrincipal('billing', { roles: ['worker'] }, WHY);
const { token: authToken } = await root.auth.createToken('billing', {}, WHY);
const worker = await connect({ endpoints, authToken, clientName: 'invoicer-1' });
t.teardown(() => worker.close());

/** The names of three held locks in each shard. The first of each has two waiters. */
const held = new Map<string, string[]>();
for (let at = 0; held.size < 2 || [...held.values()].some(({ length }) => length < 3); at += 1) {
  const name = `jobs/${at}`;
  const lease = await worker.acquire(name, LONG);
  const names = held.get(lease.shard) ?? [];
  if (names.length < 3) held.set(lease.shard, [...names, name]);
  else await lease.release();
}
const queued = [...held.values()].map(([name]) => name!);
for (const name of queued) {
  for (const waiters of [1, 2]) {
    void root.acquire(name, LONG).catch(() => undefined);
    await waitFor('the waiter', async () => (await root.get(name)).waiters === waiters);
  }
}

const { page } = await open(await launchBrowser(t), httpUrl, { viewport: SIZES[0] });
await page.locator('#token').fill(rootToken);
await page.keyboard.press('Enter');

t.test('the busiest locks include the waiters that came before the page', async (t) => {
  for (const name of queued) {
    await page.locator(`#hot li:has([title="${name}"])`).getByText('2 waiting').waitFor();
  }
  await root.acquire('single', LONG);
  await page.locator('#hot').getByText('single').waitFor();
  t.notMatch(await textOf(page.locator('[aria-label="Busiest locks"]')), /\b1 events|No lock/);
});

t.test('locks with many events do not push a stuck queue off the list', async (t) => {
  for (let at = 0; at < 20; at += 1) await root.withLock(`quick/${at % 10}`, () => undefined);
  const rows = page.locator('#hot li');
  await rows.filter({ hasText: '4 events' }).nth(7).waitFor();
  t.equal(await rows.filter({ hasText: '2 waiting' }).count(), 2);
  t.match(await textOf(rows.nth(1)), '2 waiting', 'the queues come first');
});

t.test('the charts keep their points through a reload', async (t) => {
  const legend = page.locator('#held .legend');
  await legend.getByText('7', { exact: true }).waitFor();
  // The request stays unanswered, so whatever the charts show was kept.
  await page.route('**/v1/cluster/traffic*', () => undefined);
  await page.reload();
  await legend.getByText('7', { exact: true }).waitFor();
  t.match(await textOf(legend), /held 7\s+waiters 4/);
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});

t.test('a session has its client once, its principal and its number of locks', async (t) => {
  for (const shard of held.keys()) {
    await page.goto(`${httpUrl}/#/sessions?shard=${shard}`);
    await page.locator('.toolbar').getByText(`shard ${shard}`).waitFor();
    const row = page.locator('#sessions tbody tr', { hasText: '3 locks' });
    await row.getByText('billing').waitFor();
    t.strictSame((await textOf(row)).match(/invoicer-1/g), ['invoicer-1']);
    t.strictSame(await colourProblems(page, ['#sessions td']), []);
  }
});

t.test('the search finds sessions by client or principal', async (t) => {
  const principals = page.locator('#sessions [data-label=Principal]');
  for (const [text, principal] of Object.entries({ INVOICER: 'billing', admin: 'admin' })) {
    await page.locator('#search').fill(text);
    await principals.filter({ hasNotText: principal }).first().waitFor({ state: 'detached' });
    await principals.first().waitFor();
    t.strictSame([...new Set(await principals.allInnerTexts())], [principal]);
  }
  await page.locator('#search').fill('nobody');
  await page.getByText('No session matches').waitFor();
});

t.test('the audit log has dates, and shows the reader’s own reads on request', async (t) => {
  const headers = { authorization: `Bearer ${authToken}` };
  t.equal((await fetch(`${httpUrl}/v1/audit?shard=main&limit=1`, { headers })).status, 200);
  await page.goto(`${httpUrl}/#/audit`);
  const reads = page.locator('#audit tbody tr:has(.badge:text-is("read"))');
  await reads.getByText('billing').waitFor();
  t.equal(await reads.count(), 1, 'only the read of another principal');
  t.match(await textOf(page.locator('#audit time').first()), /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d$/);
  await page.getByRole('link', { name: 'Show my reads' }).click();
  await reads.locator('[data-label=by]').getByText('admin').first().waitFor();
});

t.test('only what the page itself reads is hidden, and a search hides nothing', async (t) => {
  const tabs = {
    locks: 'search/locks',
    sessions: 'admin/sessions',
    limits: 'quotas',
    access: 'auth/roles',
    shards: 'shards/sync',
  };
  for (const [tab, route] of Object.entries(tabs)) {
    await Promise.all([page.waitForResponse(`**/v1/${route}*`), page.goto(`${httpUrl}/#/${tab}`)]);
  }
  const headers = { authorization: `Bearer ${rootToken}`, 'content-type': 'application/json' };
  const scrub = await fetch(`${httpUrl}/v1/cluster/scrub`, { method: 'POST', headers, body: '{}' });
  t.ok(scrub.ok, await scrub.text());
  const reads = page.locator('#audit tbody tr:has(.badge:text-is("read"))');
  const own = reads.filter({ has: page.locator('[data-label=by]', { hasText: 'admin' }) });
  await page.goto(`${httpUrl}/#/audit?reads=all`);
  await own.getByText('scrub-now').waitFor();
  await page.getByRole('link', { name: 'Hide my reads' }).click();
  await page.locator('#audit[aria-busy=false]').waitFor();
  await own.getByText('audit').first().waitFor({ state: 'detached' });
  const operations = await own.locator('td:last-child').allInnerTexts();
  t.strictSame(
    operations.map((text) => text.split(' ')[0]),
    ['scrub-now'],
  );
  await page.locator('#search').fill('audit');
  await own.getByText('audit').first().waitFor();
});

t.test('a logout forgets the charts', async (t) => {
  await page.getByText('log out').click();
  await page.locator('#login').waitFor();
  t.equal(await page.evaluate('sessionStorage.length'), 0);
});
