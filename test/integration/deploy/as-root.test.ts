/** A command that root runs on a service's files leaves them usable by the service's user. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import t from 'tap';
import { replaceFile } from '../../../src/storage/replace-file.js';
import { Cli, runCli } from '../../cluster/harness/cli.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { takeSnapshots } from '../../cluster/harness/compact.js';
import { waitFor } from '../../cluster/harness/wait-for.js';

const SERVICE = 65_534;
const PATIENCE_MS = 120_000;
const scratch = fs.mkdtempSync(path.join(tmpdir(), 'holdfast-as-root-'));
t.teardown(() => fs.rmSync(scratch, { recursive: true, force: true }));
const cluster = await Cluster.start({ test: t, nodes: 3 });

function giveToService(location: string): string {
  execFileSync('chown', ['-R', `${SERVICE}:${SERVICE}`, location]);
  return location;
}

function serviceDirectory(): string {
  return giveToService(fs.mkdtempSync(path.join(scratch, 'service-')));
}

/** What the service does not own, relative to `directory`. */
function foreignIn(directory: string): string[] {
  const names = fs.readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return names.filter((name) => fs.lstatSync(path.join(directory, name)).uid !== SERVICE).sort();
}

async function holdfast(...words: string[]): Promise<string> {
  const { status, out, err } = await runInProcess(words);
  if (status !== 0) throw new Error(`${words.join(' ')} ended with ${status}: ${out}${err}`);
  return out + err;
}

const ENDPOINTS = ['--endpoints', cluster.endpointList];
await holdfast('admin', 'disable', 'a', '--reason', 'an event', ...ENDPOINTS);

t.test('a renewed certificate keeps its owner, and a node gets no key but its own', async (t) => {
  const directory = serviceDirectory();
  await holdfast('certs', 'init', '--dir', directory, '--node', '1=db-1', '--client', 'admin');
  t.strictSame(foreignIn(directory), ['ca.key', 'client-admin.crt', 'client-admin.key']);
  fs.chownSync(directory, 0, 0);
  await holdfast('certs', 'node', '1', '--dir', directory, '--force');
  t.strictSame(foreignIn(directory), ['ca.key', 'client-admin.crt', 'client-admin.key']);
});

t.test('a master key and a file of marks get the owner of their directory', async (t) => {
  const directory = serviceDirectory();
  await holdfast('key', 'generate', path.join(directory, 'master.key'));
  await holdfast('guard', 'migrate', '--sqlite', path.join(directory, 'marks.db'));
  t.strictSame(foreignIn(directory), []);
});

t.test('a directory that all users share gets nothing', async (t) => {
  const directory = serviceDirectory();
  fs.chmodSync(directory, 0o1777);
  await holdfast('key', 'generate', path.join(directory, 'master.key'));
  t.strictSame(foreignIn(directory), ['master.key']);
});

t.test('the files of audit send get the owner of their directory', async (t) => {
  const directory = serviceDirectory();
  const files = ['to', 'checkpoint', 'metrics'].map((name) => `--${name}=${directory}/${name}`);
  const { status, err } = await runCli(t, ['audit', 'send', '--once', ...files, ...ENDPOINTS]);
  t.equal(status, 0, err);
  t.strictSame(fs.readdirSync(directory).sort(), ['checkpoint', 'metrics', 'to']);
  t.strictSame(foreignIn(directory), []);
});

t.test('so do a backup and the data directories of a restore', async (t) => {
  const directory = serviceDirectory();
  const backup = path.join(directory, 'backups/monday');
  await holdfast('backup', '--to', backup, ...ENDPOINTS);
  t.strictSame(foreignIn(directory), []);
  const empty = serviceDirectory();
  await holdfast(
    'restore',
    '--from',
    backup,
    '--to',
    empty,
    '--peers',
    '1=127.0.0.1:23601',
    '--copy',
  );
  t.equal(fs.statSync(empty).uid, SERVICE);
  t.strictSame(foreignIn(empty), []);
});

t.test('repair gives nothing away in a directory that is not a node’s', async (t) => {
  const directory = serviceDirectory();
  fs.mkdirSync(path.join(directory, 'log'));
  fs.writeFileSync(path.join(directory, 'ca.key'), '', { mode: 0o600 });
  await runInProcess(['repair', '--folder', directory, ...ENDPOINTS]);
  t.strictSame(foreignIn(directory), ['ca.key', 'log']);
});

const follower = await cluster.follower();
const data = cluster.dataDirectory(follower);

t.test('a node that root has run leaves its files to the owner of the directory', async (t) => {
  fs.chownSync(data, SERVICE, SERVICE);
  await cluster.terminate(follower);
  t.strictSame(foreignIn(data), []);
});

