/** A history directory that cannot have second names of the log's files: on a disk of its own. */

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { Cluster } from '../../cluster/harness/cluster.js';
import { EntryDriver } from '../../cluster/harness/entry-driver.js';

const WORDS = ['--snapshot-entries', '30', '--log-tail-entries', '0'];
let place = '';
const cluster = await Cluster.start({
  test: t,
  nodes: 1,
  nodeArguments: () => WORDS,
  prepareDirectory: (_nodeId, directory) => {
    place = path.join(directory, 'data', 'history');
    mkdirSync(place, { recursive: true });
    const words = ['-t', 'tmpfs', '-o', 'size=64m', 'tmpfs', place];
    execFileSync('mount', words);
  },
});
t.teardown(() => void spawnSync('umount', ['-l', place]));

t.test('a history that cannot be kept is reported, and the node serves on', async (t) => {
  const driver = await EntryDriver.open(cluster, 'entries');
  await driver.giveUntil('a cut of the log', async () => {
    return ((await cluster.status(1)).counters['log_base_index'] ?? 0) > 60;
  });
  driver.close();
  t.match(cluster.output(1), /history cannot be written/, 'it is told');
  await cluster.kill(1);
  await cluster.restart(1);
  await cluster.leader();
  t.pass('and it starts again');
});
