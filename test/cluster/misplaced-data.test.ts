/** A new cluster above a restored directory would count its tokens from 1 again. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { matchExactly } from '../repo/match-exactly.js';
import { Cli, runCli } from './harness/cli.js';
import { flagsOf, reserve, stop } from './harness/lone-node.js';
import { waitFor } from './harness/wait-for.js';

t.test('a data directory inside the data directory is never passed over', async (t) => {
  const directory = t.testdir();
  const restored = path.join(directory, 'restored');
  const inner = new Cli(t, [
    'serve',
    '--bootstrap',
    '--data',
    restored,
    ...flagsOf(await reserve()),
  ]);
  await waitFor('the node to serve', () => inner.out.includes('"serving"'));
  await stop(t, inner);
  const [at, other, data] = [await reserve(), await reserve(), path.join(directory, 'data')];
  const peers = [`--peers=1=${at.peer},2=${other.peer}`, '--node-id=1'];
  const serve = ['serve', '--data', data, ...flagsOf(at), ...peers];
  const waiting = new Cli(t, serve);
  await waitFor('the node to wait', () => /waiting for bootstrap.*restore/.test(waiting.out));
  fs.renameSync(restored, path.join(data, 'node-1'));
  const found = /node-1 is a data directory/;
  matchExactly(t, await runCli(t, ['init', '--data', data]), { status: 78, err: found });
  await stop(t, waiting);
  matchExactly(t, await runCli(t, serve), { status: 78, out: found });
  fs.renameSync(path.join(data, 'node-1'), path.join(directory, 'node-1'));
  fs.rmSync(data, { recursive: true });
  const alone = ['serve', '--data', directory, ...flagsOf(at)];
  matchExactly(t, await runCli(t, alone), { status: 78, out: found });
  const check = ['serve', '--check', '--data'];
  matchExactly(t, await runCli(t, [...check, directory]), { status: 78, err: found });
  matchExactly(t, await runCli(t, [...check, process.execPath]), {
    status: 78,
    err: /not a directory/,
  });
});
