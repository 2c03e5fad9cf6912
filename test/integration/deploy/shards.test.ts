/**
 * Follows the manual on two shards that the last release has set up, with TLS and authentication,
 * while each shard serves a guarded counter.
 */
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { ExitCode } from '../../../src/ops/terminal/exit-codes.js';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import type { ShardRecord } from '../../../src/schema/shards/layout.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { LAST_RELEASE_COMMIT } from '../../model/older-build.js';
import { compiledFile } from '../../repo/paths.js';
import { Release } from './release.js';
import { blocksOf, Site } from './site.js';
import * as systemd from './systemd.js';

const PATIENCE_MS = 120_000;
const [IN_MAIN, IN_S1] = ['jobs/counter', 'eu/counter'];
const PORTS = [7401, 7411];
const BACKUPS = '/var/lib/holdfast-backup';

const release = new Release(LAST_RELEASE_COMMIT);
const site = await Site.open(t, [...systemd.NODES, 'holdfast-4', 'holdfast-ops']);
const follow = (page: string, heading: string) => systemd.follow(site, page, heading);
const local = (name: string): string => path.join(site.workDirectory, name);
const json = async (command: string) => JSON.parse(await site.shell(`holdfast ${command} --json`));
const onNodes = (command: string) =>
  site.shell(`for n in 1 2 3; do ssh holdfast-$n '${command}'; done`);

function until(what: string, script: string): Promise<unknown> {
  return waitFor(what, () => site.shell(script).then(() => true), PATIENCE_MS);
}

const untilHealthy = () => until('all shards', 'holdfast status --require-healthy');

/** The exit code of a login with the token in a file. */
function loginStatus(file: string, endpoint: string): Promise<number | string> {
  const flags = `--tls-ca certs/ca.crt --auth-token-file ${file} --endpoints ${endpoint}`;
  return site.type(`holdfast auth whoami ${flags}`).ended;
}

/** Waits until every node of the shard with this client port answers a login with `status`. */
async function untilLogin(file: string, port: number, status: number): Promise<void> {
  for (const endpoint of systemd.NODES.map((host) => `${host}:${port}`)) {
    const isReached = async () => (await loginStatus(file, endpoint)) === status;
    await waitFor(`${status} for ${file} at ${endpoint}`, isReached, PATIENCE_MS);
  }
}

/** The operator has the released command and the released files. */
async function deployRelease(): Promise<void> {
  await release.deploy(site);
  await follow('sharding.md', 'Add a shard');
  await site.shell(`holdfast shard move eu/ --to s1
    holdfast auth role grant counter lock
    holdfast auth principal add counter --role counter
    holdfast auth token create counter > counter.token`);
  await follow('deploying.md', 'Prepare a machine');
  await follow('backup.md', 'Schedule backups');
}

await deployRelease();
const worker = site.operator.start(
  [
    ...['node', compiledFile('test/integration/deploy/counter-worker.ts')],
    ...[systemd.NODES.map((host) => `${host}:7401`).join(), local('certs/ca.crt'), IN_MAIN, IN_S1],
  ],
  {
    HOLDFAST_AUTH_TOKEN: fs.readFileSync(local('counter.token'), 'utf8').trim(),
  },
);

/** The value and the token of each update of a counter. */
function updatesOf(name: string): number[][] {
  const lines = worker.output.matchAll(new RegExp(`^${name} (\\d+) (\\d+)\\n`, 'gm'));
  return [...lines].map(([, value, token]) => [Number(value), Number(token)]);
}

function failuresOf(name: string): string[] {
  return worker.output.match(new RegExp(`^${name} failed.*`, 'gm')) ?? [];
}

/** Waits for further updates of these counters, and checks all so far. */
async function checkCounting(t: Test, names = [IN_MAIN, IN_S1]): Promise<void> {
  for (const name of names) {
    const before = updatesOf(name).length;
    await worker.until(`updates of ${name}`, () => updatesOf(name).length > before + 2);
    const updates = updatesOf(name);
    const isWrong = ([value, token = 0]: number[], at: number): boolean =>
      value !== at + 1 || token <= (updates[at - 1]?.[1] ?? 0);
    t.strictSame(updates.filter(isWrong), [], `none of ${updates.length} of ${name} is lost`);
  }
}

async function countReleasedNodes(): Promise<number> {
  const lines = await onNodes(
    'for pid in $(cat /run/units/*.pid); do cat /proc/$pid/cmdline; done',
  );
  return lines.split(release.build).length - 1;
}

t.beforeEach(() => {
  if (!t.passing()) throw new Error('this step needs the earlier ones');
});

