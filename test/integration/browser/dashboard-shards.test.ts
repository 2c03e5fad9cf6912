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

t.test('a shard that is down is shown as such', async (t) => {
  await shards.at('eu').kill(1);
  await tab('Shards').click();
  await row.getByText('not reached').waitFor();
  t.match(await textOf(page.locator('#stale')), 'The shard eu cannot be read');
  await page.locator('[data-shard=main]').getByText('active').waitFor();
});
