import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import path from 'node:path';
import t from 'tap';
import { readStatus } from '../../../src/ops/cluster/node-status.js';
import { ExitCode } from '../../../src/ops/terminal/exit-codes.js';
import { Cli } from '../harness/cli.js';
import { diskBytesOf, readyLines, startDev } from '../harness/dev-run.js';
import { reserveBasePort } from '../harness/ports.js';
import { childrenOf, isAlive } from '../harness/process-state.js';
import { waitFor } from '../harness/wait-for.js';

function logOf(directory: string, nodeId: number): string {
  return readFileSync(path.join(directory, 'logs', `node-${nodeId}.log`), 'utf8');
}

function nodePids(cli: Cli): number[] {
  return childrenOf(cli.child.pid ?? 0);
}

/** The ready line needs a majority only: the log of another node may still be empty. */
async function waitForEntries(port: number, nodeId: number): Promise<void> {
  await waitFor(`node ${nodeId} to have entries`, async () => {
    const status = await readStatus({ host: '127.0.0.1', port: port + nodeId }, 2_000);
    return status.appliedIndex > 0;
  });
}

t.test('one ready line, Ctrl-C ends all five, a restart bootstraps nothing', async (t) => {
  const directory = path.join(t.testdir({}), 'data');
  const port = await reserveBasePort();
  const first = await startDev(t, directory, port);
  t.equal(first.out.trim().split('\n').length, 1, first.err);
  const addresses = [1, 2, 3, 4, 5].map((id) => `127.0.0.1:${port + id}`).join(',');
  t.match(
    first.out,
    new RegExp(`^holdfast: cluster ready {2}leader [1-5] {2}clients ${addresses} `),
  );
  t.notOk(existsSync(path.join(directory, 'founding')));
  await waitFor('every node to look at its disk', () =>
    [1, 2, 3, 4, 5].every((nodeId) =>
      logOf(directory, nodeId).includes('the disk has enough free space'),
    ),
  );
  t.ok(diskBytesOf(directory) < 50e6, `${diskBytesOf(directory)} bytes on disk`);
  const pids = nodePids(first);
  t.equal(pids.length, 5);
  first.signal('SIGINT');
  t.equal((await first.ended).status, 0, first.err);
  for (const pid of pids) t.notOk(isAlive(pid));

  const clusterOf = (nodeId: number): string | undefined => {
    return [...logOf(directory, nodeId).matchAll(/"cluster":"([0-9a-f]{32})"/g)].at(-1)?.[1];
  };
  const before = clusterOf(1);
  const second = await startDev(t, directory, port);
  t.equal(readyLines(second).length, 1, second.err);
  t.equal(clusterOf(1), before);

  const [victim = 0] = nodePids(second);
  process.kill(victim, 'SIGKILL');
  await waitFor('the report', () => second.err.includes('ended by SIGKILL'));
  t.match(
    second.err,
    /NODE_ENDED: node [1-5] ended by SIGKILL\. It is not restarted: .* Its log: .*node-[1-5]\.log/,
  );
  second.signal('SIGTERM');
  t.equal((await second.ended).status, ExitCode.Refused, 'a dead node is not hidden');
});

t.test('kill -9 of the supervisor ends the nodes', async (t) => {
  const directory = path.join(t.testdir({}), 'data');
  const cli = await startDev(t, directory, await reserveBasePort(), ['--nodes', '3']);
  t.equal(readyLines(cli).length, 1, cli.err);
  const pids = nodePids(cli);
  t.equal(pids.length, 3);
  cli.signal('SIGKILL');
  await waitFor('all nodes to end', () => !pids.some(isAlive));
});

t.test('too many empty directories: refused, and nothing is started', async (t) => {
  const directory = path.join(t.testdir({}), 'data');
  mkdirSync(path.join(directory, 'node-1', 'something'), { recursive: true });
  const port = String(await reserveBasePort());
  const cli = new Cli(t, ['dev', '--data', directory, '--base-port', port]);
  const { status, err } = await cli.ended;
  t.equal(status, ExitCode.Configuration);
  t.match(err, /FOLDER_WIPED: restore node-2, .*no majority/);
  t.notOk(existsSync(path.join(directory, 'logs')));
});

