/** The dashboard below a path prefix of nginx, whose default settings pass no WebSocket. */
import t from 'tap';
import { Cluster } from '../../cluster/harness/cluster.js';
import { HttpClient } from '../../cluster/harness/http-client.js';
import { reservePorts } from '../../cluster/harness/ports.js';
import { startNginx, withDefaults } from '../http/proxy.js';
import { launchBrowser, open } from './browser.js';

t.test('the dashboard loads, shows a lock and is live', async (t) => {
  const [port = 0] = await reservePorts(1);
  const flags = [
    '--http-name=holdfast',
    `--http-name=127.0.0.1:${port}`,
    '--http-prefix=/holdfast',
  ];
  const cluster = await Cluster.start({ test: t, nodes: 3, nodeArguments: () => flags });
  const base = `${await startNginx(t, cluster, port, withDefaults)}/holdfast`;
  const { page, problems } = await open(await launchBrowser(t), `${base}/`, {});
  await page.waitForSelector('#live.good');
  const client = new HttpClient();
  t.teardown(() => client.close());
  const body = { ttl_ms: 600_000, metadata: 'worker-7', request_id: 'a' };
  await client.post(`${base}/v1/locks/jobs%2Fnightly/acquire`, body);
  await page.locator('#up').getByText('3 of 3 up').waitFor();
  await page.locator('#events').getByText('jobs/nightly').click();
  await page.reload();
  await page.locator('#holder').getByText('worker-7').waitFor();
  await page.locator('#explain').getByText('Somebody holds it').waitFor();
  const others = problems.filter((problem) => !problem.includes('WebSocket'));
  t.strictSame(others, []);
});
