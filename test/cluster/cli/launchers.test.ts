/** The command works inside a launcher, such as PM2's, that changes its process. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import t, { type Test } from 'tap';
import { compiledFile } from '../../repo/paths.js';
import { Cluster } from '../harness/cluster.js';

const cluster = await Cluster.start({ test: t, nodes: 1 });
const MAIN = pathToFileURL(compiledFile('src/cli/main.ts'));

/** Runs `job` under a lock, after the launcher's `line`. RAW has a byte that is not UTF-8. */
async function launch(t: Test, line: string, job: string): Promise<[number, string]> {
  const directory = t.testdir({ 'launcher.mjs': `${line}\nawait import('${MAIN}');` });
  const lock = [path.join(directory, 'launcher.mjs'), 'lock', 'a', '--', 'sh', '-c', job];
  const words = ['-c', `RAW=$(printf '\\377') exec "$@"`, 'sh', process.execPath, ...lock];
  const env = { ...process.env, HOLDFAST_ENDPOINTS: cluster.endpointList };
  const child = spawn('sh', words, { env, stdio: ['ignore', 'pipe', 'ignore', 'ipc'] });
  t.teardown(() => void child.kill('SIGKILL'));
  const [[status], out] = await Promise.all([once(child, 'exit'), text(child.stdout!)]);
  return [status, out];
}

for (const [what, line] of Object.entries({
  'sets the title': "process.title = 'node holdfast';",
  'listens on its channel': "process.on('message', () => {});",
  'keeps a timer': 'setInterval(() => {}, 1000);',
})) {
  t.test(`the job runs, and its exit code is passed on, if the launcher ${what}`, async (t) => {
    t.strictSame(await launch(t, line, 'echo ran; exit 3'), [3, 'ran\n']);
  });
}

t.test('arguments that the launcher has changed count', async (t) => {
  const line = "process.argv.splice(-1, 1, 'echo new');";
  t.strictSame(await launch(t, line, 'echo old'), [0, 'new\n']);
});

t.test('so do variables', async (t) => {
  t.strictSame(await launch(t, "process.env.RAW = 'new';", 'echo "$RAW"'), [0, 'new\n']);
});

t.test('the job does not get the channel', async (t) => {
  t.strictSame(await launch(t, '', '[ -e /dev/fd/3 ] || echo closed'), [0, 'closed\n']);
});