t.test('what can be found wrong before a node starts is said by dev itself', async (t) => {
  const directory = path.join(t.testdir({ file: '' }), 'data');
  const port = String(await reserveBasePort());
  const cases: readonly (readonly [readonly string[], number, RegExp])[] = [
    [
      ['--data', `${directory}/../file/x`],
      ExitCode.Configuration,
      /FOLDER_UNUSABLE: --data: .*ENOTDIR/,
    ],
    [['--data', '/proc/nc'], ExitCode.Configuration, /FOLDER_UNUSABLE: --data: .*\/proc\/nc/],
    [
      ['--data', directory, '--setting', 'foo=1'],
      ExitCode.Usage,
      /USAGE: --setting: .*Names: lease/,
    ],
  ];
  for (const [words, wanted, message] of cases) {
    const { status, err } = await new Cli(t, ['dev', '--base-port', port, ...words]).ended;
    t.equal(status, wanted, err);
    t.match(err, message);
    t.equal(err.trim().split('\n').length, 1, 'one line');
  }
});

t.test(
  'a lost state record and an emptied directory: the others serve, both are told',
  async (t) => {
    const directory = path.join(t.testdir({}), 'data');
    const port = await reserveBasePort();
    const first = await startDev(t, directory, port);
    t.equal(readyLines(first).length, 1, first.err);
    await waitForEntries(port, 3);
    const busy = new Cli(t, [
      'dev',
      '--data',
      directory,
      '--base-port',
      String(await reserveBasePort()),
    ]);
    t.match((await busy.ended).err, /FOLDER_IN_USE: stop process \d+ first/);
    first.signal('SIGINT');
    // The second one comes at once, as from npm.
    first.signal('SIGINT');
    const end = await first.ended;
    t.equal(end.status, 0, end.err);
    rmSync(path.join(directory, 'node-3', 'state'), { recursive: true });
    rmSync(path.join(directory, 'node-4'), { recursive: true });
    const second = await startDev(t, directory, port);
    t.equal(readyLines(second).length, 1, second.err);
    await waitFor('the report', () => second.err.includes('NODE_ENDED: node 3'));
    t.match(second.err, /NODE_ENDED: node 4 is not started: .*a wiped node returns only by/);
    t.match(second.err, /NODE_ENDED: node 3 ended with status 74: .*member replace/);
    t.equal(nodePids(second).length, 3);
    second.signal('SIGINT');
    t.equal((await second.ended).status, ExitCode.Refused, 'a lost node is not hidden');
  },
);

t.test('a node whose log is damaged throughout is told, and the others serve', async (t) => {
  const directory = path.join(t.testdir({}), 'data');
  const port = await reserveBasePort();
  const first = await startDev(t, directory, port, ['--nodes', '3']);
  await waitForEntries(port, 3);
  first.signal('SIGINT');
  await first.ended;
  const log = path.join(directory, 'node-3', 'log');
  const [segment = ''] = readdirSync(log).sort();
  const file = path.join(log, segment, 'data.mdb');
  const bytes = readFileSync(file);
  // Beyond the two meta pages, which are checked before the file is mapped.
  for (let at = 8_192; at < 122_880; at += 64) bytes.fill(0xa5, at, at + 16);
  writeFileSync(file, bytes);
  const second = await startDev(t, directory, port);
  t.equal(readyLines(second).length, 1, second.err);
  await waitFor('the report', () => second.err.includes('NODE_ENDED: node 3'));
  t.match(second.err, /node 3 ended .*member replace/);
  second.signal('SIGINT');
  await second.ended;
});

t.test('a port that is taken is 78, and nothing is started', async (t) => {
  const directory = path.join(t.testdir({}), 'data');
  const server = createServer();
  t.teardown(() => server.close());
  const port = await reserveBasePort();
  await new Promise<void>((resolve) => {
    server.listen(port + 203, '127.0.0.1', () => resolve());
  });
  const cli = new Cli(t, ['dev', '--data', directory, '--base-port', String(port)]);
  const { status, out, err } = await cli.ended;
  t.equal(status, ExitCode.Configuration, err);
  t.equal(out, '');
  t.match(err, new RegExp(`PORT_TAKEN: cannot listen on 127.0.0.1:${port + 203} `));
  t.notOk(existsSync(directory));
});
