/** Scheduled jobs, a repair and both kinds of recovery on the cluster of deploying.md. */
import t, { type Test } from 'tap';
import { blocksOf, Site } from './site.js';
import * as systemd from './systemd.js';

const BACKUPS = '/var/lib/holdfast-backup';

const site = await Site.open(t, [...systemd.NODES, 'holdfast-ops']);
await systemd.deploy(site);
let greatestToken = await systemd.holdLock(site, 'held');
const ops = systemd.serverNamed(site, 'holdfast-ops');

const follow = (page: string, heading: string) => systemd.follow(site, page, heading);
const run = (block: string) => systemd.runBlock(site, block);

async function checkUnits(t: Test, name: string): Promise<void> {
  const verify = `systemd-analyze verify /etc/holdfast/${name}.{service,timer}`;
  t.equal(await ops.run(verify), '');
  await ops.run(`test -L /etc/systemd/system/timers.target.wants/${name}.timer`);
}

/** Follows a restore from its third step, and takes the lock that the old cluster had granted. */
async function startRestored(t: Test): Promise<void> {
  await follow('backup.md', '3. Move');
  await systemd.untilReady(site);
  await t.rejects(site.shell('holdfast auth whoami'), /was restored/);
  const [open = ''] = blocksOf('backup.md', '4. Open');
  t.match(await run(open.replace('admin open', 'admin open --yes')), /token +root.*admitted/s);
  t.match(await site.shell('holdfast status'), /3 of 3 up; serving, but grants nothing/);
  await follow('backup.md', 'Shorten the grace period');
  const token = await systemd.holdLock(site, 'held');
  t.ok(token > greatestToken, `token ${token} is above ${greatestToken}`);
  greatestToken = token;
}

t.test('the backup unit takes a backup, and keeps the newest 48', async (t) => {
  await follow('deploying.md', 'Prepare a machine');
  await ops.run(`install -d -o holdfast ${BACKUPS}/{,by-hand,20200101T0000{10..59}Z}`);
  t.match(await follow('backup.md', 'Schedule backups'), /1 lease,.*no fault/s);
  await checkUnits(t, 'holdfast-backup');
  const names = (await ops.run(`ls ${BACKUPS}`)).trim().split('\n');
  t.equal(names[0], '20200101T000013Z');
  t.strictSame(names.slice(48), ['by-hand', 'latest']);
});

t.test('a backup that fails deletes nothing', async (t) => {
  const before = await ops.run(`ls -l ${BACKUPS}`);
  const refused = `set -a; . /etc/holdfast/holdfast-client.env
    sh /etc/holdfast/backup.sh ${BACKUPS} 1`;
  await t.rejects(ops.run(refused, { HOME: '/var/lib' }), /UNAUTHENTICATED/);
  t.equal(await ops.run(`ls -l ${BACKUPS}`), before);
});

t.test('the canary has the verbs that it needs', async (t) => {
  const output = await follow('deploying.md', 'Run the canary');
  await checkUnits(t, 'holdfast-canary');
  t.notMatch(output, /FORBIDDEN|UNAUTHENTICATED/);
  // Whether the record is complete also depends on the machine's speed.
  const record = JSON.parse(/^\{.*"scenario".*$/m.exec(output)?.[0] ?? output);
  t.comment(`complete: ${record.complete}`);
  t.ok(record.explanation, 'it could read its lock');
  t.ok(record.projection_checkpoint, 'and the audit stream');
});

t.test('a node starts after a repair by root', async (t) => {
  const [look = '', repair = ''] = blocksOf('runbooks.md', 'A damaged data directory');
  const damage = 'systemctl stop holdfast; rm -r /var/lib/holdfast/data/log/*';
  await systemd.serverNamed(site, 'holdfast-3').run(damage);
  await systemd.untilReady(site, ['holdfast-1', 'holdfast-2']);
  t.equal(await site.type(look).ended, 74);
  t.match(await run(repair), /start the node.*no fault/s);
  await systemd.untilReady(site);
  // A stream without an event after the snapshot is not verified.
  greatestToken = await systemd.holdLock(site, 'later');
  t.match(await follow('runbooks.md', 'Verify a cluster'), /disks +node 3.*no fault/s);
});

t.test('a survivor gives a new cluster after the loss of a majority', async (t) => {
  const [copy = '', preview = '', confirm = ''] = blocksOf('backup.md', 'A majority is lost');
  await follow('backup.md', '1. Stop');
  await site.shell('for n in 2 3; do ssh holdfast-$n rm -r /var/lib/holdfast; done');
  await run(copy);
  const look = site.type(preview);
  t.equal(await look.ended, 64);
  t.match(look.output, /nodes 2, 3 are missing/);
  t.notMatch(look.output, 'without --peers');
  const local = site.type(preview.replace(/--peers \S+ --clients \S+/, ''));
  t.equal(await local.ended, 64);
  t.match(local.output, /5 nodes on loopback.* --peers 1=holdfast-1:7601,2=holdfast-2:7601,3=/);
  await run(confirm);
  await startRestored(t);
});

t.test('the scheduled backup is restored, and tokens still rise', async (t) => {
  await follow('backup.md', '1. Stop');
  await follow('backup.md', '2. Create');
  await startRestored(t);
  t.match(await site.shell('holdfast audit --count 1'), /restored.*all disks were lost/);
  await t.resolves(ops.run('systemctl start holdfast-backup'), 'backups go on');
});
