/** The dashboard of a node while its cluster gains a shard, and then loses contact with it. */
import t from 'tap';
import { HttpClient } from '../../cluster/harness/http-client.js';
import { LONG, Sharded } from '../../cluster/shards/sharded.js';
import { launchBrowser, open, SIZES, textOf } from './browser.js';

const PREFIX = '<b>eu/';
const shards = await Sharded.start({ test: t, settings: { leaseTtlMsDefault: LONG.ttlMs } }, 1);
const base = shards.main.httpUrl(1);
const client = new HttpClient();
t.teardown(() => client.close());
const acquire = (name: string) =>
  client.post(`${base}/v1/locks/${encodeURIComponent(name)}/acquire`, {});
const browser = await launchBrowser(t);
const { page, problems, hosts } = await open(browser, `${base}/`, {});
const tab = (name: string) => page.locator('header nav').getByText(name);
const textsOf = (selector: string) => page.locator(selector).allInnerTexts();
const row = page.locator('#shards [data-shard=eu]');

t.test('the selector and the tab appear with the second shard', async (t) => {
  await page.locator('#nodes').waitFor();
  t.notMatch(await textOf(page.locator('body')), /shard/i);
  // The revision of the new shard will jump by more than a page of the audit log.
  await Promise.all(Array.from({ length: 80 }, (_, at) => acquire(`home/${at}`)));
  await shards.add('eu');
  await tab('Shards').click();
  await shards.json('shard', 'move', PREFIX, '--to', 'eu', '--yes');
  await page.locator('#prefixes tr', { hasText: /<b>eu\/\s*eu\s*65,536\s*100%/ }).waitFor();
  await row.locator('[data-label="Operations/s"]').getByText(/^\d/).waitFor();
  t.match(await textOf(row), /active\s+1 of 1 up/);
  for (const viewport of SIZES) {
    await page.setViewportSize(viewport);
    t.ok(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'));
  }
});

t.test('every view shows the chosen shard, through the same node', async (t) => {
  await page.locator('#shard').selectOption('eu');
  await page.locator('header nav a[href="#/?shard=eu"]').click();
  await page.locator('#live.good').waitFor();
  await acquire(`${PREFIX}job`);
  await page.locator('#events').getByText(`${PREFIX}job`).waitFor();
  await tab('Locks').click();
  await page.locator('#locks').getByText(`${PREFIX}job`).waitFor();
  t.notMatch(await textOf(page.locator('#locks')), 'home/');
  await shards.json('admin', 'disable', 'paused', '--reason', 'a test');
  await tab('Limits').click();
  await page.locator('#disabled-names').getByText('paused').waitFor();
  await tab('Access').click();
  await page.locator('#roles').getByText('admin').waitFor();
  await tab('Audit').click();
  await page.getByText('shards (layout)').first().waitFor();
  t.equal(await page.getByText('shards (copied)').count(), 1);
  t.strictSame([problems, [...hosts]], [[], [new URL(base).host]]);
});

t.test('a lock is shown from any node, whichever shard the address names', async (t) => {
  const waiter = await shards.connect();
  void waiter.acquire(`${PREFIX}job`, LONG).catch(() => undefined);
  const lock = encodeURIComponent(`${PREFIX}job`);
  for (const [node, query, owner] of [
    [base, `shard=main&lock=${lock}`, 'eu'],
    [base, `lock=${lock}`, 'eu'],
    [shards.at('eu').httpUrl(1), 'shard=eu&lock=home%2F1', 'main'],
  ]) {
    const other = await open(browser, `${node}/#/locks?${query}`, {});
    await other.page.locator(owner === 'eu' ? '#queue li' : '#holder').waitFor();
    await other.page.locator('#history li').first().waitFor();
    t.match(await textOf(other.page.locator('.panel-head')), RegExp(`held\\s+shard ${owner}`));
    t.strictSame(other.problems, []);
    await other.page.close();
  }
});

t.test('by default the overview covers all shards', async (t) => {
  await page.setViewportSize(SIZES[0]!);
  await page.goto(`${base}/#/`);
  await page.locator('#up.good', { hasText: 'all 2 shards healthy' }).waitFor();
  await page.locator('#live.good').waitFor();
  await Promise.all([acquire('home/new'), acquire(`${PREFIX}new`)]);
  await page.locator('#events li', { hasText: /home\/new\s*main/ }).waitFor();
  await page.locator('#events li', { hasText: /eu\/new\s*eu/ }).waitFor();
  await page.locator('.tile', { hasText: /Leases\s*83\s*all shards\s*All/ }).waitFor();
  await page.locator('#held .legend', { hasText: /held 83\D/ }).waitFor();
  t.equal(await page.getByText('this node').count(), 1);
  t.equal(await page.locator('[aria-label=Members]').count(), 2);
});

t.test('the list and its search cover all shards, in one order', async (t) => {
  await page.goto(`${base}/#/locks?sort=age&order=asc`);
  await page.getByText('1–50 of 83').first().waitFor();
  const first = await textsOf('#locks td.lead');
  t.strictSame(first.slice(0, 2).sort(), [`${PREFIX}new`, 'home/new']);
  await page.getByRole('link', { name: 'Next' }).first().click();
  await page.getByText('51–83 of 83').first().waitFor();
  t.equal(new Set([...first, ...(await textsOf('#locks td.lead'))]).size, 83);
  await page.locator('#search').fill('new');
  await page.getByText('1–2 of 2').waitFor();
  t.strictSame((await textsOf('#locks [data-label=shard]')).sort(), ['eu', 'main']);
  await tab('Waits').click();
  await page.locator('#waits').getByText('1 waiting').first().waitFor();
});

t.test('every panel says which shards it covers', async (t) => {
  const titles = {
    ...{ '': 'Members', locks: 'Locks', waits: 'Waits', sessions: 'Sessions' },
    ...{ limits: 'Quotas', access: 'Principals', audit: 'Audit log' },
  };
  await page.setViewportSize(SIZES[1]!);
  for (const query of ['', '?shard=eu']) {
    for (const [view, title] of Object.entries(titles)) {
      await page.goto(`${base}/#/${view}${query}`);
      await page.locator(`main [aria-label="${title}"]`).first().waitFor();
      const covers = query === '' ? /all shards|shard (main|eu)/i : /All shards|shard eu/;
      const unnamed = (await textsOf('main .card')).filter((text) => !covers.test(text));
      t.strictSame(unnamed, [], `#/${view}${query}`);
      t.ok(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'));
    }
  }
  await page.setViewportSize(SIZES[0]!);
});

t.test('a shard that accepts connections and never answers hides no other', async (t) => {
  await page.goto(`${base}/#/locks`);
  await page.getByText('1–50 of 83').first().waitFor();
  await shards.at('eu').stop(1);
  await page.getByText('1–50 of 81').first().waitFor();
  await page.locator('#up.critical').waitFor();
  t.equal(await textOf(page.locator('#up')), 'eu: not reached');
  await shards.at('eu').cont(1);
  await page.getByText('1–50 of 83').first().waitFor();
});

t.test('a shard that is down is named in the header and in each panel that lacks it', async (t) => {
  await shards.at('eu').kill(1);
  await page.goto(`${base}/#/`);
  await page.locator('#up.critical', { hasText: 'eu: not reached' }).waitFor();
  t.match(await textOf(page.locator('.verdict')), /Critical\s+eu: not reached/);
  t.match(await textOf(page.locator('#warnings')), 'The shard eu cannot be read');
  await page.locator('.tile', { hasText: /Leases\s*81\s*all shards except eu/ }).waitFor();
  await page.locator('[aria-label="Live events"]').getByText('all shards except eu').waitFor();
  await tab('Access').click();
  await page.locator('[aria-label=Principals]').getByText('all shards except eu').waitFor();
  await page.goto(`${base}/#/locks?lock=${encodeURIComponent(`${PREFIX}job`)}`);
  await page.getByText('The locks of the shard eu are not shown.').waitFor();
  await page.getByText('1–50 of 81').first().waitFor();
  await page.locator('#lock .problem', { hasText: 'the shard eu cannot be reached' }).waitFor();
  t.notMatch(await textOf(page.locator('#lock')), /free|Nobody is waiting/);
});

t.test('the header names the worst shard whichever is chosen', async (t) => {
  await page.goto(`${base}/#/shards?shard=main`);
  await row.getByText('not reached').waitFor();
  await page.locator('[data-shard=main]').getByText('active').waitFor();
  t.equal(await textOf(page.locator('#up.critical')), 'eu: not reached');
  await page.locator('#shard').selectOption('eu');
  t.match(await textOf(page.locator('#stale')), 'The shard eu cannot be read');
});

t.test('a record that a shard lacks is named, until the shard has it', async (t) => {
  await page.locator('#shard').selectOption('');
  await shards.json('auth', 'role', 'grant', 'late', 'read', '--prefix', '<i>jobs/');
  await page.locator('#differences li', { hasText: /eu lacks changes .*<i>jobs/ }).waitFor();
  await page.locator('[data-code=differs]', { hasText: 'from those of eu' }).waitFor();
  t.equal(await page.locator('#differences i').count(), 0, 'a prefix stays text');
  await shards.at('eu').restart(1);
  await page.getByText('The shards agree').waitFor();
  await page.locator('#up.good').waitFor();
});
