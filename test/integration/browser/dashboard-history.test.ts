/** The history in a lock's panel: its names, range and gaps, and its times after an outage. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Page } from 'playwright-core';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { compiledFile } from '../../repo/paths.js';
import {
  colourProblems,
  holdRequest,
  launchBrowser,
  SIZES,
  shortenPauses,
  textOf,
} from './browser.js';
import { enableAuth, logIn, WHY } from './logins.js';

const LONG = { ttlMs: 600_000, waitMs: 600_000 };
const OUTAGE_MS = 1_200_000;
const HOSTILE = '<img src=x onerror=alert(1)>\u202e</title><script>alert(2)</script>';
const urlOf = (file: string): string => pathToFileURL(compiledFile(file)).href;

const directory = mkdtempSync(path.join(tmpdir(), 'holdfast-clock-'));
const clockFile = path.join(directory, 'added-ms');
writeFileSync(clockFile, '0');
process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
const forgetting = ['--history-mib=0', '--snapshot-entries=20', '--log-tail-entries=0'];
const [cluster, forgetful, browser] = await Promise.all([
  Cluster.start({
    test: t,
    nodes: 1,
    nodeFlags: [`--import=${urlOf('test/cluster/harness/shifted-clock.ts')}`],
    nodeEnvironment: () => ({ TEST_CLOCK_FILE: clockFile }),
  }),
  Cluster.start({ test: t, nodes: 1, nodeArguments: () => forgetting }),
  launchBrowser(t),
]);
const base = cluster.httpUrl(1);
const { root, rootToken, tokenWith } = await enableAuth(t, cluster);
cluster.credentials = { authToken: () => rootToken };
const errors: string[] = [];

async function clientOf(principal: string) {
  const authToken = await tokenWith(principal, ['lock']);
  const clientName = `host-of-${principal}`;
  const client = await connect({ endpoints: cluster.endpoints, authToken, clientName });
  t.teardown(() => client.close({ releaseAll: true }));
  return client;
}

async function openAs(token: string | null, fragment: string, url = base): Promise<Page> {
  const tab = await browser.newPage({ viewport: SIZES[0] ?? null, timezoneId: 'Asia/Tokyo' });
  tab.on('pageerror', (error) => errors.push(error.message));
  await shortenPauses(tab);
  await tab.addInitScript(`{
    const trueNow = Date.now;
    Date.now = () => trueNow() + Number(sessionStorage.addedMs ?? 0);
  }`);
  await tab.goto(`${url}/#/${fragment}`);
  if (token !== null) await logIn(tab, token);
  return tab;
}

/** Puts the page's time of day forward. Playwright's clock would replace the shortened timers. */
async function addTime(tab: Page, ms: number): Promise<void> {
  await tab.evaluate(`sessionStorage.addedMs = Number(sessionStorage.addedMs ?? 0) + ${ms}`);
}

/** Kills itself as soon as it has the lock. */
async function dieHolding(name: string, authToken: string): Promise<void> {
  const options = JSON.stringify({ endpoints: cluster.endpoints, authToken });
  const script = `const { connect } = await import('${urlOf('src/client/index.ts')}');
    await (await connect(${options})).acquire('${name}', { ttlMs: 1000 });
    process.kill(process.pid, 'SIGKILL');`;
  await once(spawn(process.execPath, ['--input-type=module', '-e', script]), 'exit');
}

const [ann, bob] = [await clientOf('ann'), await clientOf('bob')];
const first = await ann.acquire('passed', { ...LONG, metadata: HOSTILE });
const granted = bob.acquire('passed', { ...LONG, metadata: 'report 7' });
await waitFor('the waiter', async () => (await root.get('passed')).waiters === 1);
await first.release();
const second = await granted;
await root.admin.forceRelease('passed', { any: true }, WHY);
await dieHolding('passed', await tokenWith('eve', ['lock']));
await waitFor('the expiry', async () => (await root.get('passed')).holder === null);
const page = await openAs(rootToken, 'locks?lock=passed');
const rows = page.locator('#spans li');
const field = (name: string) => page.locator(`#range-form [name=${name}]`);

async function show(name: string, tab = page): Promise<void> {
  await tab.goto(`${base}/#/locks?lock=${name}`);
  await tab.locator('#lock-name').getByText(name).waitFor();
  await tab.locator('#spans').waitFor();
}

