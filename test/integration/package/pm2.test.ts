/** `holdfast lock` under the real PM2, with the flags of docs/operations/deploying.md. */
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { readPage } from '../../docs/markdown.js';
import { projectFile } from '../../repo/paths.js';
import { projectWith, run } from './project.js';

const PM2 = 'pm2@6.0.13';
const PATIENCE_MS = 120_000;
/** It logs its token and its signals, and exits once the file `end` exists. */
const WORKER = `#!/bin/sh
trap 'echo signal >> log; exit' INT TERM
echo "$HOLDFAST_TOKEN" >> log
until rm end 2> /dev/null; do sleep 0.1; done
exit 3
`;

t.test('PM2 runs a job, restarts it after its end, and stops it', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: 1 });
  const client = await connect({ endpoints: cluster.endpoints });
  t.teardown(() => client.close());
  const directory = await projectWith(t, [PM2]);
  const at = (name: string): string => path.join(directory, name);
  // PM2's daemon does not start if the path of its sockets has a space.
  const home = fs.mkdtempSync(path.join(tmpdir(), 'holdfast-pm2-'));
  t.teardown(() => fs.rmSync(home, { recursive: true, force: true }));
  const environment = {
    PM2_HOME: home,
    PM2_DISABLE_VERSION_CHECK: 'true',
    PM2_DISCRETE_MODE: 'true',
    PATH: `${at('node_modules/.bin')}:${process.env['PATH']}`,
    HOLDFAST_ENDPOINTS: cluster.endpointList,
    HOLDFAST_PROFILE: 'none',
  };
  const shell = (line: string): Promise<string> => run(directory, ['sh', '-c', line], environment);
  fs.symlinkSync(projectFile('src/cli/holdfast.mjs'), at('node_modules/.bin/holdfast'));
  fs.writeFileSync(at('worker'), WORKER, { mode: 0o755 });
  fs.writeFileSync(at('log'), '');
  const lines = (): string[] => fs.readFileSync(at('log'), 'utf8').split('\n').slice(0, -1);
  const [start = 'false'] = /^pm2 start .*/m.exec(readPage('docs/operations/deploying.md')) ?? [];
  try {
    await shell(start);
    await waitFor('the job', () => lines().length === 1 || null, PATIENCE_MS);
    fs.writeFileSync(at('end'), '');
    await waitFor('its next run', () => lines().length === 2 || null, PATIENCE_MS);
    const [first, second] = lines().map(Number);
    t.ok(Number(second) > Number(first), 'the second run has a new token');
    t.match(await shell('cat $PM2_HOME/pm2.log'), /\[worker:0\] exited with code \[3\]/);
    await shell('pm2 stop worker');
    t.strictSame(lines().slice(2), ['signal']);
    t.strictSame((await client.get('jobs/worker')).holders, [], 'the lock is released');
  } finally {
    await shell('pm2 kill');
  }
});
