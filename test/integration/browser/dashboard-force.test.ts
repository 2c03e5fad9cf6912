/** The form for a forced release, with slow and lost answers, on a node of `holdfast dev`. */
import path from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { Cli } from '../../cluster/harness/cli.js';
import { readyLines, startDev } from '../../cluster/harness/dev-run.js';
import { reserveBasePort } from '../../cluster/harness/ports.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { holdRequest, launchBrowser, SIZES, shortenPauses, textOf } from './browser.js';

const LONG = { ttlMs: 600_000 };
const FORCE = '**/force-release';

const directory = t.testdir({});
const port = await reserveBasePort();
const dev = await startDev(t, path.join(directory, 'flag'), port, [
  '--nodes=1',
  '--dashboard-admin',
]);
if (readyLines(dev).length === 0) throw new Error(`dev did not start: ${dev.err}`);
const base = `http://127.0.0.1:${port + 101}`;
const endpoints = [`127.0.0.1:${port + 1}`];
const first = await connect({ endpoints, clientName: 'worker-1' });
const second = await connect({ endpoints, clientName: '<i>worker-2</i>' });
const browser = await launchBrowser(t);
const page = await browser.newPage({ viewport: SIZES[0]! });
await shortenPauses(page);
const submit = page.locator('#force-form .danger');
t.teardown(async () => {
  await Promise.all([first.close(), second.close()]);
  dev.signal('SIGINT');
  await dev.ended;
});

async function openForm(name: string): Promise<void> {
  await page.goto(`${base}/#/locks?lock=${name}`);
  await page.locator('#lock-name').getByText(name).waitFor();
  await page.locator('#force').click();
  await page.getByLabel('Your name').fill('me');
  await page.getByLabel('Reason').fill('stuck');
}

t.test('a blank name or reason is not enough', async (t) => {
  await first.acquire('blank', LONG);
  await openForm('blank');
  for (const label of ['Your name', 'Reason']) {
    await page.getByLabel(label).fill('  ');
    t.equal(await submit.isDisabled(), true, label);
    await page.getByLabel(label).fill('x');
  }
  t.equal(await submit.isDisabled(), false);
});

t.test('a sent request cannot be cancelled, and its answer names its own token', async (t) => {
  const { token } = await first.acquire('slow', LONG);
  await openForm('slow');
  const held = holdRequest(page, FORCE);
  await submit.click();
  const letGo = await held;
  t.equal(await page.getByRole('button', { name: 'Cancel' }).isDisabled(), true);
  t.equal(await submit.isDisabled(), true);
  t.match(await textOf(page.locator('#force-form')), 'Waiting for the answer');
  await letGo();
  t.match(await textOf(page.locator('#forced')), `Token ${token} is ended`);
  const next = await second.acquire('slow', LONG);
  await page.locator('#holder').getByText('worker-2').waitFor();
  await page.locator('#again').click();
  await page.locator('#force').click();
  t.match(await textOf(submit), `Release token ${next.token} by force`);
  t.equal(await page.locator('#forced').count(), 0);
});

t.test('a changed holder is explained, and the next attempt is a new request', async (t) => {
  const lease = await first.acquire('changed', LONG);
  await openForm('changed');
  await lease.release();
  const next = await second.acquire('changed', LONG);
  await submit.click();
  t.match(await textOf(page.locator('#problem')), `Token ${lease.token} no longer holds this lock`);
  await page.locator('#holder').getByText('worker-2').waitFor();
  await page.locator('#force').click();
  await page.getByLabel('Reason').fill('still stuck');
  await submit.click();
  t.match(await textOf(page.locator('#forced')), `Token ${next.token} is ended`);
});

t.test('after a lost answer, a retry repeats the request and gets its result', async (t) => {
  const { token } = await first.acquire('lost', LONG);
  await openForm('lost');
  await page.route(FORCE, (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await submit.click();
  t.match(await textOf(page.locator('#problem')), 'may have taken effect');
  t.equal(await page.getByLabel('Reason').isEditable(), false);
  await submit.click();
  t.match(await textOf(page.locator('#forced')), `Token ${token} is ended`);
});

t.test('after a refusal, the corrected request has a new key', async (t) => {
  await first.acquire('refused', LONG);
  await openForm('refused');
  const keyOfSubmit = async (): Promise<string | undefined> => {
    const [request] = await Promise.all([page.waitForRequest(FORCE), submit.click()]);
    return request.headers()['idempotency-key'];
  };
  // The limit of a name counts bytes.
  await page.getByLabel('Your name').fill('é'.repeat(100));
  const refusedKey = await keyOfSubmit();
  await page.locator('#problem').getByText('BAD_REQUEST').waitFor();
  await page.getByLabel('Your name').fill('me');
  t.not(await keyOfSubmit(), refusedKey);
  await page.locator('#forced').waitFor();
});

t.test('the choice among readers names their clients', async (t) => {
  const shared = { ...LONG, mode: 'shared' } as const;
  const leases = [await first.acquire('read', shared), await second.acquire('read', shared)];
  await openForm('read');
  t.strictSame(await page.locator('#force-form option').allTextContents(), [
    `Token ${leases[0]?.token} worker-1`,
    `Token ${leases[1]?.token} <i>worker-2</i>`,
    'All holders and delays',
  ]);
});

t.test('dev also reads HOLDFAST_DASHBOARD_ADMIN, and refuses a bad value', async (t) => {
  const other = await reserveBasePort();
  const data = path.join(directory, 'variable');
  const words = ['dev', '--nodes=1', `--data=${data}`, `--base-port=${other}`];
  const cli = new Cli(t, words, { HOLDFAST_DASHBOARD_ADMIN: 'yes' });
  await waitFor('the ready line', () => readyLines(cli).length > 0, 120_000);
  await page.goto(`http://127.0.0.1:${other + 101}`);
  t.equal(await page.locator('#app').getAttribute('data-admin'), 'yes');
  const refused = await new Cli(t, words, { HOLDFAST_DASHBOARD_ADMIN: 'maybe' }).ended;
  t.match(refused.err, /HOLDFAST_DASHBOARD_ADMIN.*give true or false, not 'maybe'/);
  cli.signal('SIGINT');
  await cli.ended;
});
