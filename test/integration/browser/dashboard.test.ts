/** The dashboard of one node with 10,000 locks, in headless Chromium. */
import { setTimeout as delay } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { printable } from '../../../src/views/shell-quote.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { colourProblems, launchBrowser, open, SIZES, textOf } from './browser.js';

const HOUR = { ttlMs: 3_600_000 };
const WHY = { actor: 'ops@bastion', reason: 'maintenance' };
const ODD_NAMES = [
  'odd/a b#c?d=%2F&e+f',
  'odd/<script>alert(1)</script><img src=x>',
  'odd/\u202eexe.txt\u200b',
  `odd/${'é'.repeat(254)}`,
  '..',
];

const nodeArguments = () => ['--dashboard-admin'];
const cluster = await Cluster.start({ test: t, nodes: 1, nodeArguments });
const base = cluster.httpUrl(1);
const browser = await launchBrowser(t);
const { endpoints } = cluster;
const worker = await connect({ endpoints, clientName: 'worker-7' });
const other = await connect({ endpoints, clientName: '<i>worker-8</i>' });
t.teardown(() => Promise.all([worker.close(), other.close()]));

const bulkName = (at: number): string => `bulk/${String(at).padStart(4, '0')}`;
await worker.acquire('zone/oldest', HOUR);
await delay(2); // Ages are counted in whole milliseconds.
for (let from = 0; from < 10_000; from += 1_000) {
  const names = Array.from({ length: 1_000 }, (_, at) => bulkName(from + at));
  await Promise.all(names.map((name) => worker.acquire(name, HOUR)));
}
for (const name of ODD_NAMES) await other.acquire(name, HOUR);
await worker.acquire('zone/soonest', { ttlMs: 900_000 });
const nightly = await worker.acquire('jobs/nightly-report', { ...HOUR, metadata: 'run 4711' });
void other.acquire('jobs/nightly-report', { ...HOUR, waitMs: 600_000 }).catch(() => undefined);
await waitFor('the waiter', async () => (await worker.get('jobs/nightly-report')).waiters === 1);

const { page, problems, hosts } = await open(browser, base, { viewport: SIZES[0] });
const go = (fragment: string) => page.goto(`${base}/#/${fragment}`);
const link = (name: string) => page.getByRole('link', { name, exact: true }).first();
const panel = page.locator('#lock');

/** Waits until the list begins with this lock and shows this range. */
async function listed(first: string, range: string): Promise<void> {
  await page.locator('#locks tbody tr:first-child').getByText(first, { exact: true }).waitFor();
  await page.locator('.range').first().getByText(range, { exact: true }).waitFor();
}

/** A test that also fails for an error in the page's console. */
function test(name: string, run: (t: Test) => Promise<void>): void {
  t.test(name, async (t) => {
    await run(t);
    t.strictSame(problems.splice(0), [], 'no error in the console');
  });
}

test('the overview shows health, events with their time, and current figures', async (t) => {
  await page.locator('#up.good').getByText('1 of 1 up').waitFor();
  await page.waitForSelector('#live.good');
  const row = await textOf(page.locator('#nodes tbody tr'));
  t.match(row, /up\s+leader\s+\d+ entr\w+\s+[\d.]+[MGT]iB.*\d+\.\d+\.\d+.*127\.0\.0\.1:\d+/s);
  await page.locator('.totals').getByText('10,008').waitFor();
  await waitFor('a latency of the binary protocol', async () => {
    await worker.withLock('live/one', () => undefined);
    return /p50 [\d.]+ m?s.*p99 [\d.]+ m?s/s.test(await textOf(page.locator('#latency .legend')));
  });
  await page.locator('#hot').getByText('live/one').waitFor();
  t.match(await textOf(page.locator('#events li').first()), /\d\d:\d\d:\d\d\s+live\/one/);
  t.strictSame([...hosts], [new URL(base).host], 'nothing from elsewhere');
  const policy = (await fetch(base)).headers.get('content-security-policy');
  t.match(policy, /^default-src 'none'/);
  t.notMatch(policy, 'unsafe');
});

test('pages, sorting and search cover all locks, and the address keeps them', async (t) => {
  await link('Locks').click();
  await listed('..', '1–50 of 10,008');
  await link('Next').click();
  await listed(bulkName(49), '51–100 of 10,008');
  await link('Next').click();
  await page.reload();
  await listed(bulkName(99), '101–150 of 10,008');
  await link('Previous').click();
  await listed(bulkName(49), '51–100 of 10,008');
  const firsts = {
    Waiters: 'jobs/nightly-report',
    'Held for': 'zone/oldest',
    'Expires in': 'zone/soonest',
  };
  for (const [heading, first] of Object.entries(firsts)) {
    await link(heading).click();
    await listed(first, '1–50 of 10,008');
  }
  await page.keyboard.press('/');
  await page.keyboard.type('K/987');
  await page.locator('.range').getByText('1–10 of 10', { exact: true }).waitFor();
  await page.goBack();
  await listed('zone/soonest', '1–50 of 10,008');
  t.equal(await page.locator('#search').inputValue(), '');
  t.match(await textOf(page.locator('#locks tbody tr').nth(1)), /\b(\d\dm(\d+s)?|1h)\b/);
});

