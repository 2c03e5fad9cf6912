/** The data directory and the backup of every feature level open whole in this build. */
import fs from 'node:fs';
import t, { type Test } from 'tap';
import { type Client, connect } from '../../../src/client/index.js';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { FEATURE_LEVEL_TAIL } from '../../../src/storage/tail/write-ahead-tail.js';
import type { AuditJson } from '../../../src/views/json-types.js';
import { readPage } from '../../docs/markdown.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { runInProcess } from '../harness/cli-in-process.js';
import type { Cluster } from '../harness/cluster.js';
import { programWithoutExpiry } from '../harness/patched-clocks.js';
import { endWait, json, memberArguments } from '../harness/restored-cluster.js';
import { waitFor } from '../harness/wait-for.js';
import { ARCHIVES, type Archive, type Contents, jsonLines } from './archives.js';
import { PATIENT, refusesToken, releaseById, relocate, Unpacked } from './unpacked.js';

const LONG = { ttlMs: 600_000, ...PATIENT };
/** Nobody keeps the stored sessions and waits alive, so a slow machine would lose them. */
const WITHOUT_EXPIRY = programWithoutExpiry(t);

class Stored extends Unpacked<Contents> {
  readonly keyFlags: string[];
  readonly loginFlags: string[] = [];

  constructor(t: Test, archive: Archive) {
    super(t, archive.name);
    this.keyFlags = archive.isEncrypted ? ['--encryption-key-file', this.at('key')] : [];
    if (this.contents.authTokens === undefined) return;
    fs.writeFileSync(this.at('token'), this.contents.authTokens.admin);
    this.loginFlags.push('--auth-token-file', this.at('token'));
  }

  /** Counts the records that `verify` no longer finds when the write-ahead tail is taken away. */
  async countTailRecords(): Promise<number> {
    const words = ['verify', '--folder', this.at('data'), '--json', ...this.keyFlags];
    const lastIndex = async (): Promise<number> =>
      JSON.parse((await runInProcess(words)).out).log.last;
    fs.renameSync(this.at('data/log/tail'), this.at('tail'));
    const inSegments = await lastIndex();
    fs.renameSync(this.at('tail'), this.at('data/log/tail'));
    this.t.ok(inSegments > 0, 'the segments are read without the tail');
    return (await lastIndex()) - inSegments;
  }

  /** Starts s1, which gets a revocation from the journal of `main`, or by a rejoin. */
  async checkJournal(main: Cluster, isRestored: boolean): Promise<void> {
    const s1 = await this.start('data-s1');
    const isRefused = () => refusesToken(s1, this.contents.revokedToken!);
    this.t.notOk(await isRefused(), 's1 has missed the revocation');
    // Both shards have new addresses.
    if (isRestored) {
      const places = ['--at', main.endpointList, '--endpoints', s1.endpointList];
      const token = ['--join-token-file', this.at('restored/restore.token')];
      await json('shard', 'rejoin', ...places, ...token, '--timeout', '60s', ...this.loginFlags);
    } else {
      await relocate(main, s1);
    }
    await waitFor('the revocation at s1', isRefused, PATIENT.deadlineMs);
  }

  override start(name: string): Promise<Cluster> {
    return super.start(name, this.contents.authTokens?.admin, this.keyFlags);
  }

  /** Starts the restored node, and opens it. */
  async startRestored(isShard: boolean): Promise<Cluster> {
    const admin = this.contents.authTokens?.admin;
    const token = admin && fs.readFileSync(this.at('restored/restore.token'), 'utf8').trim();
    const cluster = await super.start('restored/node-1', token, this.keyFlags);
    if (admin) this.t.ok(await refusesToken(cluster, admin), 'no token of the backup works yet');
    if (isShard) await this.checkJournal(cluster, true);
    else await endWait(cluster);
    if (admin) cluster.credentials = { authToken: () => admin };
    const end = ['admin', 'shorten-grace', '0', '--shard', 'main', '--reason', 'a test'];
    if (isShard) await json(...end, '--endpoints', cluster.endpointList, ...this.loginFlags);
    return cluster;
  }

  /** Checks that the rules of the old cluster still hold: disabled names, policies and access. */
  async checkRules({ endpoints, credentials }: Cluster, level: number): Promise<void> {
    const { t } = this;
    await using admin = await connect({ endpoints, ...credentials, ...PATIENT });
    await t.rejects(admin.acquire('off/job', LONG), { code: 'DISABLED' });
    if (level >= 6) await t.rejects(admin.acquire('short/job', LONG), { code: 'BAD_REQUEST' });
    const authToken = this.contents.authTokens?.worker;
    if (authToken === undefined) return;
    await t.rejects(connect({ endpoints, ...PATIENT }), { code: 'UNAUTHENTICATED' });
    await using worker = await connect({ endpoints, authToken, ...PATIENT });
    await t.rejects(worker.acquire('other', LONG), { code: 'FORBIDDEN' });
    await t.resolves(worker.withLock('held/new', { ...LONG, waitMs: 600_000 }, () => undefined));
  }
}

