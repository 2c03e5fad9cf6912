/** `holdfast lock` in a crontab and as a hot standby, and the audit stream's time of day. */
import net from 'node:net';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { ExitCode } from '../../../src/ops/terminal/exit-codes.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { Cli, runCli } from '../harness/cli.js';
import { Cluster } from '../harness/cluster.js';
import { reservePorts } from '../harness/ports.js';
import { waitFor } from '../harness/wait-for.js';

const WHO = { actor: 'test', reason: 'a test' };
const startedMs = Date.now();
const cluster = await Cluster.start({ test: t, nodes: 1 });
const ENDPOINTS = { HOLDFAST_ENDPOINTS: cluster.endpointList };
const client = await connect({ endpoints: cluster.endpoints });
t.teardown(() => client.close({ releaseAll: true }));
const LONG = { ttlMs: 3_600_000 };

function cron(name: string, ...flags: string[]) {
  return runCli(t, ['lock', name, '--skip-if-busy', ...flags, '--', 'echo', 'ran'], ENDPOINTS);
}

t.test('--skip-if-busy is silent and succeeds if somebody else has the lock', async (t) => {
  const skipped = { status: 0, out: /^$/, err: /^$/ };
  matchExactly(t, await cron('hourly', '--hold-at-least', '1h'), { ...skipped, out: /^ran\n$/ });
  matchExactly(t, await cron('hourly', '--hold-at-least', '1h'), skipped);
  matchExactly(t, await cron('hourly'), skipped);
  await client.acquire('held', LONG);
  matchExactly(t, await cron('held'), skipped);
  matchExactly(t, await cron('held', '--wait', '1100ms'), skipped);
});

t.test('--skip-if-busy fails if the job runs nowhere', async (t) => {
  const refused = (err: RegExp) => ({ status: ExitCode.Busy, out: /^$/, err });
  const lease = await client.acquire('delayed', { ...LONG, lockDelayMs: 3_600_000 });
  await lease.release({ unfinished: true });
  matchExactly(t, await cron('delayed'), refused(/by a lock delay/));
  await client.admin.disable({ name: 'disabled' }, WHO);
  matchExactly(t, await cron('disabled'), refused(/disabled/));
  await client.settings.set({ leasesPerPrincipalMax: 1 }, WHO);
  matchExactly(t, await cron('full'), refused(/limit/i));
  await client.settings.set({ leasesPerPrincipalMax: 100 }, WHO);
});

t.test('--wait forever waits for a cluster that is down, and then for the lock', async (t) => {
  const held = await client.acquireAll(['service', 'leader'], LONG);
  await cluster.kill(1);
  const forever = ['--wait', 'forever'];
  const lock = new Cli(t, ['lock', 'service', ...forever, '--', 'echo', 'ran'], ENDPOINTS);
  const elect = new Cli(t, ['elect', 'leader', 'me', ...forever], ENDPOINTS);
  const notes = (): boolean =>
    [lock, elect].every(({ err }) => /waiting for the cluster/.test(err));
  await waitFor('the notes', () => notes() || null);
  await cluster.restart(1);
  await waitFor('the waits', async () => (await client.get('service')).waiters === 1 || null);
  await held.release();
  matchExactly(t, await lock.ended, { status: 0, out: 'ran\n' });
  await waitFor('the election', () => /me leads/.test(elect.out) || null);
  elect.signal('SIGTERM');
  t.equal((await elect.ended).status, 0);
});

t.test('before its first connection, a wait reports each new cause', async (t) => {
  const [port = 0] = await reservePorts(1);
  const words = ['lock', 'a', '--wait', 'forever', '--timeout', '1s', '--', 'true'];
  const lock = new Cli(t, words, { HOLDFAST_ENDPOINTS: `127.0.0.1:${port}` });
  await waitFor('the first note', () => /waiting for the cluster.*refused/.test(lock.err));
  const other = net.createServer((socket) =>
    socket
      .on('error', () => undefined)
      .resume()
      .end(),
  );
  t.teardown(() => void other.close());
  other.listen(port, '127.0.0.1');
  await waitFor('the new cause', () => /waiting for the cluster.*does not speak/.test(lock.err));
  t.match(lock.err, /refused.*does not speak/s);
});

t.test('a queued wait reports an outage in a line of the command', async (t) => {
  await client.acquire('queued', LONG);
  const lock = new Cli(t, ['lock', 'queued', '--wait', 'forever', '--', 'true'], ENDPOINTS);
  await waitFor('the wait', async () => (await client.get('queued')).waiters === 1);
  await cluster.kill(1);
  const hasNote = () => /^holdfast: waiting for the cluster: .*refused/m.test(lock.err);
  await waitFor('the note', hasNote).finally(() => cluster.restart(1));
  t.notMatch(lock.err, /Warning/);
});

t.test('every audit event has a time of day, also one from before a restart', async (t) => {
  const listed = await runCli(t, ['audit', '--from', 'oldest', '--json'], ENDPOINTS);
  const lines = listed.out.trim().split('\n');
  const times: number[] = lines.map((line) => JSON.parse(line).wall_time_ms);
  t.ok(times.length > 10);
  t.ok(
    times.every((ms) => ms >= startedMs && ms <= Date.now()),
    times.join(),
  );
  const { out } = await runCli(t, ['audit', '--from', 'oldest'], ENDPOINTS);
  t.match(out, `  ${new Date(times[0] ?? 0).toISOString()}  at `);
});
