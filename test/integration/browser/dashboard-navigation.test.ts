/** The dashboard's searches, pages and keys, and its answers that arrive late. */
import t from 'tap';
import { Cluster } from '../../cluster/harness/cluster.js';
import { HttpClient } from '../../cluster/harness/http-client.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { holdRequest, launchBrowser, SIZES, shortenPauses, textOf } from './browser.js';
import { enableAuth, logIn } from './logins.js';

const LONG = 600_000;
const WIDE = `${'W'.repeat(30)}/${'M'.repeat(30)}`;

const settings = { leaseTtlMsDefault: LONG, sessionTtlMsDefault: LONG };
const cluster = await Cluster.start({ test: t, nodes: 1, settings });
const base = cluster.httpUrl(1);
const client = new HttpClient();
t.teardown(() => client.close());
const { root, rootToken, tokenWith } = await enableAuth(t, cluster);
const authorization = `Bearer ${rootToken}`;

async function newSession(): Promise<Record<string, string>> {
  return (await client.post(`${base}/v1/sessions`, {}, { authorization })).json;
}

function acquire(name: string, { session_id, secret = '' }: Record<string, string>) {
  const url = `${base}/v1/locks/${encodeURIComponent(name)}/acquire`;
  const headers = { authorization, 'holdfast-session-secret': secret };
  return client.post(url, { session_id, wait_ms: LONG }, headers);
}

async function queue(name: string, session: Record<string, string>): Promise<void> {
  acquire(name, session).catch(() => undefined);
  await waitFor('a waiter', async () => (await root.get(name)).waiters === 1);
}

const [a = {}, b = {}, c = {}, d = {}] = await Promise.all(Array.from({ length: 110 }, newSession));
await Promise.all([acquire('left', a), acquire('right', b), acquire(WIDE, c), acquire('Élan', c)]);
await Promise.all([queue('right', a), queue('left', b), queue(WIDE, d)]);

const browser = await launchBrowser(t);
const page = await browser.newPage({ viewport: SIZES[0]! });
await shortenPauses(page);
await page.goto(base);
await logIn(page, rootToken);
await page.locator('#who').waitFor();
const go = (fragment: string) => page.goto(`${base}/#/${fragment}`);
const link = (name: string) => page.getByRole('link', { name, exact: true }).first();

/** Opens a view afresh, and waits for its first answer. */
async function show(fragment: string): Promise<void> {
  await go('limits');
  await page.locator('#search').waitFor({ state: 'detached' });
  await go(fragment);
  await page.locator('[aria-busy=false]').waitFor({ state: 'attached' });
}

t.test('a search for locks ignores the case of accented letters', async (t) => {
  await show('locks?q=éLAN');
  t.strictSame(await page.locator('#locks .lead').allInnerTexts(), ['Élan']);
});

t.test('every search ignores the spaces around its text', async (t) => {
  const texts = { locks: 'left', waits: 'left', sessions: a['session_id'], audit: 'left' };
  for (const [view, text] of Object.entries(texts)) {
    await show(`${view}?q=+${text}+`);
    t.equal(await page.locator('.empty').count(), 0, view);
  }
});

t.test('a search for one lock of a deadlock shows the whole cycle, and no more', async (t) => {
  await show('waits?q=left');
  await page.locator('figcaption').first().waitFor();
  t.strictSame(await page.locator('figcaption').allTextContents(), ['Cycle through 2 locks']);
});

t.test('a label of wide letters fits its box', async (t) => {
  await show('waits?q=WWW');
  await page.locator('.node.lock').waitFor();
  const clipped = await page.evaluate(`[...document.querySelectorAll('.node text')]
    .filter((text) => text.getComputedTextLength() > text.parentNode.width.baseVal.value)
    .map((text) => text.textContent)`);
  t.strictSame(clipped, []);
  t.match(await page.locator('.node.lock text').first().textContent(), /^W+…M+$/);
});

t.test('while a search loads, the answer to the previous one makes no claim', async (t) => {
  const routes = { locks: /contains=left/, waits: /contains=left/, audit: /v1\/audit/ };
  for (const [view, route] of Object.entries({ ...routes, sessions: /admin\/sessions/ })) {
    await show(`${view}?q=nothing-at-all`);
    await page.locator('.empty').waitFor();
    await page.route(route, () => undefined);
    await go(`${view}?q=left`);
    await page.locator('[aria-busy=true]').waitFor({ state: 'attached' });
    t.equal(await page.locator('.empty').count(), 0, view);
    await page.unrouteAll({ behavior: 'ignoreErrors' });
    await page.reload();
  }
});

t.test('Escape in the search box closes the lock, and keeps the search', async (t) => {
  await show('locks?q=left&lock=left');
  await page.locator('#holder').waitFor();
  await page.locator('#search').press('Escape');
  await page.locator('#lock').waitFor({ state: 'detached' });
  t.equal(await page.locator('#search').inputValue(), 'left');
});

t.test('Next keeps the focus on the last page', async (t) => {
  await show('sessions');
  const first = page.locator('#sessions [data-label=Session]').first();
  for (let turn = 0; turn < 2; turn += 1) {
    const id = await textOf(first);
    await link('Next').press('Enter');
    await first.filter({ hasNotText: id }).waitFor();
  }
  t.equal(await link('Next').isDisabled(), true);
  t.equal(await page.evaluate('document.activeElement.textContent'), 'Next');
});

t.test('Previous leads back through the pages of sessions', async (t) => {
  await show('sessions');
  const first = page.locator('#sessions [data-label=Session]').first();
  const turn = async (name: string): Promise<string> => {
    const id = await textOf(first);
    await link(name).click();
    return textOf(first.filter({ hasNotText: id }));
  };
  const ids = [await textOf(first), await turn('Next')];
  await turn('Next');
  await page.reload();
  t.strictSame([await turn('Previous'), await turn('Previous')], ids.reverse());
  t.equal(await link('Previous').isDisabled(), true);
});

t.test('a logout takes the state of the cluster out of the title', async (t) => {
  await page.waitForFunction('document.title.includes("1 of 1 up")');
  await page.getByText('log out').click();
  await page.locator('#login').waitFor();
  t.equal(await page.title(), 'Holdfast');
});

t.test('a late answer to an earlier login does not replace the token', async (t) => {
  const token = await tokenWith('viewer', ['list']);
  // Its timeout must not end the request that is held back.
  await page.evaluate('AbortSignal.timeout = () => undefined');
  const held = holdRequest(page, '**/v1/auth/whoami');
  await logIn(page, rootToken);
  const letGo = await held;
  await logIn(page, token);
  await page.locator('#who').getByText('viewer').waitFor();
  await letGo();
  const next = await page.waitForRequest('**/v1/auth/whoami');
  t.equal(next.headers()['authorization'], `Bearer ${token}`);
});
