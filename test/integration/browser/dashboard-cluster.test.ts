/** A follower's dashboard in headless Chromium, while the cluster loses one node after another. */
import { execFileSync } from 'node:child_process';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { colourProblems, launchBrowser, open, SIZES, textOf } from './browser.js';

const HOSTILE = "job'; echo RAN-$((6*7)); : 'x";

const nodeArguments = (nodeId: number) => [`--zone=${nodeId === 3 ? 'west' : 'east'}`];
const cluster = await Cluster.start({ test: t, nodes: 3, nodeArguments });
const leader = await cluster.leader();
const [own = 0, third = 0] = cluster.nodeIds.filter((nodeId) => nodeId !== leader);
const worker = await connect({ endpoints: cluster.endpoints, clientName: 'worker-7' });
await worker.acquire(HOSTILE, { ttlMs: 600_000 });
const browser = await launchBrowser(t);
const { page, problems } = await open(browser, cluster.httpUrl(own), { viewport: SIZES[0] });
const view = (name: string) => page.locator('header nav').getByText(name).click();
const row = (nodeId: number) => page.locator(`#nodes [data-node="${nodeId}"]`);
const warning = (code: string) => page.locator(`#warnings [data-code=${code}]`);

t.test('a follower shows every member, and the leader’s clients', async (t) => {
  await page.locator('#up').getByText('3 of 3 up').waitFor();
  await row(leader).getByText('leader').waitFor();
  await row(own).getByText('this node').waitFor();
  for (const nodeId of cluster.nodeIds) {
    t.match(await textOf(row(nodeId)), /[\d.]+[MGT]iB.*(east|west)\s+\d+\.\d+\.\d+/s);
  }
  await warning('zone_majority').getByText('Zone east').waitFor();
  await view('Locks');
  await page.locator('#locks').getByText('worker-7').waitFor();
  t.strictSame(problems, []);
});

t.test('without --dashboard-admin the page shows a command that is safe to paste', async (t) => {
  await page.locator('#locks').getByText(HOSTILE).click();
  const command = await page.locator('#read-only code').textContent();
  t.match(command, /^holdfast admin force-release .* --token \d+/);
  t.equal(await page.locator('#force').count(), 0);
  const script = `holdfast() { printf %s "$3"; }; ${command}`;
  t.equal(execFileSync('/bin/sh', ['-c', script], { encoding: 'utf8' }), HOSTILE);
});

t.test('it goes on when the leader is killed', async (t) => {
  await view('Overview');
  await page.waitForSelector('#live.good');
  await cluster.kill(leader);
  const next = await cluster.leaderOtherThan(leader);
  await page.locator('#leader').getByText(`node ${next} leads`).waitFor();
  await row(leader).getByText('down').waitFor();
  await warning('member_down').getByText(`node ${leader}.`).waitFor();
  await warning('no_failure_tolerated').getByText('One more failure').waitFor();
  t.equal(await textOf(page.locator('#up')), '2 of 3 up');
  await worker.withLock('live/two', () => undefined);
  await page.locator('#events').getByText('live/two').first().waitFor();
});

t.test('without a majority it shows the last locks, and says that they are old', async (t) => {
  await worker.close();
  const kept = await fetch(`${cluster.httpUrl(own)}/v1/locks/kept/acquire`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ ttl_ms: 600_000 }),
  });
  t.equal(kept.status, 200);
  await view('Locks');
  await page.locator('#locks').getByText('kept').waitFor();
  await cluster.kill(third);
  await warning('no_majority').waitFor();
  await page.reload();
  await page.locator('#up.critical').getByText('1 of 3 up').waitFor();
  await page.locator('#outdated').waitFor();
  await page.locator('#locks').getByText('kept').click();
  await page.locator('#lock').getByText('An explanation needs a leader.').waitFor();
  for (const colorScheme of ['light', 'dark'] as const) {
    await page.emulateMedia({ colorScheme });
    t.strictSame(await colourProblems(page, ['#up', '.notice.critical', '#outdated']), []);
  }
  await cluster.kill(own);
  await page.locator('#stale').getByText(`Node ${own} does not answer.`).waitFor();
});