t.test('a contended lock names each holder and waiter, and how it ended', async (t) => {
  await rows.getByText('expired').waitFor();
  const [killed, forced, waited, released] = await rows.allInnerTexts();
  t.match(killed, /^held.*expired.*principal\seve/s);
  t.match(forced, RegExp(`forced\\s+token ${second.token}.*bob.*host-of-bob.*report 7`, 's'));
  t.match(waited, /^waited.*granted.*principal\sbob/s);
  t.match(released, /released.*principal\sann.*<img src=x onerror=alert\(1\)>/s);
  t.equal(await page.locator('#lock :is(img, script)').count(), 0, 'metadata stays text');
  t.notMatch(await page.locator('#history').textContent(), '\u202e');
  t.equal(await page.locator('#timeline .hold').count(), 3);
  t.equal(await page.locator('#timeline .wait').count(), 1);
  t.equal(await page.locator('#lock-events').count(), 0);
});

t.test('History and Audit link to each other, and Audit hides the query', async (t) => {
  await page.getByRole('link', { name: 'Events in Audit' }).click();
  const row = page.locator('#audit tbody tr', { hasText: 'ended (forced)' });
  await row.waitFor();
  t.notMatch(await textOf(page.locator('#audit')), 'history');
  await row.locator('a:has(time)').click();
  await rows.getByText('forced').waitFor();
  t.match(await field('at').inputValue(), /^\d{4}-.*Z$/);
});

t.test('a range is typed in local time and kept in the address', async (t) => {
  await field('at').fill('25:61');
  await page.keyboard.press('Enter');
  t.match(await textOf(page.locator('#bad-time')), '"25:61" cannot be read as a time');
  t.equal(await rows.count(), 0);
  const asked = page.waitForRequest(/v1\/history/);
  await field('at').fill('2020-01-02 09:00');
  await page.keyboard.press('Enter');
  t.match(
    (await asked).url(),
    `since=${Date.UTC(2020, 0, 2)}&until=${Date.UTC(2020, 0, 2) + 59_999}`,
  );
  await page.reload();
  await page.locator('#no-spans').waitFor();
  t.match(await textOf(page.locator('#history-range')), /09:00:00.*Asia\/Tokyo \(UTC\+09:00\)/);
});

t.test('a late answer is not shown for another range', async (t) => {
  const held = holdRequest(page, /v1\/history/);
  await field('since').fill('2h');
  await page.keyboard.press('Enter');
  const letGo = await held;
  t.equal(await page.locator('#no-spans').count(), 0, 'nor is the previous answer');
  await page.goBack();
  await page.locator('#no-spans').waitFor();
  await letGo();
  await page.waitForResponse(/explain/);
  t.equal(await rows.count(), 0);
});

t.test('only a change of the lock within the range repeats the query', async (t) => {
  const tab = await openAs(rootToken, 'locks?lock=quiet');
  let queries = 0;
  tab.on('request', (request) => {
    if (request.url().includes('v1/history')) queries += 1;
  });
  const queriesInAMinute = async (): Promise<number> => {
    const before = queries;
    await addTime(tab, 60_000);
    for (let polls = 0; polls < 3; polls += 1) await tab.waitForResponse(/explain/);
    return queries - before;
  };
  await tab.locator('#no-spans').waitFor();
  t.equal(await queriesInAMinute(), 0);
  await ann.withLock('quiet', () => undefined);
  await tab.locator('#spans').getByText('released').waitFor();
  await tab.goto(`${base}/#/locks?lock=quiet&at=2020-01-02`);
  await tab.locator('#no-spans').waitFor();
  await ann.acquire('quiet', LONG);
  await tab.locator('#holder').waitFor();
  t.equal(await queriesInAMinute(), 0);
  await tab.close();
});

t.test('an empty page with a cursor is followed', async (t) => {
  const empty = { spans: [], gaps: [], created_ms: null, next_cursor: '0.0.0.0.0.0.0.0.0.0.1' };
  await page.route(/v1\/history/, (route) => route.fulfill({ json: empty }), { times: 1 });
  await show('passed');
  t.equal(await rows.count(), 4);
});

