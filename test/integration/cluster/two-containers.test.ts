/** A data directory in use is closed to a process in other PID and network namespaces. */

import { spawnSync } from 'node:child_process';
import t from 'tap';
import { Cluster } from '../../cluster/harness/cluster.js';
import { compiledFile } from '../../repo/paths.js';
import { findProgram } from './programs.js';

const cluster = await Cluster.start({ test: t, nodes: 1 });
const directory = cluster.dataDirectory(1);

function inContainer(...words: string[]) {
  const namespaces = ['--net', '--pid', '--fork', '--mount-proc', '--kill-child'];
  const command = [process.execPath, compiledFile('src/cli/main.ts'), ...words];
  const { status, stdout, stderr } = spawnSync(
    findProgram('unshare', 'util-linux'),
    [...namespaces, ...command],
    { encoding: 'utf8', input: '', timeout: 120_000, killSignal: 'SIGKILL' },
  );
  return { status, text: stdout + stderr };
}

t.test('a second node is refused, and the first one keeps its directory', async (t) => {
  const [client, peer] = [cluster.endpoint(1), cluster.peerEndpoint(1)];
  const { status, text } = inContainer(
    ...['serve', '--node-id', '1', '--data', directory, '--client', client, '--peer', peer],
    ...['--clients', `1=${client}`, '--peers', `1=${peer}`, '--unsafe-storage'],
  );
  t.match(text, /FOLDER_LOCKED.*Stop the process of another container or host first/);
  t.not(status, 0);
  t.equal((await cluster.status(1)).isServing, true);
});

t.test('verify and repair are refused while the node runs, but not after kill -9', async (t) => {
  for (const command of ['verify', 'repair']) {
    t.match(inContainer(command, '--folder', directory).text, /FOLDER_IN_USE/);
  }
  await cluster.kill(1);
  t.match(inContainer('repair', '--folder', directory).text, /nothing to repair/);
  await cluster.restart(1);
  t.equal(await cluster.leader(), 1);
});
