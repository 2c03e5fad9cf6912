/**
 * The dashboard of one node with readers, permits, sets, delays and a cycle of sessions. With
 * HOLDFAST_TEST_SCREENSHOTS, a directory, it leaves pictures of each view there.
 */
import t from 'tap';
import { FEATURE_LEVEL_PRIMITIVES } from '../../../src/schema/primitives.js';
import { printable } from '../../../src/views/shell-quote.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { HttpClient } from '../../cluster/harness/http-client.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { colourProblems, launchBrowser, open, SIZES, textOf } from './browser.js';

const LONG = 600_000;
const ODD = '<img src=x>\u202e</text><script>alert(1)</script>';
const settings = { leaseTtlMsDefault: LONG, sessionTtlMsDefault: LONG };
const nodeArguments = () => ['--dashboard-admin'];
const cluster = await Cluster.start({ test: t, nodes: 1, settings, nodeArguments });
const base = cluster.httpUrl(1);
const client = new HttpClient();
t.teardown(() => client.close());
await waitFor('the feature level', async () => {
  return (await cluster.status(1)).featureLevel >= FEATURE_LEVEL_PRIMITIVES;
});

const urlOf = (name: string): string => `${base}/v1/locks/${encodeURIComponent(name)}`;
const lockOf = async (name: string) => (await client.get(urlOf(name))).json;

async function acquire(name: string, { secret = '', ...body }: Record<string, unknown> = {}) {
  const headers = { 'holdfast-session-secret': String(secret) };
  return (await client.post(`${urlOf(name)}/acquire`, body, headers)).json;
}

async function queue(name: string, body = {}): Promise<void> {
  const { waiters } = await lockOf(name);
  acquire(name, { wait_ms: LONG, ...body }).catch(() => undefined);
  await waitFor('a waiter', async () => (await lockOf(name)).waiters > waiters);
}

const permits = (count: number) => ({ mode: 'semaphore', permits: count, capacity: 10 });
await acquire('db/connections', { ...permits(3), owner: 'importer' });
await acquire('db/connections', { ...permits(4), owner: 'reports' });
await queue('db/connections', { ...permits(5), owner: 'indexer', ask_yield: true });
for (const owner of ['indexer', ODD, 'search']) await acquire('catalog', { mode: 'shared', owner });
await queue('catalog', { owner: 'migration', more_names: ['schema'] });
for (let at = 0; at < 7; at += 1) await queue('schema', { metadata: `deploy ${at}` });
const cron = await acquire('cron/daily', { hold_ms_min: LONG });
await client.delete(`${base}/v1/leases/${cron.lease_id}`);
await acquire(ODD, { more_names: ['plain'], hold_ms_max: LONG, lock_delay_ms: 5_000 });
await queue(ODD);
const sessions = [];
for (const name of ['fork/0', 'fork/1', 'fork/2']) {
  const { session_id, secret } = (await client.post(`${base}/v1/sessions`, {})).json;
  sessions.push({ session_id, secret });
  await acquire(name, { session_id, secret });
}
for (const [at, session] of sessions.entries()) await queue(`fork/${(at + 1) % 3}`, session);

const { page, problems } = await open(await launchBrowser(t), base, { viewport: SIZES[0] });
const go = (fragment: string) => page.goto(`${base}/#/${fragment}`);

t.test('the table shows modes, permits, sets, owners and delays', async (t) => {
  await go('locks');
  await page.locator('#locks').getByText('7 of 10 permits').waitFor();
  const text = await textOf(page.locator('#locks'));
  t.match(text, /catalog\s+3 readers\s+owner\sindexer\s+\+2/);
  t.match(text, /cron\/daily\s+minimum hold/);
  t.match(text, /plain\s+set of 2/);
});

t.test('the graph shows the cycle first, then the chain, and text stays text', async (t) => {
  await page.getByRole('link', { name: 'Waits', exact: true }).click();
  await page.locator('#waits figure').first().waitFor();
  const captions = await page.locator('figcaption').allTextContents();
  t.strictSame(captions, ['Cycle through 3 locks', 'Chain of 3 locks', 'Queue']);
  t.equal(await page.locator('.edge.cycle').count(), 6);
  const titles = await page.locator('#waits title').allTextContents();
  t.ok(titles.includes('indexer waits for db/connections'));
  t.ok(titles.includes(`catalog is taken by ${printable(ODD)}`));
  t.ok(titles.includes('3 more waiters'));
  t.equal(await page.locator('main :is(script, img)').count(), 0);
  await page.locator('.node.lock', { hasText: 'db/connections' }).click();
  await page.locator('#queue').getByText('5 permits, asks to yield').waitFor();
  t.match(await textOf(page.locator('#holders')), /importer\s+3 permits.*reports\s+4 permits/s);
});

t.test('every new view is readable in light and dark, wide and narrow', async (t) => {
  const places = {
    waits: ['figcaption .critical', 'figcaption .warning'],
    locks: ['.use .badge.good', '.use .badge.warning'],
    'locks?lock=db/connections': ['#holders .badge', '#history .badge'],
    'locks?lock=cron/daily': ['#delay'],
    audit: ['#audit .badge'],
  };
  const directory = process.env['HOLDFAST_TEST_SCREENSHOTS'];
  for (const [fragment, selectors] of Object.entries(places)) {
    await go(fragment);
    for (const selector of selectors) await page.waitForSelector(selector, { state: 'attached' });
    for (const viewport of SIZES) {
      await page.setViewportSize(viewport);
      for (const colorScheme of ['light', 'dark'] as const) {
        await page.emulateMedia({ colorScheme });
        const label = `${fragment} ${colorScheme} ${viewport.width}`.replace(/\W/g, '-');
        t.strictSame(await colourProblems(page, selectors), [], label);
        if (directory) await page.screenshot({ path: `${directory}/${label}.png`, fullPage: true });
      }
    }
  }
});

t.test('an operator ends one reader, then all, and then a delay', async (t) => {
  const force = async (choice: string | null): Promise<string> => {
    await page.locator('#force').click();
    if (choice !== null) await page.getByLabel('What to end').selectOption(choice);
    await page.getByLabel('Your name').fill('me@laptop');
    await page.getByLabel('Reason').fill('stuck');
    await page.getByRole('button', { name: /^Release .* by force$/ }).click();
    return textOf(page.locator('#forced'));
  };
  const tokensOf = async (): Promise<number[]> =>
    (await lockOf('catalog')).holders.map((each: { fencing_token: number }) => each.fencing_token);
  const [first, second, third] = await tokensOf();
  await go('locks?lock=catalog');
  t.match(await force(String(second)), `Token ${second} is ended`);
  t.strictSame(await tokensOf(), [first, third]);
  await page
    .locator('#spans li', { hasText: `token ${second}` })
    .getByText('forced')
    .waitFor();
  await page.locator('#again').click();
  t.match(await force('all'), 'Every lease and delay is ended');
  t.equal((await lockOf('catalog')).holder.owner, 'migration');
  await go('locks?lock=cron/daily');
  await page.locator('#delay').waitFor();
  await force(null);
  t.notOk((await lockOf('cron/daily')).delay);
});

t.test('the page has logged no error', async (t) => {
  t.strictSame(problems, []);
});