t.test('without inventory there is no process or metadata', async (t) => {
  const tab = await openAs(await tokenWith('auditor', ['audit']), 'locks?lock=passed');
  const text = await textOf(tab.locator('#spans'));
  t.match(text, /principal\sbob/);
  t.notMatch(text, /host-of|report 7|onerror/);
  await tab.close();
});

t.test('overlapping holds have their own lanes, in every size and scheme', async (t) => {
  for (const client of [ann, bob, root]) {
    await client.acquire('catalog', { ...LONG, mode: 'shared', metadata: HOSTILE });
  }
  await show('catalog');
  const bars = await page.locator('#timeline .hold').all();
  t.equal(new Set(await Promise.all(bars.map((bar) => bar.getAttribute('y')))).size, 3);
  const places = ['#spans time', '#spans .outcome', '#timeline .axis', '#history h3 a'];
  for (const viewport of [...SIZES].reverse()) {
    await page.setViewportSize(viewport);
    for (const colorScheme of ['dark', 'light'] as const) {
      await page.emulateMedia({ colorScheme });
      t.strictSame(await colourProblems(page, places), [], `${colorScheme} ${viewport.width}`);
    }
  }
});

t.test('a hot lock shows a page, says how far it reaches, and goes on', async (t) => {
  const read = (): Promise<void> =>
    ann.withLock('hot', { ...LONG, mode: 'shared' }, () => undefined);
  for (let round = 0; round < 21; round += 1) await Promise.all(Array.from({ length: 50 }, read));
  await show('hot');
  t.equal(await rows.count(), 1_000);
  t.match(await textOf(page.locator('#more-spans')), /1,000 spans are shown, up to \d{4}-/);
  await page.getByRole('button', { name: 'Show more' }).press('Enter');
  await page.getByText('All 1,050 spans are shown').waitFor();
  t.equal(await page.locator('#timeline .hold').count(), 1_050);
});

t.test('without authentication the process is named, and a gap is drawn and named', async (t) => {
  const client = await connect({ endpoints: forgetful.endpoints, clientName: 'billing-1' });
  t.teardown(() => client.close({ releaseAll: true }));
  await waitFor('a gap', async () => {
    for (let turn = 0; turn < 20; turn += 1) await client.withLock('other', () => undefined);
    const answer = await fetch(`${forgetful.httpUrl(1)}/v1/history?name=job`);
    return ((await answer.json()) as { gaps: unknown[] }).gaps.length > 0;
  });
  await client.acquire('job', LONG);
  const tab = await openAs(null, 'locks?lock=job', forgetful.httpUrl(1));
  t.match(await textOf(tab.locator('#spans')), /still held.*client\sbilling-1/s);
  t.match(await textOf(tab.locator('p.gap')), /^unknown from .* no member has this part/);
  t.equal(await tab.locator('#timeline .gap').count(), 1);
  await tab.close();
});

t.test('an outage moves no recorded time, and other times are marked', async (t) => {
  await ann.acquire('stuck', LONG);
  bob.acquire('stuck', LONG).catch(() => undefined);
  await waitFor('the waiter', async () => (await root.get('stuck')).waiters === 1);
  const readerToken = await tokenWith('reader', ['list']);
  await show('stuck');
  const starts = await rows.locator('time').allTextContents();
  await cluster.kill(1);
  writeFileSync(clockFile, String(OUTAGE_MS));
  await cluster.restart(1);
  await root.admin.disable({ name: 'stuck' }, WHY);
  await addTime(page, OUTAGE_MS);
  await page.reload();
  await rows.first().waitFor();
  t.strictSame(await rows.locator('time').allTextContents(), starts);
  t.match(await textOf(page.locator('#holder')), /Held for\s+2\dm/);
  t.match(await textOf(page.locator('#queue')), /waiting 2\dm/);
  await page.locator('#lock-events').getByText('disabled').waitFor();
  await page.locator('#estimated').waitFor({ state: 'detached' });

  const tab = await openAs(readerToken, 'locks?lock=stuck');
  t.match(await textOf(tab.locator('#lock-events')), /≈.*queued.*≈.*granted/s);
  t.match(await textOf(tab.locator('#lock')), /Held for\s+≈.*waiting ≈.*Outages are not counted/s);
  t.match(await textOf(tab.locator('#lock')), 'The history of this lock needs the verb audit.');
  t.equal(await tab.locator('#history').count(), 0);
  t.strictSame(errors, []);
});
