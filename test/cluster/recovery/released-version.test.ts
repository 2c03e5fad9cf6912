/**
 * Compatibility with version 0.1.0: its data directories and backups open whole, its client
 * and CLI work with current nodes, and no field of its JSON output is gone.
 */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import t, { type Test } from 'tap';
import * as Library from '../../../src/client/index.js';
import { MemberPoll } from '../../../src/gateway/health/member-poll.js';
import type { NodeReport } from '../../../src/replica/read/node-report.js';
import { buildOldCommit, testWithOldBuild, VERSION_0_1_COMMIT } from '../../model/older-build.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { compiledFile } from '../../repo/paths.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { json, memberArguments, scratch, startRestored } from '../harness/restored-cluster.js';
import { waitFor } from '../harness/wait-for.js';

const TTL_MS = 600_000;
const DEADLINE_MS = 60_000;
const WHY = { reason: 'upgrade test', actor: 'test' };

/** The dotted paths of all fields in a JSON value. Array positions and node ids are left out. */
function fieldsOf(value: unknown, at = ''): string[] {
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([key, each]) => {
    const field = `${at}.${key.replace(/\d+$/, 'N')}`;
    return [field, ...fieldsOf(each, field)];
  });
}

function missing(released: unknown, current: unknown): string[] {
  const kept = new Set(fieldsOf(current));
  return [...new Set(fieldsOf(released))].filter((field) => !kept.has(field));
}

function jsonLines(text: string): unknown[] {
  return text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
}

class ReleasedBuild {
  readonly directory = buildOldCommit('whole', VERSION_0_1_COMMIT);
  readonly program = path.join(this.directory, 'src/cli/main.js');

  library(): Promise<typeof Library> {
    return import(pathToFileURL(path.join(this.directory, 'src/client/index.js')).href);
  }

  async json(...args: string[]): Promise<unknown[]> {
    const { stdout } = await promisify(execFile)(process.execPath, [
      this.program,
      ...args,
      '--json',
    ]);
    return jsonLines(stdout);
  }
}

/** Leaves rows in every table, some in a snapshot and some in the log after it. */
async function fill(client: Library.Client, snapshot: () => Promise<unknown>) {
  const session = await client.openSession({ ttlMs: TTL_MS });
  const inSession = await client.acquire('held/session', { session, metadata: 'worker-1' });
  const alone = await client.acquire('held/alone', { ttlMs: TTL_MS, session: null });
  await (await client.acquire('released', { ttlMs: TTL_MS })).release();
  await client.admin.disable({ prefix: 'off/' }, WHY);
  const waiter = client.acquire('held/alone', { waitMs: TTL_MS, ttlMs: TTL_MS });
  waiter.catch(() => undefined);
  await waitFor('the waiter', async () => (await client.get('held/alone'))?.queue.length === 1);
  await snapshot();
  const late = await client.acquire('held/late', { ttlMs: TTL_MS });
  return { session, leases: [inSession, alone, late] as const, waiter };
}

async function compareCommands(t: Test, released: ReleasedBuild, cluster: Cluster) {
  const endpoints = ['--endpoints', cluster.endpointList];
  for (const line of [
    'status',
    'get held/alone',
    'ls',
    'explain held/alone',
    'audit',
    'member list',
    'admin ls sessions',
    'admin ls waits',
  ]) {
    const args = [...line.split(' '), ...endpoints];
    const before = await released.json(...args);
    const now = await runInProcess([...args, '--json']);
    t.strictSame(missing(before, jsonLines(now.out)), [], `holdfast ${line} keeps its fields`);
  }
}

/** Asks node 1 as another member would for /v1/cluster/health. */
async function pollAsMember(t: Test, cluster: Cluster): Promise<void> {
  await using client = await Library.connect({ endpoints: cluster.endpoints });
  const member = { nodeId: 1, client: cluster.endpoint(1), peer: '', zone: null, isLearner: false };
  const report = () => ({ node_id: 2, feature_level: 3 }) as NodeReport;
  const forwarding = { clusterId: String(client.clusterId), dialPeer: async () => null };
  const poll = new MemberPoll({ reachableMembers: [member], report }, forwarding);
  const found = await waitFor('its status', async () => (await poll.read()).members[0]?.report);
  poll.close();
  matchExactly(
    t,
    found,
    { role: 'leader', counters: { serving: 1 } },
    'version 0.1.0 is seen as up',
  );
}

