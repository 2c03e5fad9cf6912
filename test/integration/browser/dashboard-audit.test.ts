/** Whom the dashboard's audit view names, and what its search finds. */
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { launchBrowser, open, SIZES, textOf } from './browser.js';
import { enableAuth, logIn, WHY } from './logins.js';

const LONG = { ttlMs: 600_000, waitMs: 600_000 };

const cluster = await Cluster.start({ test: t, nodes: 1 });
const base = cluster.httpUrl(1);
const { root, rootToken, tokenWith } = await enableAuth(t, cluster);

async function clientOf(principal: string) {
  const authToken = await tokenWith(principal, ['lock']);
  const clientName = `host-of-${principal}`;
  const client = await connect({ endpoints: cluster.endpoints, authToken, clientName });
  t.teardown(() => client.close());
  return client;
}

const [ann, bob] = [await clientOf('ann'), await clientOf('bob')];
await root.withLock('old/report', () => undefined);
// These are more events than a search reads in full.
for (let round = 0; round < 3; round += 1) {
  const names = Array.from({ length: 900 }, (_, at) => `bulk/${at}`);
  await Promise.all(names.map((name) => root.withLock(name, () => undefined)));
}
const held = await ann.acquire('passed', LONG);
const granted = bob.acquire('passed', LONG);
await waitFor('the waiter', async () => (await root.get('passed')).waiters === 1);
await held.release();
const { token } = await granted;
await root.admin.forceRelease('passed', { any: true }, WHY);

const browser = await launchBrowser(t);
const { page, problems } = await open(browser, base, { viewport: SIZES[0] });
// With a fixed time, a search never uses up its time, and has the shortest pause between reads.
await page.clock.setFixedTime(Date.now());
await logIn(page, rootToken);
const rows = page.locator('#audit tbody tr');
const cells = (selector: string) => rows.locator(selector).allTextContents();

async function search(parameters: Record<string, string>, tab = page): Promise<void> {
  await tab.goto(`${base}/#/limits`);
  await tab.locator('#audit').waitFor({ state: 'detached' });
  await tab.goto(`${base}/#/audit?${new URLSearchParams(parameters)}`);
  await tab.locator('#audit[aria-busy=false]').waitFor();
}

t.test('a row names whose lease or wait it is, apart from who caused it', async (t) => {
  await search({ q: 'passed' });
  t.strictSame(await cells('.badge'), [
    'ended (forced)',
    'granted',
    'released',
    'queued',
    'granted',
  ]);
  t.strictSame(await cells('[data-label=of]'), ['bob', 'bob', 'ann', 'bob', 'ann']);
  matchExactly(t, await cells('[data-label=by]'), [/root/, /ann/, /ann/, /bob/, /ann/]);
});

t.test('the columns fit a window that is just too wide for stacked rows', async (t) => {
  await search({ q: 'passed' });
  await page.setViewportSize({ width: 920, height: 900 });
  const { x = 0, width = 0 } = (await page.locator('#audit').boundingBox()) ?? {};
  t.ok(width > 0 && x + width <= 920, `the table ends at ${x + width}`);
});

t.test('the search matches what the columns show, and a whole session id', async (t) => {
  const headers = { authorization: `Bearer ${rootToken}` };
  const answer = await fetch(`${base}/v1/audit?prefix=passed&revision=${held.token}`, { headers });
  const { events } = (await answer.json()) as { events: { session_id: string }[] };
  await page.reload();
  await search({ q: 'HOST-OF-BOB' });
  t.strictSame(await cells('.badge'), ['queued'], 'the client');
  await search({ q: events[1]?.session_id ?? '' });
  t.strictSame(await cells('.badge'), ['queued'], 'the session');
  await search({ q: 'bob' });
  t.ok((await cells('.badge')).includes('ended (forced)'), 'the holder');
  await search({ q: String(token) });
  t.ok((await cells('.badge')).includes('ended (forced)'), 'the token');
  const time = (await cells('time'))[0]?.trim() ?? '';
  await search({ q: time });
  t.ok((await rows.count()) > 0, 'the time');
});

t.test('a search by the start of a name covers all retained events, and goes on', async (t) => {
  await search({ q: 'old/' });
  t.strictSame(await cells('.badge'), ['released', 'granted']);
  await root.acquire('old/again', LONG);
  await rows.getByText('old/again').waitFor();
  t.strictSame(await cells('.badge'), ['granted', 'released', 'granted']);
});

t.test('a search says what it has not searched, and where the events begin', async (t) => {
  await search({ q: 'report' });
  const text = await textOf(page.locator('main'));
  t.notMatch(text, 'No such event');
  t.match(text, /Revisions 1–\d+ were searched only for lock names that begin with/);
  t.match(text, 'The retained events begin at revision 1.');
  await page.getByRole('link', { name: 'Search them in all columns' }).click();
  await rows.getByText('old/report').first().waitFor();
  await search({ q: 'report', to: '0' });
  t.match(await textOf(page.locator('.empty')), 'No event this old is retained.');
});

t.test('a search asks for no prefix that the node would refuse', async (t) => {
  await search({ q: 'é'.repeat(300) });
  t.equal(await page.locator('.problem').count(), 0);
  const narrow = await open(browser, base, {});
  await narrow.page.clock.setFixedTime(Date.now());
  await logIn(narrow.page, await tokenWith('narrow', ['audit'], 'old/'));
  await narrow.page.locator('#who').waitFor();
  await search({ q: 'bulk/' }, narrow.page);
  t.equal(await narrow.page.locator('.problem').count(), 0);
  await search({ q: 'ol' }, narrow.page);
  t.equal(await narrow.page.locator('#audit').getByText('old/report').count(), 2);
  t.ok(problems.every((problem) => problem.includes('401')));
});
