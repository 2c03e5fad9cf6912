/** The dashboard of a cluster with authentication, in headless Chromium. */
import path from 'node:path';
import type { Page } from 'playwright-core';
import t from 'tap';
import { connect, type Verb } from '../../../src/client/index.js';
import { filesOf, issueInto } from '../../../src/ops/certificates/certificate-directory.js';
import { startCluster } from '../../../src/testing/index.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { colourProblems, launchBrowser, open, SIZES } from './browser.js';

const WHY = { actor: 'ops', reason: 'a test' };

const browser = await launchBrowser(t);
const cluster = await Cluster.start({
  test: t,
  nodes: 1,
  nodeArguments: () => ['--dashboard-admin'],
});
const base = cluster.httpUrl(1);
let rootToken = 'none-yet';
const root = await connect({ endpoints: cluster.endpoints, authToken: () => rootToken });
t.teardown(() => root.close());
await root.auth.setPrincipal('root', { roles: ['admin'] }, WHY);
rootToken = (await root.auth.createToken('root', {}, WHY)).token;
await root.auth.enable({}, WHY);
for (const name of ['jobs/nightly', 'secret/plan']) await root.acquire(name, { ttlMs: 600_000 });

async function tokenWith(name: string, verbs: readonly Verb[]): Promise<string> {
  await root.auth.grant(name, { verbs, prefix: 'jobs/' }, WHY);
  await root.auth.setPrincipal(name, { roles: [name] }, WHY);
  return (await root.auth.createToken(name, {}, WHY)).token;
}

function view(page: Page, name: string): Promise<void> {
  return page.locator('header nav').getByText(name).click();
}

async function logIn(page: Page, token: string): Promise<void> {
  await page.locator('#token').fill(token);
  await page.keyboard.press('Enter');
}

t.test('a token opens the page, survives a reload, and is in no URL or cookie', async (t) => {
  const { page } = await open(browser, base, { viewport: SIZES[0] });
  const urls: string[] = [];
  page.on('request', (request) => urls.push(request.url()));
  page.on('websocket', (socket) => urls.push(socket.url()));
  await logIn(page, 'hf_wrong');
  await page.locator('#problem').getByText('not valid').waitFor();
  await logIn(page, ` ${rootToken} `);
  await page.locator('#who').getByText('root').waitFor();
  await page.reload();
  await page.waitForSelector('#live.good');
  await page.waitForSelector('#latency canvas');
  await view(page, 'Locks');
  await page.locator('#locks').getByText('secret/plan').click();
  await page.locator('#force').click();
  await page.locator('input[name=actor]').fill('me');
  await page.locator('input[name=reason]').fill('stuck');
  await page.getByRole('button', { name: /^Release token/ }).click();
  await page.locator('#forced').waitFor();
  await view(page, 'Audit');
  await page.locator('#audit').getByText('me (root)').waitFor();
  t.ok(urls.some((url) => url.startsWith('ws:')));
  t.notMatch([...urls, page.url()].join(), 'hf_');
  t.strictSame(await page.context().cookies(), []);
  t.equal(await page.evaluate('localStorage.length'), 0);
  await page.getByText('log out').click();
  await page.locator('#login').waitFor();
  t.equal(await page.evaluate('sessionStorage.length'), 0);
  await page.close();
});

t.test('with shards, the login stays on the first line of the header', async (t) => {
  const { page } = await open(browser, base, {});
  // The node stands in for two shards.
  const shards = ['main', 's1'].map((name) => ({ name, state: 'active', addresses: [] }));
  const json = { shard: 'main', attached: true, shards, prefixes: [] };
  await page.route(/shard=s1/, (route) =>
    route.continue({ url: route.request().url().replace('shard=s1', 'shard=main') }),
  );
  await page.route(/v1\/shards(\?|$)/, (route) => route.fulfill({ json }));
  await logIn(page, rootToken);
  await page.locator('#up').getByText('shards healthy').waitFor();
  const box = async (selector: string) => (await page.locator(`header ${selector}`).boundingBox())!;
  for (const width of [920, 1_024, 1_220, 1_221, 1_280, 1_300, 1_366, 1_440, 1_520, 1_920]) {
    await page.setViewportSize({ width, height: 900 });
    const [brand, who] = [await box('h1'), await box('.who')];
    t.ok(who.y < brand.y + brand.height && who.x + who.width <= width, `${width} pixels`);
  }
  await page.close();
});

