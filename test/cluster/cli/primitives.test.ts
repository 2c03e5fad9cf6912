/** The flags and commands for modes, sets, holds, owners, yielding, take-over and policies. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { ExitCode } from '../../../src/ops/terminal/exit-codes.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { compiledFile } from '../../repo/paths.js';
import { Cli, runCli } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { waitFor } from '../harness/wait-for.js';

const cluster = await Cluster.start({ test: t, nodes: 1 });
const ENVIRONMENT = { HOLDFAST_ENDPOINTS: cluster.endpointList };
const HOLDFAST = `"${process.execPath}" "${compiledFile('src/cli/main.ts')}"`;
const client = await connect({ endpoints: cluster.endpoints });
t.teardown(() => client.close({ releaseAll: true }));

function lockWords(line: string, script: string): string[] {
  return ['lock', ...line.split(' '), '--', '/bin/sh', '-c', script];
}

function holdfast(line: string) {
  return runInProcess(line.split(' '), cluster.endpointList);
}

t.test('flags that cannot be used are usage errors that name the flag', async (t) => {
  const cases = [
    ...['--permits 3', '--permits 0/2', '--permits 3/2', '--permits 1/2 --shared'],
    ...['--permits 1/2 --and b', '--hold-at-most 0s', '--hold-at-least 2s --hold-at-most 1s'],
    ...['--ask-yield --wait 0s', '--on-yield KILL', '--lock-delay 5'],
  ];
  for (const flags of cases) {
    const { status, err } = await holdfast(`lock a ${flags} -- true`);
    t.equal(status, ExitCode.Usage);
    t.match(err, `USAGE: ${flags.split(' ')[0]}: `);
  }
});

t.test('the command knows its mode and names, and can upgrade', async (t) => {
  const script = `echo $HOLDFAST_MODE $HOLDFAST_LOCKS $HOLDFAST_TOKEN $(${HOLDFAST} lease upgrade)`;
  const { out, err } = await runCli(t, lockWords('a --and b --shared', script), ENVIRONMENT);
  const [, token, upgraded] = /^shared a b (\d+) (\d+)\n$/.exec(out) ?? [];
  t.ok(Number(upgraded) > Number(token), out + err);
});

t.test('a minimum hold keeps a second run out until it is forced', async (t) => {
  const words = lockWords('cron --wait 0s --hold-at-least 1h', 'echo ran');
  t.equal((await runCli(t, words, ENVIRONMENT)).out, 'ran\n');
  const second = await runCli(t, words, ENVIRONMENT);
  t.strictSame([second.status, second.out], [ExitCode.Busy, '']);
  t.match(second.err, /cron is delayed for \w+ by a minimum hold/);
  t.match((await holdfast('get cron')).out, /^cron {2}delayed\n/);
  const { out } = await holdfast('admin force-release cron --any --reason r');
  t.match(out, /no longer delayed/);
  t.notMatch(out, /token 0|Its holder/);
  t.equal((await client.get('cron')).delay, undefined);
});

t.test('a semaphore shows its holders, permits and owners', async (t) => {
  const semaphore = { mode: 'semaphore', capacity: 10 } as const;
  await client.acquire('pool', { ...semaphore, permits: 5, owner: 'first' });
  await client.acquire('pool', { ...semaphore, permits: 3 });
  const busy = await runCli(t, lockWords('pool --permits 3/10 --wait 0s', 'true'), ENVIRONMENT);
  t.match(busy.err, /LOCK_BUSY: pool is held .*8 of 10 permits taken, 2 holders/);
  void client.acquire('pool', { ...semaphore, permits: 9, owner: 'last', waitMs: 120_000 });
  await waitFor('the wait', async () => (await client.get('pool')).waiters === 1);
  const holders = /5 of 10 permits, owner "first" .* pid \d+\n.*3 of 10 permits/;
  t.match((await holdfast('get pool')).out, holders);
  matchExactly(t, JSON.parse((await holdfast('get pool --json')).out), {
    permits_taken: 8,
    holders: [{ permits: 5, owner: 'first' }, { permits: 3 }],
    queue: [{ owner: 'last' }],
  });
  t.match((await holdfast('ls pool')).out, /8 of 10 permits taken/);
  t.match((await holdfast('admin ls waits')).out, /9 of 10 permits, owner "last"/);
  t.match((await holdfast('watch pool --from 1 --count 1')).out, /granted.*5 of 10 permits/);
  t.match(
    (await holdfast('admin force-release pool --any --reason r')).out,
    /All holders are ended/,
  );
});

t.test('a nested command inherits the owner, and a sibling is no deadlock', async (t) => {
  const script = `${HOLDFAST} lock outer -- true`;
  const { status, err } = await runCli(t, lockWords('outer --owner job', script), ENVIRONMENT);
  t.equal(status, ExitCode.Busy);
  t.match(err, /DEADLOCK: .*"job" waits for "outer"/);
  const sibling = await client.acquire('inner', { owner: 'job' });
  const inherited = { ...ENVIRONMENT, HOLDFAST_OWNER: 'job', HOLDFAST_OWNER_LOCKS: 'outer' };
  const waiting = runCli(t, lockWords('inner --wait 2m', 'true'), inherited);
  await waitFor('the wait', async () => (await client.get('inner')).waiters === 1);
  await sibling.release();
  t.equal((await waiting).status, 0);
});

t.test('commands that a job starts side by side take their permits in turn', async (t) => {
  const directory = t.testdir();
  const inner = `${HOLDFAST} lock builds --permits 1/2 --wait 2m --`;
  const until = (file: string) => `until [ -e "${directory}/${file}" ]; do sleep 0.1; done`;
  const first = `${inner} sh -c ': > "${directory}/first"; ${until('go')}'`;
  const script = `${first} & ${until('first')}; ${inner} true; echo $?; wait`;
  const job = new Cli(t, lockWords('builds --permits 1/2 --owner deploy', script), ENVIRONMENT);
  await waitFor(
    'the second',
    async () => job.out !== '' || (await client.get('builds')).waiters > 0,
  );
  writeFileSync(path.join(directory, 'go'), '');
  await job.ended;
  t.equal(job.out, '0\n');
});

t.test('a job runs where the watchdog can start no thread', async (t) => {
  const gone = path.join(t.testdir(), 'gone');
  // The limit is below the 2 GiB that a thread needs, and above the 1.5 GiB that Node 24 takes.
  for (const before of [`mkdir "${gone}"; cd "${gone}"; rmdir "${gone}"`, 'ulimit -v 2000000']) {
    const script = `${before}; ${HOLDFAST} lock threadless -- sh -c 'exit 3'`;
    const { status, err } = await runCli(t, lockWords('around', script), ENVIRONMENT);
    t.equal(status, 3, `${before}: ${err}`);
  }
});

t.test('a job is told when its lease was released by its id', async (t) => {
  const url = `${cluster.httpUrl(1)}/v1/leases/`;
  const release = `fetch("${url}" + process.env.HOLDFAST_LEASE_ID, { method: "DELETE" })`;
  const words = ['lock', 'by-id', '--ttl', '1h', '--', process.execPath, '-e', release];
  matchExactly(t, await runCli(t, words, ENVIRONMENT), { status: 0, err: /released by its id/ });
});

t.test('a yield request reaches the command as a signal', async (t) => {
  const script = 'trap "exit 3" USR1; echo ready; while :; do sleep 0.1; done';
  const holder = new Cli(t, lockWords('gpu --on-yield usr1', script), ENVIRONMENT);
  await waitFor('the command', () => holder.out === 'ready\n');
  const asker = await runCli(t, lockWords('gpu --ask-yield --wait 2m', 'true'), ENVIRONMENT);
  t.strictSame([(await holder.ended).status, asker.status], [3, 0]);
});

t.test('the command is ended within a maximum hold', async (t) => {
  const words = lockWords('bounded --hold-at-most 3s', 'sleep 600');
  const { status, err } = await runCli(t, words, ENVIRONMENT);
  t.equal(status, ExitCode.Lost);
  t.match(err, /maximum hold of 3s/);
});

t.test('policies are set, merged, applied and removed', async (t) => {
  await holdfast('policy set jobs/ --ttl-max 20s --hold-max 1h');
  t.match(
    (await holdfast('policy set jobs/ --hold-max none')).out,
    /^names that start with jobs\/ have ttl-max 20s \(/,
  );
  t.match((await holdfast('policy set jobs/ --ttl-min 30s')).err, /--ttl-min .* --ttl-max/);
  matchExactly(t, JSON.parse((await holdfast('policy list --json')).out), {
    policies: [{ prefix: 'jobs/', ttl_ms_max: 20_000, hold_ms_max: null }],
  });
  t.equal((await runCli(t, lockWords('jobs/a', 'true'), ENVIRONMENT)).status, 0);
  await holdfast('policy set jobs/ --lock-delay-max 2s');
  const delayed = await runCli(t, lockWords('jobs/a --lock-delay 3s', 'true'), ENVIRONMENT);
  t.match(delayed.err, /--lock-delay: .* by policy it must be at most 2000/);
  await holdfast('policy remove jobs/');
  t.strictSame(JSON.parse((await holdfast('policy list --json')).out), { policies: [] });
});

t.test('a wait that a policy cuts names the policy', async (t) => {
  await holdfast('policy set cut --wait-max 10ms');
  await using _held = await client.acquire('cut');
  const { err } = await runCli(t, lockWords('cut --wait 1h', 'true'), ENVIRONMENT);
  t.match(err, /cut was not free within the wait that its policy allows/);
});

t.test('a session is taken over with its leases', async (t) => {
  const session = await client.openSession();
  await client.acquire('shard', { session });
  const { out } = await holdfast(
    `session take-over ${session.id} --secret ${session.secret} --json`,
  );
  const taken = JSON.parse(out);
  const { holder } = await client.get('shard');
  matchExactly(t, taken.leases, [{ names: ['shard'], fencing_token: holder?.token }]);
  t.equal((await holdfast(`session close ${taken.session} --secret ${taken.secret}`)).status, 0);
  t.equal((await client.get('shard')).holder, null);
});