t.test('an upgrade from the last release covers both shards', async (t) => {
  await checkCounting(t);
  const levels = async (): Promise<number[]> => {
    const { shards } = await json('status');
    return shards.map(
      ({ nodes }: { nodes: { feature_level: number }[] }) => nodes[0]?.feature_level,
    );
  };
  const before = await levels();
  fs.writeFileSync(local('holdfast-new.tgz'), systemd.PACKAGE);
  await follow('deploying.md', 'Prepare\n');
  t.match(await site.shell('ls backups/before-upgrade-*'), /main\ns1\n/);
  await follow('deploying.md', 'Upgrade the scheduled jobs');
  await follow('deploying.md', 'Install the new version');
  t.equal(await countReleasedNodes(), 0);
  t.strictSame(await levels(), before, 'the way back is open');
  await follow('deploying.md', 'Go back');
  t.equal(await countReleasedNodes(), 6);
  await checkCounting(t);
  await follow('deploying.md', 'Prepare\n');
  await site.shell('bash upgrade.sh install holdfast-1 holdfast-2 holdfast-3');
  await follow('deploying.md', 'Accept the upgrade');
  const isRaised = async () => (await levels()).every((level) => level === FEATURE_LEVEL_MAX);
  await waitFor('the new level', isRaised, PATIENCE_MS);
  await site.shell('holdfast shard sync');
  t.equal(await onNodes('cat /run/units/*.notified | grep -c READY=1'), '2\n2\n2\n');
  await checkCounting(t);
});

t.test('a token that is revoked while a shard is down stays revoked there', async (t) => {
  await site.shell('holdfast auth token create counter > leaked.token');
  const { token_id: id } = await json('auth whoami --auth-token-file leaked.token');
  t.equal(await loginStatus('leaked.token', 'holdfast-1:7411'), ExitCode.Ok);
  await onNodes('sudo systemctl stop holdfast-s1');
  await t.rejects(site.shell(`holdfast auth token revoke ${id}`), /ended with \d+: .*\bs1\b/s);
  await untilLogin('leaked.token', 7401, ExitCode.Forbidden);
  await checkCounting(t, [IN_MAIN]);
  await onNodes('sudo systemctl start holdfast-s1');
  await untilLogin('leaked.token', 7411, ExitCode.Forbidden);
  await untilHealthy();
  await checkCounting(t);
});

t.test('a lost administrator token is recovered at one node, for both shards', async (t) => {
  await site.shell(`rm root.token
    ssh holdfast-1 sudo holdfast auth recover --data /var/lib/holdfast/data > recovery.token
    ssh holdfast-1 sudo systemctl restart holdfast`);
  for (const port of PORTS) await untilLogin('recovery.token', port, ExitCode.Ok);
  await site.shell(`holdfast auth token create root --auth-token-file recovery.token > new.token
    mv new.token root.token
    holdfast auth principal remove recovery`);
  for (const port of PORTS) {
    await untilLogin('root.token', port, ExitCode.Ok);
    await untilLogin('recovery.token', port, ExitCode.Forbidden);
  }
  await untilHealthy();
  await checkCounting(t);
});

t.test('a backup, by hand or by the timer, has both shards', async (t) => {
  t.match(await follow('backup.md', 'Back up'), /all shards \(main, s1\).*no fault in any/s);
  await site.shell('ssh holdfast-ops sudo systemctl start holdfast-backup');
  t.match(await site.shell(`ssh holdfast-ops ls ${BACKUPS}/latest/`), /main\ns1\n/);
});

t.test('a lost shard is restored while the other serves', async (t) => {
  const runsOfMain = () => onNodes('systemctl show -p InvocationID --value holdfast');
  const [runs, failures] = [await runsOfMain(), failuresOf(IN_MAIN)];
  await onNodes('kill -9 $(cat /run/units/holdfast-s1.pid); rm -r /var/lib/holdfast/s1');
  await t.rejects(follow('backup.md', '1. Stop'), /export SHARD=NAME/);
  await site.shell('export SHARD=s1');
  for (const step of ['1. Stop', '2. Create', '3. Move', 'Rejoin a', 'Shorten the grace']) {
    await checkCounting(t, [IN_MAIN]);
    await follow('backup.md', step);
  }
  await site.shell('unset SHARD');
  await untilHealthy();
  await checkCounting(t);
  t.equal(await runsOfMain(), runs, 'no node of main was restarted');
  t.strictSame(failuresOf(IN_MAIN), failures, 'and no request of main has failed');
});

