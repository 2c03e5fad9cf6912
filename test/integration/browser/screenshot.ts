/**
 * Makes docs/images/dashboard.png from a real cluster under a small load.
 *
 *     node src/tools/exec.mjs test/integration/browser/screenshot.ts [NODES]
 */
import { setTimeout as delay } from 'node:timers/promises';
import { Cluster } from '../../cluster/harness/cluster.js';
import { projectFile } from '../../repo/paths.js';
import { open, startBrowser } from './browser.js';
import { startWorkload } from './workload.js';

/** The time that fills the charts. */
const WATCH_MS = 68_000;

const nodes = Number(process.argv[2] ?? 3);
const nodeArguments = (nodeId: number) => [`--zone=zone-${'abc'[(nodeId - 1) % 3]}`];
const cluster = await Cluster.start({ nodes, nodeArguments, hasBallast: false });
try {
  const stop = await startWorkload(cluster.endpoints, 10_000);
  await using browser = await startBrowser();
  const viewport = { width: 1_440, height: 900 };
  const { page } = await open(browser, cluster.httpUrl(1), { viewport });
  await delay(WATCH_MS);
  await page.screenshot({ path: projectFile('docs/images/dashboard.png'), fullPage: true });
  await stop();
} finally {
  await cluster.close();
}
