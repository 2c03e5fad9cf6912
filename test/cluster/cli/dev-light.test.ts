/** `holdfast dev --nodes 1|3`. */
import { existsSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { withLocalDefaults } from '../../../src/cli/local-defaults.js';
import type { CommandInput } from '../../../src/ops/terminal/command.js';
import { ExitCode } from '../../../src/ops/terminal/exit-codes.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { Cli, runCli } from '../harness/cli.js';
import { startDev } from '../harness/dev-run.js';
import { reserveBasePort } from '../harness/ports.js';
import { childrenOf } from '../harness/process-state.js';

t.test('one node grants locks, and starts again as one node with its data', async (t) => {
  const directory = path.join(t.testdir({}), 'data');
  const port = await reserveBasePort();
  const first = await startDev(t, directory, port, ['--nodes', '1', '--http-prefix', 'locks']);
  t.match(first.out, `leader 1  clients 127.0.0.1:${port + 1}  http`);
  const tokenOf = async (): Promise<number> => {
    const words = ['lock', 'a', '--endpoints', `127.0.0.1:${port + 1}`, '--', 'printenv'];
    return Number((await runCli(t, [...words, 'HOLDFAST_TOKEN'])).out);
  };
  const before = await tokenOf();
  t.equal((await fetch(`http://127.0.0.1:${port + 101}/locks/readyz`)).status, 200);
  first.signal('SIGINT');
  t.equal((await first.ended).status, 0, first.err);

  const other = new Cli(t, ['dev', '--data', directory, '--base-port', `${port}`, '--nodes', '3']);
  matchExactly(t, await other.ended, { status: ExitCode.Usage, err: /has a cluster of 1, not 3/ });

  const ballast = path.join(directory, 'node-1', 'ballast');
  writeFileSync(ballast, 'left by a version whose dev clusters had one');
  const second = await startDev(t, directory, port);
  t.equal(childrenOf(second.child.pid ?? 0).length, 1);
  t.ok(before > 0 && (await tokenOf()) > before, 'tokens go on rising');
  t.notOk(existsSync(ballast));
  second.signal('SIGINT');
  await second.ended;
});

t.test('three nodes: commands that ask every node default to those three', async (t) => {
  const port = await reserveBasePort();
  const dev = await startDev(t, path.join(t.testdir({}), 'data'), port, ['--nodes', '3']);
  t.equal(childrenOf(dev.child.pid ?? 0).length, 3);
  delete process.env['HOLDFAST_ENDPOINTS'];
  const inputOf = (given: Record<string, string>) =>
    withLocalDefaults(
      { text: (name: string) => given[name], flag: (_name: string) => false } as CommandInput,
      port,
    );
  const listAt = (base: number): string => [1, 2, 3].map((n) => `127.0.0.1:${base + n}`).join();
  const input = await inputOf({ http: 'given:1' });
  const texts = ['endpoints', 'http'].map((name) => input.text(name));
  t.strictSame(texts, [listAt(port), 'given:1']);
  t.equal((await inputOf({ endpoints: 'named:1' })).text('http'), undefined);
  dev.signal('SIGINT');
  await dev.ended;
});

t.test('another number of nodes is refused before anything is made', async (t) => {
  const directory = path.join(t.testdir({}), 'data');
  const port = String(await reserveBasePort());
  const end = await runCli(t, ['dev', '--data', directory, '--base-port', port, '--nodes', '2']);
  matchExactly(t, end, { status: ExitCode.Usage, err: /--nodes: give 1, 3 or 5, not '2'/ });
  t.notOk(existsSync(directory));
});
