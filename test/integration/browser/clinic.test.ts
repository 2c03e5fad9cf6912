/** The reports that `npm run profile` makes with Clinic.js, from one node under load. */
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Page } from 'playwright-core';
import t, { type Test } from 'tap';
import { profileCluster } from '../../../loadtest/profiler/profile-cluster.js';
import { localNodes } from '../../../src/ops/local-cluster/layout.js';
import { reserveBasePort } from '../../cluster/harness/ports.js';
import { launchBrowser, open, SIZES, textOf } from './browser.js';

async function profile(kind: string, directory: string): Promise<void> {
  const nodes = localNodes(directory, await reserveBasePort(), 1);
  await profileCluster(kind, directory, nodes, { seconds: 1, inflight: 64 });
}

async function openReport(t: Test, kind: string): Promise<Page> {
  const directory = t.testdir();
  await profile(kind, directory);
  const report = fs.readdirSync(directory).find((name) => name.endsWith('.html')) ?? '';
  const url = pathToFileURL(path.join(directory, report)).href;
  return (await open(await launchBrowser(t), url, { viewport: SIZES[0], offline: true })).page;
}

t.test('the report of doctor draws the samples of a node', async (t) => {
  const page = await openReport(t, 'doctor');
  for (const graph of ['cpu', 'memory', 'delay', 'handles']) {
    const line = await page.locator(`#graph-${graph} path.line`).first().getAttribute('d');
    t.match(line, /^M[\d.,]+(L[\d.,]+){2}/, graph);
  }
});

t.test('the report of flame shows the functions of the main thread', async (t) => {
  const page = await openReport(t, 'flame');
  t.match(await textOf(page.locator('#selection-controls')), /hottest frame, of [1-9]/);
  t.match(await page.content(), /runTurn [^"]*replica\/turn\.js/);
});

for (const [when, script] of [
  ['before the node starts', 'exit 3'],
  ['after the node has run', 'until [ "$1" = --dest ]; do shift; done; shift 3; "$@"; exit 3'],
]) {
  t.test(`a profiler that fails ${when} fails the run`, async (t) => {
    const directory = t.testdir();
    fs.writeFileSync(path.join(directory, 'npm'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    const { PATH } = process.env;
    process.env['PATH'] = `${directory}${path.delimiter}${PATH}`;
    t.teardown(() => Object.assign(process.env, { PATH }));
    await t.rejects(profile('doctor', directory), /node 1 or its profiler ended with 3/);
  });
}