t.test('a survivor gives a new shard after the loss of its majority', async (t) => {
  const [copy = '', , confirm = ''] = blocksOf('backup.md', 'A majority is lost');
  await site.shell('export SHARD=s1');
  await follow('backup.md', '1. Stop');
  await site.shell('for n in 2 3; do ssh holdfast-$n rm -r /var/lib/holdfast/s1; done');
  for (const block of [copy, confirm]) await systemd.runBlock(site, block);
  for (const step of ['3. Move', 'Rejoin a', 'Shorten the grace']) await follow('backup.md', step);
  await site.shell('unset SHARD');
  await untilHealthy();
  await checkCounting(t);
});

t.test('the repair runbook touches only the damaged shard', async (t) => {
  const [look = '', repair = ''] = blocksOf('runbooks.md', 'A damaged data directory');
  const runsOfMain = () => onNodes('systemctl show -p InvocationID --value holdfast');
  const runs = await runsOfMain();
  const damage = 'systemctl stop holdfast-s1; rm -r /var/lib/holdfast/s1/log/*';
  await systemd.serverNamed(site, 'holdfast-3').run(damage);
  await until('a leader of s1', 'holdfast status');
  await site.shell('export SHARD=s1');
  t.equal(await site.type(look).ended, ExitCode.Disk);
  t.match(await systemd.runBlock(site, repair), /start the node.*shard +s1.*no fault/s);
  await site.shell('unset SHARD');
  await untilHealthy();
  t.equal(await runsOfMain(), runs, 'no node of main was restarted');
  await checkCounting(t);
});

t.test('a rolling restart and new certificates reach the nodes of both shards', async (t) => {
  await site.shell("echo 'history-mib: 64' >> holdfast-s1.yaml");
  t.match(await follow('deploying.md', 'Rolling restart'), /done: all members are healthy/);
  t.equal(await onNodes('grep -c ^history-mib /etc/holdfast/holdfast-s1.yaml'), '1\n1\n1\n');
  const [renew = '', show = ''] = blocksOf('deploying.md', 'Renew certificates');
  await systemd.runBlock(site, renew);
  const serials = await site.shell(
    'for n in 1 2 3 1 2 3; do openssl x509 -noout -serial -in certs/node-$n.crt; done',
  );
  const isServed = async () =>
    (await site.shell(show)).replaceAll(/^notAfter.*\n/gm, '') === serials;
  await waitFor('the new certificates at all six nodes', isServed, PATIENCE_MS);
  await checkCounting(t);
});

t.test('a new disk gets the nodes of both shards back', async (t) => {
  const [stop = '', join = ''] = blocksOf('deploying.md', 'Replace a disk');
  await systemd.runBlock(site, stop);
  await systemd.serverNamed(site, 'holdfast-3').run('rm -r /var/lib/holdfast');
  t.match(await systemd.runBlock(site, join), /holdfast-3:7401.*holdfast-3:7411/s);
  await untilHealthy();
  await checkCounting(t);
});

t.test('a new machine takes the place of an old one in both shards', async (t) => {
  const [install = '', join = ''] = blocksOf('deploying.md', 'Start the new node');
  await systemd.runBlock(site, install);
  await systemd.runBlock(site, join.replace('$(shards_on holdfast-4)', 'main'));
  await t.rejects(follow('deploying.md', 'Retire'), /holdfast-3 is still a member of: s1/);
  await site.shell('ssh holdfast-3 sudo systemctl stop holdfast holdfast-s1');
  await t.rejects(
    site.shell('holdfast status --require-healthy'),
    /shard s1.*node 3 at holdfast-3:7411 is missing/s,
  );
  await systemd.runBlock(site, join);
  await follow('deploying.md', 'Retire');
  t.equal(await site.shell('ssh holdfast-3 ls /var/lib/holdfast'), '');
  await follow('deploying.md', 'Update the addresses');
  const members = await site.shell('. ./shards.sh; members');
  const hosts = ['holdfast-1', 'holdfast-2', 'holdfast-4'];
  const wanted = (shard: string, port: number) => hosts.map((host) => `${shard} ${host} ${port}`);
  t.strictSame(members.trim().split('\n'), [...wanted('main', 7401), ...wanted('s1', 7411)]);
  const isUpdated = async (): Promise<boolean> => {
    const { shards } = await json('shard list');
    const lists = shards.flatMap((each: ShardRecord) => [each.addresses, each.http]);
    return lists.every((list: string[]) => `${list}`.replaceAll(/:\d+/g, '') === `${hosts}`);
  };
  await waitFor('the new addresses in the layout', isUpdated, PATIENCE_MS);
  await checkCounting(t);
});
