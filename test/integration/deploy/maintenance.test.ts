/** Follows the maintenance tasks of docs/operations/deploying.md while a lease is held. */
import { X509Certificate } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { blocksOf, Site } from './site.js';
import * as systemd from './systemd.js';

const PAGE = 'deploying.md';
const PATIENCE_MS = 120_000;

const site = await Site.open(t, [...systemd.NODES, 'holdfast-4']);
await systemd.deploy(site);
await site.shell('cp "$(npm root -g)"/holdfast/docs/deploy/{prometheus.yml,nginx.conf} .');
const token = await systemd.holdLock(site, 'held');

const follow = (heading: string): Promise<string> => systemd.follow(site, PAGE, heading);
const local = (name: string): string => path.join(site.workDirectory, name);

function onNodes(script: string): Promise<string[]> {
  return Promise.all(systemd.NODES.map((name) => systemd.serverNamed(site, name).run(script)));
}

async function checkLease(t: Test): Promise<void> {
  const lock = await site.shell('holdfast get held --json');
  t.match(lock, `"fencing_token":${token},`, 'the lease is still held');
}

t.test('a rolling restart applies a changed configuration', async (t) => {
  await site.shell("echo 'history-mib: 64' >> holdfast.yaml");
  t.match(await follow('Rolling restart'), /history-mib.*done: all members are healthy/s);
  const starts = await onNodes('journalctl -o cat -u holdfast | grep -c \'"serving"\'');
  t.strictSame(starts.map(Number), [2, 2, 2]);
  await checkLease(t);
});

t.test('it stops no node while another is down', async (t) => {
  await site.shell('ssh holdfast-3 sudo systemctl stop holdfast');
  const restart = site.type('WAIT_S=0 bash rolling-restart.sh holdfast-1');
  t.equal(await restart.ended, 1);
  t.match(restart.output, /node 3 .* is missing/);
  t.notMatch(restart.output, 'restarting');
  await site.shell('ssh holdfast-3 sudo systemctl start holdfast');
  await systemd.untilReady(site);
});

t.test('a node that does not start is reported, and no other is stopped', async (t) => {
  const spoil = 'echo no-such-key: 1 >> /etc/holdfast/holdfast.yaml';
  await t.rejects(
    site.shell(`bash rolling-restart.sh --run '${spoil}' holdfast-3 holdfast-1`),
    /holdfast on holdfast-3 did not start and may be DOWN.*\nNot touched: holdfast-1\n/,
  );
  await site.shell('. ./shards.sh; copy_configuration; ssh holdfast-3 systemctl start holdfast');
  await systemd.untilReady(site);
  await checkLease(t);
});

t.test('the first node of a stopped cluster starts without a majority', async (t) => {
  await onNodes('systemctl stop holdfast');
  const start = 'systemctl start holdfast; cat /run/units/holdfast.notified';
  t.match(await site.shell(`ssh holdfast-1 '${start}'`), /no leader is known\nREADY=1\n$/);
  await onNodes('systemctl start holdfast');
  await systemd.untilReady(site);
});

t.test('renewed certificates are served, with the names of the old ones', async (t) => {
  const read = (): X509Certificate[] =>
    [1, 2, 3].map((id) => new X509Certificate(fs.readFileSync(local(`certs/node-${id}.crt`))));
  const before = read();
  const [renew = '', show = ''] = blocksOf(PAGE, 'Renew certificates');
  await systemd.runBlock(site, renew);
  for (const [at, { serialNumber, subjectAltName }] of read().entries()) {
    t.not(serialNumber, before[at]?.serialNumber);
    t.equal(subjectAltName, before[at]?.subjectAltName);
    const isServed = async () => (await site.shell(show)).includes(serialNumber);
    await waitFor(`the new certificate of node ${at + 1}`, isServed, PATIENCE_MS);
  }
});

t.test('a node with a new disk keeps its id', async (t) => {
  const [stop = '', join = ''] = blocksOf(PAGE, 'Replace a disk');
  await systemd.runBlock(site, stop);
  await systemd.serverNamed(site, 'holdfast-3').run('rm -r /var/lib/holdfast');
  t.match(await systemd.runBlock(site, join), /node 3 +voter/);
  await systemd.untilReady(site);
  await checkLease(t);
});

t.test('a new machine takes the place of an old one', async (t) => {
  t.match(await follow('Replace a machine'), /3 of 3 up/);
  const members = await site.shell('holdfast member list');
  t.match(members, /node 2 +voter +holdfast-2:7401\nnode 4 +voter +holdfast-4:7401\n$/);
  const files = 'holdfast.yaml prometheus.yml nginx.conf holdfast-client.env';
  t.equal(await site.shell(`grep -l holdfast-3 ${files} || true`), '');
  // The proxies check this name, and the nodes must start with their new file.
  t.match(
    new X509Certificate(fs.readFileSync(local('certs/node-4.crt'))).checkHost('holdfast'),
    /./,
  );
  await site.shell('bash rolling-restart.sh holdfast-1 holdfast-4');
  await checkLease(t);
});