t.test('a principal with few verbs sees its part, and is never refused', async (t) => {
  const token = await tokenWith('viewer', ['list', 'watch']);
  const { page } = await open(browser, base, { viewport: SIZES[0] });
  // Without WebSockets the page streams with fetch.
  await page.evaluate(`window.WebSocket = class {
    constructor() { setTimeout(() => this.onclose()); }
    close() {}
  }`);
  await logIn(page, token);
  await page.waitForSelector('#live.good');
  for (const name of ['secret/new', 'jobs/new']) await root.acquire(name, { ttlMs: 600_000 });
  await page.locator('#events').getByText('jobs/new').waitFor();
  const needed = [];
  for (const name of ['Overview', 'Sessions', 'Audit', 'Locks']) {
    await view(page, name);
    await page.locator('[aria-current=page]').getByText(name).waitFor();
    needed.push(...(await page.locator('.needs code').allTextContents()));
  }
  t.strictSame(needed, ['status', 'metrics', 'inventory', 'audit', 'inventory']);
  await page.locator('#locks').getByText('jobs/new').click();
  await page.locator('#explain').getByText('Somebody holds it').waitFor();
  t.strictSame(await page.locator('#lock .needs code').allTextContents(), ['audit', 'force']);
  t.equal(await page.locator('.range').textContent(), '1–2 of 2');
  t.notMatch(await page.locator('main').textContent(), 'secret');
  await page.goto(`${base}/#/locks?lock=secret/new`);
  await page.getByText('Showing this lock needs').waitFor();
  await page.waitForResponse('**/v1/auth/whoami');
  matchExactly(t, await root.status(), { counters: { forbidden: 0 } });

  await root.auth.grant('viewer', { verbs: ['status'] }, WHY);
  await page.locator('#leader').getByText('node 1 leads').waitFor();
  await root.auth.revokeToken(token, WHY);
  await page.locator('#problem').getByText('revoked or has expired').waitFor();
  t.equal(await page.evaluate('sessionStorage.length'), 0);
  await page.close();
});

t.test('an anonymous role needs no login, and can be left for a token', async (t) => {
  await root.auth.enable({ anonymousRole: 'viewer' }, WHY);
  const { page } = await open(browser, base, { viewport: SIZES[1] });
  await page.locator('#who').getByText('anonymous').waitFor();
  await page.getByText('log in with a token').click();
  await page.getByText('continue without a token').click();
  await view(page, 'Locks');
  await page.locator('#locks').getByText('jobs/nightly').waitFor();
  t.strictSame(await colourProblems(page, ['#who', '.needs', '.narrowed']), []);
  await root.auth.enable({}, WHY);
  await logIn(page, 'not a token');
  for (const colorScheme of ['light', 'dark'] as const) {
    await page.emulateMedia({ colorScheme });
    t.strictSame(await colourProblems(page, ['h2', '.action', '#problem', '.quiet']), []);
  }
  await page.close();
});

t.test('a client certificate needs no login', async (t) => {
  await using secured = await startCluster({ tls: true, auth: true });
  const directory = path.join(secured.directory, 'certs');
  const subject = { principal: 'admin' };
  await issueInto({ directory, subjects: [subject], isNewAuthority: false });
  const { cert: certPath, key: keyPath } = filesOf(directory, subject);
  const clientCertificates = [{ origin: secured.httpUrl, certPath, keyPath }];
  const options = { clientCertificates, ignoreHTTPSErrors: true };
  const { page, problems } = await open(browser, secured.httpUrl, options);
  await page.locator('#who').getByText('admin (client certificate)').waitFor();
  await page.waitForSelector('#live.good');
  await view(page, 'Access');
  await page
    .locator('#certificates')
    .getByText(/ left$/)
    .first()
    .waitFor();
  t.strictSame(problems, []);
  await page.close();
});
