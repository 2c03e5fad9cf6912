/** `holdfast auth`, `quota` and `settings` on one node, from an open cluster to a lost token. */
import { existsSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { ExitCode } from '../../../src/ops/terminal/exit-codes.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { Cli, type CliEnd } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { stateOf } from '../harness/process-state.js';
import { TestClock } from '../harness/test-clock.js';
import { waitFor } from '../harness/wait-for.js';

const cluster = await Cluster.start({ test: t, nodes: 1 });
const directory = t.testdir({});
let root = '';

/** Runs a command line, whose words are separated by spaces, with this token or with none. */
function run(line: string, token = root): Promise<CliEnd> {
  const file = path.join(directory, `${token}.token`);
  writeFileSync(file, token);
  const credentials = token === '' ? [] : ['--auth-token-file', file];
  return runInProcess([...credentials, ...line.split(' ')], cluster.endpointList);
}

async function output(line: string, token = root): Promise<string> {
  const { status, out, err } = await run(line, token);
  if (status !== 0) throw new Error(`${line}: ${err}`);
  return out.trimEnd();
}

async function json(line: string, token = root) {
  return JSON.parse(await output(`${line} --json`, token));
}

t.test('auth enable needs an administrator who can log in, and confirmation', async (t) => {
  const refused = { status: ExitCode.Refused, err: /NO_ADMINISTRATOR/ };
  matchExactly(t, await run('auth enable --yes'), refused);
  await output('auth principal add root --role admin');
  matchExactly(t, await run('auth enable --yes'), refused);
  await output('auth token create root --expires-in 1h');
  const { now } = Date;
  t.capture(Date, 'now', () => now() + 2 * 3_600_000);
  t.match(await output('auth token list'), /root +expired/);
  matchExactly(t, await run('auth enable --yes'), refused);
  const created = await run('auth token create root');
  t.match(created.out, /^hf_[\w-]{43}\n$/);
  const unconfirmed = /administrator root: token \w{16} expired .*never expires\n.*--yes/;
  matchExactly(t, await run('auth enable'), { status: ExitCode.Usage, err: unconfirmed });
  matchExactly(t, await json('auth status'), { auth_enabled: false });

  const everywhere = { status: ExitCode.Usage, err: /on every lock.*add --wide/ };
  matchExactly(t, await run('auth role grant legacy read'), everywhere);
  await output('auth role grant legacy read --wide');
  await output('auth enable --yes --anonymous-role legacy');
  matchExactly(t, await json('auth whoami'), { principal: 'anonymous', roles: ['legacy'] });
  root = created.out.trim();
  matchExactly(t, await run('auth enable --yes'), { status: 0, err: /will lose the role legacy/ });
  const hint = /UNAUTHENTICATED: .*--auth-token-command, .*_COMMAND or HOLDFAST_AUTH_TOKEN\b/;
  matchExactly(t, await run('auth whoami', ''), { status: ExitCode.Forbidden, err: hint });
});

t.test('a rejoin with an unknown token says how to get one that the shard knows', async (t) => {
  const err = /restore\.token.*--join-token-file.*auth recover.*restart/s;
  matchExactly(t, await run('shard rejoin', 'hf_newer'), { status: ExitCode.Forbidden, err });
});

t.test('principals and roles are changed only as far as they are named', async (t) => {
  await output('auth role grant jobs lock --prefix jobs/ list,watch force');
  await output('auth role revoke jobs force --prefix jobs/');
  t.match(await output('auth role ls'), /^jobs +jobs\/ +list,lock,watch$/m);
  await output('auth principal add worker --role jobs --role legacy --tenant shop');
  matchExactly(t, await run('auth principal add worker'), { status: 1, err: /PRINCIPAL_EXISTS/ });
  matchExactly(t, await run('auth role remove legacy'), {
    status: ExitCode.Usage,
    err: /worker still/,
  });
  const misspelt = { status: ExitCode.Usage, err: /no principal wroker; .*auth principal add/ };
  matchExactly(t, await run('auth principal set wroker --role jobs'), misspelt);
  await output('auth principal set worker --role jobs');
  t.match(await output('auth principal list'), /^worker +3 +shop +jobs /m);
  t.match(await output('auth principal set worker --tenant='), /roles: jobs; tenant: none/);
  t.match(await output('auth principal set worker --tenant='), /nothing changed/);
  await output('auth role grant legacy read --prefix a\u202eb/');
  t.match(await output('auth role list'), 'a\\u202eb/');
  await output('auth role remove legacy');
  matchExactly(t, await run('auth principal remove root'), {
    err: /no administrator could log in/,
  });
  t.match((await runInProcess(['auth', 'verbs'])).out, /^backup +the cluster +fetch/m);
  await output('auth principal add many');
  for (let count = 0; count < 16; count += 1) await output('auth token create many');
  matchExactly(t, await run('auth token create many'), { status: ExitCode.Refused, err: /LIMIT/ });
  await output('auth principal remove many');
});

t.test('a rule that is typed like a pattern needs --literal, and is lifted without', async (t) => {
  const refused = { status: ExitCode.Usage, err: /add --literal/ };
  for (const [rule, lift] of [
    ['admin disable jobs/* --reason=test', 'admin enable jobs/* --reason=test'],
    ['admin disable jobs/ --reason=test', 'admin enable jobs/ --reason=test'],
    ['policy set jobs/* --ttl-max 1m', 'policy set jobs/* --ttl-max none'],
    ['quota set lock jobs/* --rate 5', 'quota remove lock jobs/*'],
  ] as const) {
    matchExactly(t, await run(rule), refused);
    await output(`${rule} --literal`);
    t.match(await output(lift), /revision [1-9]/);
  }
});

t.test('quota set keeps the limits that are not named', async (t) => {
  await output('quota set address 2001:DB8:0:0::01 --rate 5 --watches 2');
  await output('quota set address [2001:db8::1] --connections 0 --watches none');
  const kept = { subject: '2001:db8::1', rate: 5, watches: null, connections: 0 };
  matchExactly(t, (await json('quota list')).quotas, [kept]);
  matchExactly(t, await json('quota set address ::ffff:a00:1 --rate 1'), { subject: '10.0.0.1' });
  matchExactly(t, await run('quota set address 10.0.0.1'), { status: ExitCode.Usage });
  matchExactly(t, await run('quota set user bob --rate 1'), {
    status: ExitCode.Usage,
    err: /one of/,
  });
  await output('quota set principal worker --sessions 0');
  const worker = await output('auth token create worker');
  const limited = { status: ExitCode.Busy, err: /LIMIT: .*holdfast quota list/ };
  matchExactly(t, await run('session open', worker), limited);
  t.not((await json('quota remove principal worker')).revision, 0);
  t.equal((await json('quota remove principal worker')).revision, 0);
});

t.test('settings take durations, change all or none, and suggest a name', async (t) => {
  await output('settings set leaseTtlMsDefault=1m30s waitersPerLockMax=7');
  await output('settings set resultRetentionMs 90000');
  const settings = { leaseTtlMsDefault: 90_000, resultRetentionMs: 90_000 };
  t.strictSame(await json('settings get leaseTtlMsDefault resultRetentionMs'), { settings });
  matchExactly(t, await run('settings set waitersPerLockMax=8 waitMsGreatest=9d'), { status: 64 });
  t.equal(await output('settings get waitersPerLockMax'), '7');
  t.match(await output('settings get'), /^tls +optional$/m);
  t.match((await run('settings get lease-ttl-default')).err, 'Did you mean leaseTtlMsDefault?');
  t.match((await run('settings set waitersPerLockMax=5s')).err, /USAGE: waitersPerLockMax/);
});

t.test('lock works with few verbs, and ends its job when the token is revoked', async (t) => {
  const token = await output('auth token create worker');
  const clock = new TestClock(true);
  const environment = {
    HOLDFAST_AUTH_TOKEN: token,
    HOLDFAST_ENDPOINTS: cluster.endpointList,
    NODE_OPTIONS: clock.nodeFlags.join(' '),
    ...clock.environment,
  };
  const job = ['sh', '-c', 'echo $$; exec sleep 600'];
  const lock = new Cli(t, ['lock', 'jobs/a', '--ttl', '10m', '--', ...job], environment);
  const elect = new Cli(t, ['elect', 'jobs/primary', 'me', '--ttl', '10m'], environment);
  const watch = new Cli(t, ['watch', '--prefix', 'jobs/', '--from', '1'], environment);
  const pid = await waitFor('the job', () => Number(lock.out) || null);
  await waitFor('the election', () => watch.out.includes('jobs/primary  granted'));
  t.match(await output('get jobs/a', token), /^jobs\/a +held/);
  const hint = /FORBIDDEN: .*lacks the verb read.*auth whoami/;
  matchExactly(t, await run('get other', token), { status: ExitCode.Forbidden, err: hint });
  matchExactly(t, await run('auth status', token), { status: ExitCode.Forbidden });

  const revoked = await run(`auth token revoke ${token}`);
  t.match(revoked.out, /^token [0-9a-f]{16} is revoked/);
  // Renewals are refused from now on, so both leases end at their safe deadline.
  matchExactly(t, await watch.ended, { status: ExitCode.Forbidden, err: /UNAUTHENTICATED/ });
  await clock.pass(600_000);
  matchExactly(t, await lock.ended, { status: ExitCode.Lost });
  t.match(stateOf(pid), /^Z?$/, 'the job is gone');
  t.match(await output('get jobs/a'), /^jobs\/a +held/, 'its release was refused too');
  matchExactly(t, await elect.ended, { status: ExitCode.Lost });
});

t.test('audit and watch show changes, reads and refusals with their principals', async (t) => {
  const show = async (words: readonly string[]): Promise<string> => {
    const environment = { HOLDFAST_AUTH_TOKEN: root, HOLDFAST_ENDPOINTS: cluster.endpointList };
    return (await new Cli(t, words, environment).ended).out;
  };
  const text = await show(['audit']);
  t.match(text, /by role_grant of root, principal 2 \[role=jobs verbs=\S+ prefix=jobs\/ by_token/);
  t.match(text, /a setting, quota or policy changed, by settings_set .*no reason given\)$/m);
  t.match(text, /a privileged read, by quotas of root/);
  t.match(text, /refused: FORBIDDEN, by auth_status of worker, principal 3 \[address=[^\]]+\]$/m);
  t.notMatch(text, /hf_|\u202e/);
  t.match(
    await show(['watch', '--prefix=', '--from=1', '--count=2']),
    /raised the revision from 0.*roles or authentication/s,
  );
  await using client = await connect({ endpoints: cluster.endpoints, authToken: root });
  await client.auth.setPrincipal('new', {}, { actor: 'a', reason: 'b', requestId: 'mine' });
  t.equal((await json('explain --request mine')).name, null, 'such a request has no lock');
});

