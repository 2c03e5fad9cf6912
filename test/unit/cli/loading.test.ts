/** Which files a command loads. Each command here fails on its input before it opens a socket. */

import { spawnSync } from 'node:child_process';
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { compiledFile } from '../../repo/paths.js';

interface Outcome {
  readonly status: number | null;
  readonly stderr: string;
  readonly files: readonly string[];
}

function run(t: Test, line: string, stdout: number | 'pipe' = 'pipe'): Outcome {
  const cwd = t.testdir({ empty: '' });
  const record = path.join(cwd, 'loads');
  const program = [
    '--import',
    compiledFile('test/repo/record-loads.ts'),
    compiledFile('src/cli/main.ts'),
  ];
  const { status, stderr } = spawnSync(process.execPath, [...program, ...line.split(' ')], {
    cwd,
    env: { HOLDFAST_PROFILE: 'none', HOLDFAST_TEST_LOADS: record },
    stdio: ['ignore', stdout, 'pipe'],
    encoding: 'utf8',
  });
  return { status, stderr, files: readFileSync(record, 'utf8').trimEnd().split('\n') };
}

function matching({ files }: Outcome, pattern: RegExp): string[] {
  return files.filter((file) => pattern.test(file)).sort();
}

const COMMAND_FILE = /^cli\/commands\/(?!loaders)/;

t.test('--version loads neither the parser nor a command', async (t) => {
  const version = run(t, '--version');
  t.equal(version.status, 0);
  t.strictSame(matching(version, /^commander\/|^cli\/(program|commands)/), []);
  t.ok(version.files.length <= 10, `${version.files.length} files`);
});

const skip = existsSync('/dev/full') ? false : 'there is no /dev/full';

t.test('--version reports that its output cannot be written', { skip }, async (t) => {
  const full = openSync('/dev/full', 'w');
  t.teardown(() => closeSync(full));
  const { status, stderr } = run(t, '--version', full);
  t.equal(status, 1);
  t.match(stderr, /^holdfast: SYSTEM: ENOSPC/);
});

for (const [line, file] of [
  ['lock --endpoints : a -- true', 'lock'],
  ['get --endpoints : a', 'get'],
  ['--json --endpoints : list', 'get'],
  ['status --endpoints :', 'status'],
] as const) {
  t.test(`${line} loads no other command and no part of a node`, async (t) => {
    const command = run(t, line);
    t.match(command.stderr, /USAGE.*--endpoints/);
    t.strictSame(matching(command, COMMAND_FILE), [`cli/commands/${file}.js`]);
    // The one file of storage reads credentials, and `status` compares tokens with the clock.
    const ofNode = matching(command, /^(core|replica|storage|gateway|guards|pino|lmdb)\//);
    const floors = line.startsWith('status') ? ['core/locks/revision-floors.js'] : [];
    t.strictSame(ofNode, [...floors, 'storage/small-file.js']);
  });
}

t.test('serve loads the server, but no client, guard, drill or other command', async (t) => {
  // A node reads its certificate first, so it ends before it listens on these addresses.
  const addresses = '--client 127.0.0.1:23001 --peer 127.0.0.1:23002 --http 127.0.0.1:23003';
  const tls = '--tls-cert empty --tls-key empty --tls-ca empty';
  const serve = run(t, `serve --data data ${tls} ${addresses}`);
  t.equal(serve.status, 78);
  t.ok(serve.files.includes('server/start-node.js'));
  t.strictSame(matching(serve, COMMAND_FILE), ['cli/commands/serve.js']);
  t.strictSame(matching(serve, /^(client\/(lease|session|shards)|guards|ops\/drills)\//), []);
  t.equal(matching(serve, /^@opentelemetry\//).length, 0, 'without a collector, no tracing');
});

t.test('--help loads neither the client nor the logger', async (t) => {
  const help = run(t, '--help');
  t.equal(help.status, 0);
  t.strictSame(matching(help, /^(client\/client|pino\/pino)\.js$/), []);
});
