/** A node beyond loopback, and on a tmpfs, in namespaces that have no other network. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import t, { type Test } from 'tap';
import { issueInto, tlsArguments } from '../../../src/ops/certificates/certificate-directory.js';
import { Cli, runCli } from '../../cluster/harness/cli.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { stop } from '../../cluster/harness/lone-node.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { isIsolated } from '../isolated.js';

const ENDPOINT = '127.0.0.1:7401';
const TIMEOUT = '--timeout=1m';

async function started(t: Test, words: readonly string[], line = '"serving"'): Promise<Cli> {
  const node = new Cli(t, [...words]);
  await waitFor(line, () => node.out.includes(line));
  return node;
}

/** The name, mode, size and time of every file. */
function listing(directory: string): string {
  return execFileSync('find', [directory, '-printf', '%p %m %s %T@\n'], { encoding: 'utf8' });
}

if (isIsolated(import.meta.url)) {
  const root = t.testdir();
  const subjects = [{ nodeId: 1, hosts: ['127.0.0.1'] }];
  await issueInto({ directory: root, subjects, isNewAuthority: true });
  const serve = (data: string): string[] => [
    ...['serve', `--data=${root}/${data}`, '--client=0.0.0.0:7401', `--clients=1=${ENDPOINT}`],
    ...['--peers=1=127.0.0.1:7601', '--no-ballast', ...tlsArguments(root, 1)],
  ];
  const init = (data: string) => runInProcess(['init', `--data=${root}/${data}`, TIMEOUT]);
  const plain = (...words: string[]) => runInProcess([...words, TIMEOUT], ENDPOINT);
  const stranger = (...words: string[]) => plain(...words, `--tls-ca=${root}/ca.crt`);
  const as = (token: string, ...words: string[]) => {
    fs.writeFileSync(`${root}/token`, token, { mode: 0o600 });
    return stranger(...words, `--auth-token-file=${root}/token`);
  };

  t.test('with certificates alone, init gives a cluster that needs TLS and a token', async (t) => {
    const node = await started(t, serve('new'), 'waiting for bootstrap');
    const { status, out: token } = await init('new');
    t.equal(status, 0);
    t.match((await plain('get', 'a')).err, /TLS/);
    t.equal((await stranger('auth', 'principal', 'add', 'x', '--role=admin')).status, 77);
    matchExactly(t, await as(token, 'auth', 'disable'), { err: /admit nobody.*--insecure/ });
    matchExactly(t, await as(token, 'settings', 'set', 'tls=optional'), { err: /tls=required/ });
    matchExactly(t, await init('new'), { status: 1, out: '', err: /is on already/ });

    t.comment('auth add');
    const add = (name: string, prefix: string) =>
      as(token, 'auth', 'add', name, '--prefix', prefix);
    await as(token, 'auth', 'role', 'grant', 'worker', 'lock,list,watch', '--prefix=jobs/');
    const worker = await add('worker', 'jobs/');
    t.equal(worker.status, 0, 'it completes an attempt that made only the role');
    t.equal((await as(worker.out, 'ls', 'jobs/')).status, 0);
    t.equal((await as(worker.out, 'ls', 'other/')).status, 77);
    matchExactly(t, await add('worker', 'jobs/'), { status: 0, err: /an earlier token/ });
    for (const name of ['worker', 'root', 'admin', 'recovery']) {
      matchExactly(t, await add(name, 'other/'), { status: 1, out: '' }, name);
    }
    matchExactly(t, await as(token, 'auth', 'add', 'a'), { status: 64, err: /--prefix/ });
    const { principals } = JSON.parse((await as(token, 'auth', 'principal', 'list', '--json')).out);
    matchExactly(t, principals, [
      { principal: 'root', roles: ['admin'] },
      { principal: 'worker', roles: ['worker'], login: 'token' },
    ]);
    await stop(t, node);
  });

  t.test('an open directory is refused unchanged, and its backup starts closed', async (t) => {
    const open = await started(t, [...serve('open'), '--insecure', '--bootstrap']);
    t.equal((await plain('admin', 'disable', 'a', '--reason=test')).status, 0);
    const backup = await runInProcess(['backup', `--to=${root}/backup`], ENDPOINT);
    t.equal(backup.status, 0, backup.err);
    await stop(t, open);
    const before = listing(`${root}/open`);
    const out = /has served without requiring TLS and authentication.*HOLDFAST_INSECURE=true/;
    matchExactly(t, await runCli(t, serve('open')), { status: 78, out });
    t.equal(listing(`${root}/open`), before);

    const places = [`--from=${root}/backup`, `--to=${root}/restored`, '--peers=1=127.0.0.1:7601'];
    const restore = await runInProcess(['restore', ...places]);
    t.equal(restore.status, 0, restore.err);
    await stop(t, await started(t, serve('restored/node-1')));
    const node = await started(t, serve('restored/node-1'));
    t.equal((await stranger('get', 'a')).status, 77);
    const { out: token } = await init('restored/node-1');
    t.match((await as(token, 'auth', 'whoami')).out, /root/);
    await stop(t, node);
  });

  t.test('a node that joins an open cluster stops before it can lock clients out', async (t) => {
    const open = await started(t, [...serve('joined'), '--insecure', '--bootstrap']);
    const subjects = [{ nodeId: 2, hosts: ['127.0.0.1'] }];
    await issueInto({ directory: root, subjects, isNewAuthority: false });
    const words = ['serve', '--node-id=2', `--data=${root}/joining`, '--join', '--no-ballast'];
    words.push('--client=0.0.0.0:7402', `--clients=1=${ENDPOINT},2=127.0.0.1:7402`);
    words.push('--peers=1=127.0.0.1:7601,2=127.0.0.1:7602', ...tlsArguments(root, 2));
    const joining = await started(t, words, 'member add 2');
    const disk = /--disk (\w+)/.exec(joining.out)![1]!;
    const places = ['--peer=127.0.0.1:7602', '--client=127.0.0.1:7402', '--reason=test'];
    const adding = plain('member', 'add', '2', '--disk', disk, ...places);
    const out = /has joined a cluster without authentication.*HOLDFAST_INSECURE=true/;
    matchExactly(t, await joining.ended, { status: 78, out });
    t.equal((await plain('admin', 'disable', 'b', '--reason=test')).status, 0, 'it was no voter');
    const node = await started(t, [...words, '--insecure']);
    t.equal((await adding).status, 0);
    t.equal((await runInProcess(['get', 'a', TIMEOUT], '127.0.0.1:7402')).err, '');
    await stop(t, node);
    await stop(t, open);
  });

  t.test('only serve refuses a directory in memory', async (t) => {
    const memory = `${root}/memory`;
    fs.mkdirSync(memory);
    execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', memory]);
    t.teardown(() => void execFileSync('umount', ['--lazy', memory]));
    const words = ['serve', `--data=${memory}/data`, '--no-ballast', '--bootstrap'];
    matchExactly(t, await runCli(t, words), { status: 78, out: /is on tmpfs/ });
    t.strictSame(fs.readdirSync(memory), []);
    const node = await started(t, [...words, '--unsafe-storage']);
    t.match(node.out, '"durable":false');
    await stop(t, node);
    for (const command of ['verify', 'repair']) {
      const { out, err } = await runCli(t, [command, `--folder=${memory}/data`]);
      t.match(out + err, /no fault|nothing to repair/);
    }
    const dev = ['dev', '--nodes=1', '--listen=0.0.0.0', `--data=${memory}/dev`];
    matchExactly(t, await runCli(t, [...dev, '--shards=2']), { status: 64, err: /--listen/ });
    const cluster = await started(t, dev, 'cluster ready');
    t.equal((await runInProcess(['status'], '127.0.0.2:7401')).status, 0);
    await stop(t, cluster);
  });
}