async function upgrade(t: Test): Promise<void> {
  const released = new ReleasedBuild();
  let program = released.program;
  const cluster = await Cluster.start({
    test: t,
    nodes: 1,
    hasBallast: true, // version 0.1.0 has no --no-ballast
    hasHttp: false, // its HTTP server does not run on Node 24
    nodeProgram: () => program,
  });
  const endpoints = ['--endpoints', cluster.endpointList];
  const addresses = [...endpoints, '--peers', cluster.peerEndpoint(1)];
  await pollAsMember(t, cluster);
  const { connect } = await released.library();
  const client = await connect({ endpoints: cluster.endpoints, deadlineMs: DEADLINE_MS });
  t.teardown(() => client.close());
  const { session, leases, waiter } = await fill(client, () =>
    released.json('snapshot', ...addresses),
  );
  const backup = path.join(scratch(t), 'backup');
  const [backedUp] = await released.json('backup', '--to', backup, ...addresses);
  const statusBefore = await cluster.status(1);
  const readAudit = async () => (await runInProcess(['audit', '--json', ...endpoints])).out;
  const auditBefore = await readAudit();

  await cluster.kill(1);
  const directory = ['verify', '--folder', cluster.dataDirectory(1)];
  t.strictSame(missing((await released.json(...directory))[0], await json(...directory)), []);
  program = compiledFile('src/cli/main.ts');
  await cluster.restart(1);
  await cluster.leader();

  t.comment('the data directory opens whole');
  t.strictSame(missing(statusBefore, await cluster.status(1)), [], 'a status keeps its counters');
  t.equal(await readAudit(), auditBefore, 'the audit history is the same');
  for (const { name, token } of leases) t.equal((await client.get(name))?.holder?.token, token);
  await t.rejects(client.acquire('off/job'), { code: 'DISABLED' });
  await compareCommands(t, released, cluster);

  t.comment('the released client goes on');
  const [inSession, alone, late] = leases;
  const events = client.watchPrefix('held/', { fromRevision: late.token + 1 });
  await alone.renew();
  await alone.release();
  const next = await waiter;
  t.ok(next.token > late.token, 'the waiter from before the upgrade is granted');
  for await (const item of events) {
    if (item.type === 'granted' && item.token === next.token) break;
  }
  await client.admin.forceRelease('held/late', { token: late.token }, WHY);
  await session.close();
  t.equal((await client.get(inSession.name))?.holder ?? null, null);

  t.comment('its backup is restored');
  const again = await json('backup', '--to', `${backup}-2`, ...addresses);
  t.strictSame(missing(backedUp, again), []);
  const check = ['verify', '--backup', backup];
  t.strictSame(missing((await released.json(...check))[0], await json(...check)), []);
  const restore = ['restore', '--from', backup, '--reason', 'test', ...memberArguments(1)];
  const restored = await json(...restore, '--grace', '1s', '--to', `${backup}-now`);
  const [restoredBefore] = await released.json(...restore, '--to', `${backup}-before`);
  t.strictSame(missing(restoredBefore, restored), []);
  const copy = await startRestored(t, 1, () => path.join(`${backup}-now`, 'node-1'));
  const second = await connect({ endpoints: copy.endpoints, deadlineMs: DEADLINE_MS });
  await t.rejects(second.acquire('off/job'), { code: 'DISABLED' });
  const lease = await second.acquire('held/alone', { waitMs: DEADLINE_MS });
  t.ok(lease.token > next.token, 'tokens go on above those of the first cluster');
  await second.close();
  await client.close();
}

testWithOldBuild(t, 'an upgrade from version 0.1.0', upgrade);