test('a lock opens beside the list, with its client, queue and explanation', async (t) => {
  await go('locks?sort=waiters&order=desc');
  await page.locator('#locks tbody tr:first-child').getByText('worker-7').waitFor();
  await link('jobs/nightly-report').press('Enter');
  await page.locator('#holder').getByText('worker-7').waitFor();
  await page.locator('#queue').getByText('<i>worker-8</i>').waitFor();
  await page
    .locator('#explain')
    .getByText('Somebody holds it in a session, which renews all its leases at once.')
    .waitFor();
  t.equal(await page.evaluate('document.activeElement.id'), 'lock-name');
  await page.keyboard.press('Escape');
  await panel.waitFor({ state: 'detached' });
  t.equal(await page.evaluate('document.activeElement.textContent'), 'jobs/nightly-report');
  for (const viewport of [...SIZES].reverse()) {
    await page.setViewportSize(viewport);
    await page.locator('#locks tbody tr:last-child a').click();
    await page.locator('#holder').waitFor();
    const { y = -1 } = (await page.locator('#lock-name').boundingBox()) ?? {};
    t.ok(y > 0 && y < 200, `the last row’s panel is in view at width ${viewport.width}: ${y}`);
    await link('Close').click();
    await panel.waitFor({ state: 'detached' });
    t.ok(Number(await page.evaluate('scrollY')) > 500, 'the list is where it was');
  }
});

test('any name stays text, and has an address that survives a reload', async (t) => {
  for (const name of ODD_NAMES) {
    await go(`locks?${new URLSearchParams({ q: name })}`);
    await page.locator('#locks').getByTitle(printable(name)).click();
    await page.reload();
    await page.locator('#holder').getByText('<i>worker-8</i>').waitFor();
    t.equal(await page.locator('#lock-name').textContent(), printable(name));
    if (name !== '..') await page.locator('#explain').getByText('Somebody holds it').waitFor();
    t.equal(await page.locator('main :is(script, img, i)').count(), 0);
  }
});

test('a late answer to an earlier query is not shown', async (t) => {
  const isSlow = ({ searchParams }: URL): boolean => searchParams.get('contains') === 'bulk';
  const held = new Promise<() => Promise<void>>((resolve) => {
    void page.route(isSlow, (route) => resolve(() => route.continue()));
  });
  await go('locks?q=zone');
  await listed('zone/oldest', '1–2 of 2');
  await go('locks?q=bulk');
  const letGo = await held;
  await go('locks?q=jobs');
  await listed('jobs/nightly-report', '1–1 of 1');
  await page.evaluate(`window.rowsMax = 0; new MutationObserver(() => {
    window.rowsMax = Math.max(window.rowsMax, document.querySelectorAll('#locks tbody tr').length);
  }).observe(document.body, { childList: true, subtree: true })`);
  await Promise.all([letGo(), page.waitForResponse(/contains=jobs/)]);
  t.ok(Number(await page.evaluate('window.rowsMax')) <= 1);
  await page.unrouteAll();
});

test('a session names its client, and leads to its locks', async (t) => {
  await link('Sessions').click();
  await page.locator('#sessions tr', { hasText: '<i>worker-8</i>' }).getByRole('link').click();
  await listed('..', `1–${ODD_NAMES.length} of ${ODD_NAMES.length}`);
  t.match(await textOf(page.locator('.toolbar .pill')), 'held by <i>worker-8</i>');
});