/** Each stored grant and wait has its span, with its recorded time or else an estimate. */
async function checkHistory(t: Test, client: Client, audit: readonly AuditJson[]): Promise<void> {
  const { spans } = await client.history({ prefix: '', since: 0 });
  const begins = audit.filter(({ type }) => type === 'granted' || type === 'queued');
  const told = begins.map(({ revision }) => {
    const span = spans.find((each) => each.revision === revision);
    return [span?.name, span?.principal, span?.isEstimated ? undefined : span?.startMs];
  });
  t.ok(begins.length > 0);
  t.strictSame(
    told,
    begins.map(({ name, principal, wall_time_ms }) => [name, principal, wall_time_ms]),
  );
}

async function openDirectory(t: Test, archive: Archive): Promise<void> {
  const stored = new Stored(t, archive);
  const { revision, digest, tokens, leaseId, audit } = stored.contents;
  // A running node logs the use of a token, which changes its digest. So the replay is offline.
  const replayed = await json('verify', '--folder', stored.at('data'), ...stored.keyFlags);
  matchExactly(t, replayed, { sound: true, state: { revision, digest } });
  if (archive.level >= FEATURE_LEVEL_TAIL) {
    const count = await stored.countTailRecords();
    t.ok(count > 0, `${count} records are only in the tail`);
  }
  const { program } = stored;
  stored.program = WITHOUT_EXPIRY;
  const cluster = await stored.start('data');
  const flags = [...stored.loginFlags, ...(archive.isShard ? ['--shard', 'main'] : [])];
  const read = await runInProcess(
    ['audit', '--json', '--timeout', '60s', ...flags],
    cluster.endpointList,
  );
  t.equal(read.status, 0, read.err);
  // A read of the audit stream can itself be an event.
  matchExactly(
    t,
    jsonLines(read.out).slice(0, audit.length),
    audit,
    'every event has its old fields and values',
  );

  t.comment('the level rises, and the leases and the waiter stay');
  const isRaised = async () => (await cluster.status(1)).featureLevel === FEATURE_LEVEL_MAX;
  await waitFor('the newest level', isRaised);
  const { endpoints, credentials } = cluster;
  await using client = await connect({ endpoints, ...credentials, ...PATIENT });
  for (const [name, token] of Object.entries(tokens)) {
    t.equal((await client.get(name, PATIENT)).holder?.token, token, name);
  }
  await checkHistory(t, archive.isShard ? client.shard('main') : client, audit as AuditJson[]);
  const admin = stored.contents.authTokens?.admin;
  t.equal(await releaseById(cluster.httpUrl(1), leaseId, admin), 200, 'an old lease id works');
  t.ok((await client.get('held/alone', PATIENT)).holder!.token > revision, 'the waiter is granted');
  await stored.checkRules(cluster, archive.level);
  if (archive.isShard) {
    // A shard passes a change on only after some time.
    stored.program = program;
    await cluster.restart(1);
    await stored.checkJournal(cluster, false);
  }
  const { ticket } = stored.contents;
  if (ticket === undefined) return;
  await using receiver = await connect({ endpoints, ...credentials, ...PATIENT });
  await using resumed = await receiver.resume(ticket, PATIENT);
  t.equal(resumed.name, 'eu/sent', 'the ticket of s1 works');
}

async function restoreBackup(t: Test, archive: Archive): Promise<void> {
  const stored = new Stored(t, archive);
  const checked = await json('verify', '--backup', stored.at('backup'), ...stored.keyFlags);
  t.equal(checked.feature_level, archive.level);
  const places = ['--from', stored.at('backup'), '--to', stored.at('restored')];
  await json('restore', ...places, ...memberArguments(1), ...stored.keyFlags);
  const cluster = await stored.startRestored(archive.isShard === true);
  const { endpoints, credentials } = cluster;
  await using client = await connect({ endpoints, ...credentials, ...PATIENT });
  await using lease = await client.acquire('held/alone', { ...LONG, waitMs: 600_000 });
  t.ok(lease.token > stored.contents.revision, 'tokens go on above those of the old cluster');
  await stored.checkRules(cluster, archive.level);
}

// Each test waits for elections and grace periods about half of its time.
t.jobs = 2;

t.test('every released feature level has an archive', async (t) => {
  // The newest level may be unreleased, and can then still change.
  const isReleased = !/^## Unreleased$/m.test(readPage('CHANGELOG.md'));
  for (let level = 1; level <= FEATURE_LEVEL_MAX - (isReleased ? 0 : 1); level += 1) {
    t.ok(
      ARCHIVES.some((archive) => archive.level === level),
      `level ${level}`,
    );
  }
});

for (const archive of ARCHIVES) {
  t.test(`the data directory ${archive.name} opens`, (t) => openDirectory(t, archive));
  t.test(`the backup ${archive.name} is restored`, (t) => restoreBackup(t, archive));
}
