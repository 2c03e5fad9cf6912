/** The limits and access views of one node, without and then with authentication. */
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { printable } from '../../../src/views/shell-quote.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { colourProblems, launchBrowser, open, SIZES, textOf } from './browser.js';

const WHY = { actor: 'ops', reason: 'a test' };
const LONG = { ttlMs: 3_600_000 };
const ODD = '<img src=x>\u202e/';

const cluster = await Cluster.start({ test: t, nodes: 1 });
const { endpoints } = cluster;
const base = cluster.httpUrl(1);
let rootToken = 'none-yet';
const root = await connect({ endpoints, authToken: () => rootToken });
const clients = [root];
t.teardown(() => Promise.all(clients.map((client) => client.close())));
const { page, problems } = await open(await launchBrowser(t), base, { viewport: SIZES[0] });
const row = (table: string, hasText: string | RegExp) => page.locator(`#${table} tr`, { hasText });

/** Loads the view anew, so that it shows the present state. */
async function show(view: string): Promise<void> {
  await page.goto(`${base}/#/${view}`);
  await page.reload();
}

async function logIn(token: string): Promise<void> {
  await page.locator('#token').fill(token);
  await page.keyboard.press('Enter');
  await page.locator('#who').waitFor();
}

async function tokenOf(name: string, roles: string[], tenant = ''): Promise<string> {
  await root.auth.setPrincipal(name, { roles, ...(tenant && { tenant }) }, WHY);
  return (await root.auth.createToken(name, {}, WHY)).token;
}

t.test('a new cluster says what it lacks, and shows its memory', async (t) => {
  await show('limits');
  for (const text of ['No name is disabled', 'no quotas', 'no policies']) {
    await page.locator('.empty', { hasText: text }).waitFor();
  }
  t.match(await textOf(page.locator('#memory .meter')), /^[\d.]+\w*B of [\d.]+[MGT]iB/);
  await show('access');
  await page.locator('#auth-off').waitFor();
  for (const text of ['no principals', 'not encrypted']) {
    await page.locator('.empty', { hasText: text }).waitFor();
  }
});

t.test('without authentication a quota shows the use of the anonymous principal', async () => {
  await root.quotas.set({ scope: 'principal', subject: '*' }, { leases: 50 }, WHY);
  await root.acquire('open/one', LONG);
  await show('limits');
  await row('quotas', /each other principal\s*1 of 50/).waitFor();
});

t.test('the views show principals, quotas, policies and disabled names as text', async (t) => {
  rootToken = await tokenOf('root', ['admin']);
  await root.auth.enable({}, WHY);
  await root.auth.grant('jobs', { verbs: ['lock'], prefix: 'jobs/' }, WHY);
  for (const [name, count] of Object.entries({ billing: 3, mail: 2 })) {
    const authToken = await tokenOf(name, ['jobs'], 'shop');
    const client = await connect({ endpoints, authToken, clientName: `${name}-1 pid 7` });
    clients.push(client);
    for (let at = 0; at < count; at += 1) await client.acquire(`jobs/${name}/${at}`, LONG);
  }
  await root.auth.createToken('mail', { expiresAtMs: Date.now() + 5.5 * 86_400_000 }, WHY);
  await root.quotas.set({ scope: 'tenant', subject: 'shop' }, { leases: 5, rate: 900 }, WHY);
  await root.quotas.set({ scope: 'principal', subject: 'billing' }, { leases: 10 }, WHY);
  await root.quotas.set({ scope: 'lock', subject: ODD }, { waits: 7 }, WHY);
  await root.policies.set(ODD, { ttlMsMax: 90_000, waitersMax: 0 }, WHY);
  await root.admin.disable({ prefix: ODD }, { actor: '<i>me', reason: '<script>why' });
  await root.admin.disable({ name: 'jobs/old' }, WHY);

  await show('limits');
  await logIn(rootToken);
  await row('quotas', /tenant shop\s*5 of 5.*max\. 900/)
    .locator('.meter.critical')
    .waitFor();
  await row('quotas', /principal billing\s*3 of 10/).waitFor();
  await row('quotas', /each other principal\s*2 of 50/).waitFor();
  t.match(await textOf(row('policies', printable(ODD))), /1m30s\s+0/);
  t.match(await textOf(row('disabled-names', printable(ODD))), /<i>me\s+<script>why/);
  t.equal(await page.locator('main :is(script, img, i)').count(), 0);
  await show('access');
  t.match(await textOf(row('principals', 'mail')), /shop\s+jobs\s+any.*5d\d+h left.*2\s+0\s+1/s);
  t.match(await textOf(row('roles', /^jobs/)), 'lock on jobs/…');

  await show('locks?lock=jobs/mail/0');
  t.match(await textOf(row('locks', 'jobs/mail/0')), /client\smail-1 pid 7\s+principal\smail/);
  await page.locator('#explain b').waitFor();
  t.strictSame(await page.locator('#explain p').allTextContents(), [
    'Somebody holds it in a session, which renews all its leases at once.',
    'What frees it: its release, or its expiry, or the end of its session.',
  ]);
});

t.test('the certificates show their time left, and a CA that has expired', async (t) => {
  const expires = (days: number) => new Date(Date.now() + days * 86_400_000).toISOString();
  await page.route('**/v1/cluster/health', async (route) => {
    const json = await (await route.fetch()).json();
    const members = [90.5, -2.5, 90.5].map((days, at) => ({
      ...json.members[0],
      ...{ node_id: at + 1, tls: 'required' },
      ...{ certificate_expires: expires(days), certificate_expired: at > 0 },
    }));
    await route.fulfill({ json: { ...json, members } });
  });
  await show('access');
  t.match(await textOf(page.locator('#certificates')), /90d\d+h left.*expired \d\dh.*its CA has/s);
  await page.unrouteAll({ behavior: 'wait' });
});

t.test('both views are readable in light and dark, wide and narrow', async (t) => {
  const places = { limits: ['.meter.critical b', '#policies td'], access: ['#principals .badge'] };
  for (const [view, selectors] of Object.entries(places)) {
    await show(view);
    for (const selector of selectors) await page.waitForSelector(selector);
    for (const viewport of SIZES) {
      await page.setViewportSize(viewport);
      for (const colorScheme of ['light', 'dark'] as const) {
        await page.emulateMedia({ colorScheme });
        const label = `${view} ${colorScheme} ${viewport.width}`;
        t.strictSame(await colourProblems(page, selectors), [], label);
      }
    }
  }
});

t.test('a principal sees only its disabled names, and which verbs it lacks', async (t) => {
  await root.auth.grant('pauser', { verbs: ['disable'], prefix: 'jobs/' }, WHY);
  await show('access');
  await page.getByText('log out').click();
  await logIn(await tokenOf('pauser', ['pauser']));
  const needed = (): Promise<string[]> => page.locator('.needs code').allTextContents();
  t.strictSame(await needed(), ['status', 'auth', 'auth']);
  await show('limits');
  await page.locator('#disabled-names').waitFor();
  t.strictSame(await page.locator('#disabled-names .lead').allTextContents(), ['jobs/old']);
  t.strictSame(await needed(), ['settings', 'settings', 'status']);
  matchExactly(t, await root.status(), { counters: { forbidden: 0 } });
  t.strictSame(
    // The browser words the 401 of a WebSocket differently.
    problems.filter((problem) => !/401|HTTP Authentication failed/.test(problem)),
    [],
  );
});