test('an operator frees the lease that was shown, and the audit log has it', async (t) => {
  const force = async (name: string, reason: string, meanwhile?: () => Promise<void>) => {
    await go(`locks?${new URLSearchParams({ lock: name })}`);
    await page.locator('#lock-name').getByText(name).waitFor();
    await page.locator('#force').click();
    const submit = page.getByRole('button', { name: /^Release token \d+ by force/ });
    t.equal(await submit.isDisabled(), true, 'a name and a reason are needed first');
    await meanwhile?.();
    await page.getByLabel('Your name').fill('me@laptop');
    await page.getByLabel('Reason').fill(reason);
    await submit.click();
  };
  await force('jobs/nightly-report', 'worker-7 hangs');
  const done = (await page.locator('#forced').textContent()) ?? '';
  const barrier = Number(/Barrier token (\d+)/.exec(done)?.[1]);
  t.match(done, `Token ${nightly.token} is ended`);
  t.match(done, `holdfast guard raise jobs/nightly-report --token ${barrier}`);
  await page.locator('#holder').getByText('<i>worker-8</i>').waitFor();
  await worker.admin.disable({ prefix: 'jobs/' }, WHY);
  await panel.getByText(/No new acquires of every lock under 'jobs\/'.*maintenance/).waitFor();

  await force('zone/oldest', 'late', async () => {
    await worker.admin.forceRelease('zone/oldest', { any: true }, WHY);
    await other.acquire('zone/oldest', HOUR);
  });
  await page
    .locator('#problem')
    .getByText(/no longer holds this lock/)
    .waitFor();
  t.match(problems.splice(0).join(), /^[^,]*status of 409[^,]*$/);

  await link('Audit').click();
  await page.locator('#audit').getByText('jobs/…').waitFor();
  await link('Older').click();
  await page.locator('#audit').getByText('jobs/…').waitFor({ state: 'detached' });
  const revisions = await page.locator('#audit [data-label=revision]').allTextContents();
  const newest = Number(revisions[0]);
  t.strictSame(
    revisions.map(Number),
    Array.from({ length: 50 }, (_, at) => newest - at),
  );
  await page.locator('#search').fill('hangs');
  await page.getByText(/^Searched revisions/).waitFor();
  const row = page.locator('#audit tbody tr', { hasText: 'ended (forced)' });
  t.match(await textOf(row), /\d\d:\d\d:\d\d\s+ended \(forced\)\s+jobs.*me@laptop.*7 hangs/s);
});

test('every view is readable in light and dark, wide and narrow', async (t) => {
  const places = {
    '': ['#up', '#live', 'header nav a', '.tile small', '.legend li', '#nodes .pill'],
    'locks?q=o': ['#locks tbody a', '.sortable a', '.range', '.button'],
    [`locks?lock=${ODD_NAMES[3]}`]: ['#holder dt', '#history .badge', '#force'],
    sessions: ['#sessions td'],
    'audit?q=jobs/': ['#audit time', '.badge.critical', '.badge.warning', '.badge.info'],
  };
  for (const [fragment, selectors] of Object.entries(places)) {
    await go(fragment);
    for (const selector of selectors) await page.waitForSelector(selector);
    for (const viewport of SIZES) {
      await page.setViewportSize(viewport);
      for (const colorScheme of ['light', 'dark'] as const) {
        await page.emulateMedia({ colorScheme });
        const label = `${fragment.slice(0, 12)} ${colorScheme} ${viewport.width}`;
        t.strictSame(await colourProblems(page, ['h2', ...selectors]), [], label);
      }
    }
  }
  await go('locks?q=nightly');
  const box = await link('jobs/nightly-report').boundingBox();
  t.ok(box !== null && box.height < 25, 'on a phone a name has one line');
});

test('a flood of events is sampled, and the stream goes on after it', async (t) => {
  const tab = await browser.newPage();
  await tab.clock.install();
  const [socket] = await Promise.all([tab.waitForEvent('websocket'), tab.goto(base)]);
  await tab.waitForSelector('#live.good');
  await tab.clock.pauseAt(Date.now() + HOUR.ttlMs);
  const flood = Array.from({ length: 600 }, (_, at) => worker.withLock(`flood/${at}`, () => at));
  await Promise.all([socket.waitForEvent('close'), ...flood]);
  await tab.clock.runFor(1_000);
  await tab.getByText('sampled').waitFor();
  t.match(await tab.locator('.halves .card-head').first().textContent(), '1,000 recent event');
  await tab.clock.runFor(3_000);
  await tab.clock.resume();
  await waitFor('a later event', async () => {
    await worker.withLock('live/two', () => undefined);
    return tab.locator('#events').getByText('live/two').first().isVisible();
  });
  await tab.close();
});

test('when its node stops answering, the page keeps its data and says so', async (t) => {
  await go('locks?q=nightly');
  await listed('jobs/nightly-report', '1–1 of 1');
  await page.route('**/v1/**', (route) => route.fulfill({ status: 502, body: 'Bad Gateway' }));
  await page.locator('#stale').getByText('Node 1 does not answer.').waitFor();
  t.match(await textOf(page.locator('#stale')), /What is shown is from \d\d:\d\d:\d\d/);
  t.equal(await textOf(page.locator('#up')), 'was 1 of 1 up');
  await page.locator('.problem').waitFor({ state: 'attached' });
  await listed('jobs/nightly-report', '1–1 of 1');
  await page.unrouteAll({ behavior: 'wait' });
  await page.waitForSelector('#live.good');
  t.equal(await page.locator('#stale').count(), 0);
  t.ok(problems.splice(0).every((problem) => problem.includes('502')));
});
