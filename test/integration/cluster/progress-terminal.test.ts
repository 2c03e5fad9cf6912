/** Long commands show their progress at a real terminal, and nowhere else. */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { BLOCK_ROWS } from '../../../src/ops/terminal/long-list.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { memberArguments, scratch } from '../../cluster/harness/restored-cluster.js';
import { compiledFile, projectFile } from '../../repo/paths.js';
import { findProgram } from './programs.js';

const ERASE = '\x1b[K';
const directory = scratch(t);
const cluster = await Cluster.start({ test: t, nodes: 1 });
const client = await connect({ endpoints: cluster.endpoints, deadlineMs: 60_000 });
t.teardown(() => client.close());
await Promise.all(['a', 'b', 'c'].map((name) => client.acquire(name, { ttlMs: 600_000 })));

/** Runs a line of sh in a pseudo terminal, and presses Ctrl-C if `pressAt` is shown. */
function atTerminal(line: string, pressAt = 'never shown') {
  const script = projectFile('test/cluster/python/press_control_c.py');
  const env = {
    ...process.env,
    TERM: 'xterm',
    HOLDFAST_ENDPOINTS: cluster.endpointList,
    NODE: process.execPath,
    PROGRAM: compiledFile('src/cli/main.ts'),
  };
  const command = line.replace('holdfast', '"$NODE" "$PROGRAM"');
  const words = [script, pressAt, 'sh', '-c', command];
  return new Promise<{ status: unknown; text: string; drawn: string[] }>((resolve) => {
    execFile(findProgram('python3', 'python3'), words, { env, cwd: directory }, (error, text) => {
      const drawn = text.split(ERASE).slice(0, -1);
      const lines = drawn.map((part) => part.slice(part.lastIndexOf('\r') + 1));
      resolve({ status: error?.code ?? 0, text, drawn: lines });
    });
  });
}

t.test('each command measures its steps, and erases the line before its result', async (t) => {
  const cases: readonly (readonly [string, RegExp])[] = [
    ['backup --to b', /^fetching the snapshot {2}\[#{20}\] {2}100% {2}(.+B) of \1$/],
    ['verify --backup b', /^loading the state .* 100%/],
    [
      `restore --copy --from b --to r ${memberArguments(3).join(' ')}`,
      /100% {2}3 of 3 directories$/,
    ],
    ['verify --folder r/node-1', /^replaying the log .* 100% {2}(\d+) of \1 entries$/],
    ['verify', /^node 1: reading the audit stream .*100% {2}4 of 4 events$/],
    [`verify --scrub --http ${new URL(cluster.httpUrl(1)).host}`, /^scrubbing the disks {2}\d/],
  ];
  for (const [words, wanted] of cases) {
    const { text, drawn } = await atTerminal(`holdfast ${words}`);
    t.ok(
      drawn.some((line) => wanted.test(line)),
      `${words}: ${JSON.stringify(drawn)}`,
    );
    t.equal(drawn.at(-1), '', 'the line is erased');
    t.match(text.slice(text.lastIndexOf(ERASE)), /cluster|no fault/);
  }
});

t.test('JSON, a pipe and a dumb terminal get none', async (t) => {
  const verify = 'holdfast verify --backup b';
  for (const line of [`${verify} --json`, `${verify} 2>&1 | cat`, `TERM=dumb ${verify}`]) {
    const { status, text } = await atTerminal(line);
    t.equal(status, 0);
    t.notMatch(text.replaceAll('\r\n', ''), /\p{Cc}|%/u, line);
  }
  const { drawn } = await atTerminal(`${verify} > report`);
  t.not(drawn.length, 0, 'standard error is still a terminal');
  t.notMatch(fs.readFileSync(path.join(directory, 'report'), 'utf8'), /\r|%/);
});

t.test('a narrow terminal gets lines that fit', async (t) => {
  const { drawn } = await atTerminal('stty cols 20; holdfast verify --backup b');
  t.ok(drawn.includes('loading the  100%'), JSON.stringify(drawn));
  t.ok(drawn.every((line) => line.length < 20));
});

t.test('a long list or stream shows progress, unless a pipe reads it', async (t) => {
  const names = Array.from({ length: BLOCK_ROWS }, (_, at) => `many/${at}`);
  await Promise.all(names.map((name) => client.acquire(name, { ttlMs: 600_000 })));
  const cases: readonly (readonly [string, RegExp])[] = [
    ['ls > locks', /^listing {2}10,000 locks$/],
    ['audit > events', /^reading the audit stream .* of 10,004 events$/],
    ['audit send --once --to sent --checkpoint point', /^delivering .* of 10,004 events$/],
  ];
  for (const [words, wanted] of cases) {
    const { drawn } = await atTerminal(`holdfast ${words}`);
    t.ok(
      drawn.some((line) => wanted.test(line)),
      `${words}: ${JSON.stringify(drawn)}`,
    );
    t.equal(drawn.at(-1), '', 'the line is erased');
  }
  t.equal((await atTerminal('holdfast ls | wc -l')).text.trim(), '10004');
});

t.test('Ctrl-C ends a backup at once, and leaves no backup and no terminal mode', async (t) => {
  const silent = net.createServer((socket) => socket.on('error', () => undefined).resume());
  await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve));
  t.teardown(() => silent.close());
  const peer = `127.0.0.1:${(silent.address() as net.AddressInfo).port}`;
  const line = `exec holdfast backup --to never --peers ${peer} --wait 10m`;
  const { status, text } = await atTerminal(line, 'waiting for a snapshot');
  t.equal(status, 256 - 2, 'it died of SIGINT');
  t.notMatch(text.replaceAll(ERASE, ''), '\x1b');
  t.notOk(fs.existsSync(path.join(directory, 'never')));
});