t.test('so does repair, and it follows no link out of the directory', async (t) => {
  giveToService(data);
  fs.rmSync(path.join(data, 'log'), { recursive: true });
  const outside = fs.mkdtempSync(path.join(scratch, 'outside-'));
  for (const name of ['hard', 'soft']) fs.writeFileSync(path.join(outside, name), '');
  fs.symlinkSync(outside, path.join(data, 'soft'));
  fs.linkSync(path.join(outside, 'hard'), path.join(data, 'hard'));
  const repair = new Cli(t, ['repair', '--folder', data, ...ENDPOINTS]);
  await waitFor('the repair to wait', () => repair.err.includes('waiting for a'), PATIENCE_MS);
  await takeSnapshots(cluster, cluster.runningIds);
  t.match((await repair.ended).out, /start the node/);
  t.strictSame(foreignIn(outside), ['hard', 'soft']);
  for (const name of ['hard', 'soft']) fs.rmSync(path.join(data, name));
  await holdfast('verify', '--folder', data);
  t.strictSame(foreignIn(data), []);
});

t.test('repair gives back files that already belong to root', async (t) => {
  execFileSync('chown', ['-R', '0:0', path.join(data, 'log')]);
  const link = path.join(scratch, 'link');
  fs.symlinkSync(data, link);
  t.match(await holdfast('repair', '--folder', link, ...ENDPOINTS), /nothing to repair/);
  t.strictSame(foreignIn(data), []);
});

t.test('unsafe-recover leaves nothing of root’s in a survivor or in its result', async (t) => {
  fs.rmSync(path.join(giveToService(data), 'LOCK.kernel'));
  const directory = serviceDirectory();
  const words = ['--folder', data, '--to', path.join(directory, 'new'), '--reason', 'a test'];
  const consent = '--i-know-that-acknowledged-operations-may-be-lost';
  await holdfast('unsafe-recover', ...words, '--peers', '1=127.0.0.1:23601', '--copy', consent);
  t.strictSame([...foreignIn(data), ...foreignIn(directory)], []);
});

function accessOf(file: string): string {
  const { uid, gid, mode } = fs.statSync(file);
  return `${uid}:${gid} ${(mode & 0o777).toString(8)}`;
}

t.test('a replaced file keeps its mode and its group, also under a strict umask', async (t) => {
  const directory = fs.mkdtempSync(path.join(scratch, 'root-'));
  const profiles = { XDG_CONFIG_HOME: directory };
  const setProfile = () => runCli(t, ['profile', 'set', 'a', ...ENDPOINTS], profiles);
  await holdfast('certs', 'init', '--dir', directory, '--node', '1=db-1');
  await setProfile();
  fs.writeFileSync(path.join(directory, 'metrics'), '');
  const names = ['node-1.crt', 'node-1.key', 'holdfast/profiles.json', 'metrics'];
  const files = names.map((name) => path.join(directory, name));
  execFileSync('chown', [`:${SERVICE}`, ...files]);
  execFileSync('chmod', ['640', ...files]);
  const mask = process.umask(0o077);
  t.teardown(() => void process.umask(mask));
  await holdfast('certs', 'node', '1', '--dir', directory, '--force');
  await setProfile();
  replaceFile(path.join(directory, 'metrics'), 'new');
  t.strictSame(files.map(accessOf), Array(4).fill(`0:${SERVICE} 640`));
  execFileSync('chmod', ['666', files[1] ?? '']);
  t.match(await holdfast('certs', 'node', '1', '--dir', directory, '--force'), 'warning');
  t.equal(accessOf(files[1] ?? ''), `0:${SERVICE} 660`, 'a new key is never open to everybody');
});

t.test('a user who cannot keep the owner of a key is told so', async (t) => {
  const directory = fs.mkdtempSync(path.join(tmpdir(), 'holdfast-as-user-'));
  t.teardown(() => fs.rmSync(directory, { recursive: true }));
  await holdfast('certs', 'init', '--dir', directory, '--node', '1=db-1');
  giveToService(directory);
  const key = path.join(directory, 'node-1.key');
  fs.chownSync(key, 1000, 1000);
  fs.chmodSync(key, 0o640);
  fs.chmodSync(path.join(directory, 'node-1.crt'), 0o644);
  process.seteuid?.(SERVICE);
  const output = await holdfast('certs', 'node', '1', '--dir', directory, '--force').finally(() =>
    process.seteuid?.(0),
  );
  t.equal(accessOf(key), `${SERVICE}:0 600`);
  t.match(output, `chown 1000:1000 ${key} && sudo chmod 640 ${key}`);
  t.notMatch(output, /chown .*\.crt/);
});