t.test('verify accepts these events, and does not take hidden ones for damage', async (t) => {
  t.match((await run('verify')).out, /^events +node 1: revisions 1 to .*no fault/ms);
  await output('auth role grant jobs audit --prefix jobs/');
  await output('auth role grant jobs status');
  const { out } = await run('verify', await output('auth token create worker'));
  t.match(out, /needs the verbs audit and list on every name.*no fault/s);
});

t.test('auth recover gives a token that works after a restart', async (t) => {
  const recover = (data: string) => runInProcess(['auth', 'recover', '--data', data]);
  matchExactly(t, await recover(directory), { status: ExitCode.Usage, out: /^$/ });
  const umask = process.umask(0o077);
  const { out, err } = await recover(cluster.dataDirectory(1)).finally(() => process.umask(umask));
  t.match(err, /restart node 1.*an hour/);
  const file = path.join(cluster.dataDirectory(1), 'recovery-token');
  t.equal(statSync(file).mode & 0o777, 0o644);
  root = out.trim();
  matchExactly(t, await run('auth whoami'), { status: ExitCode.Forbidden });
  await cluster.kill(1);
  cluster.launchOnly(1);
  await waitFor('the node to take the token', () => !existsSync(file), 90_000);
  matchExactly(t, await json('auth whoami'), { principal: 'recovery', roles: ['admin'] });
  await output('auth disable');
  matchExactly(t, await json('auth whoami', ''), { auth_enabled: false });
});
