/** Tokens rise over several restores in any order, or the command warns that they may not. */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { RESTORE_REVISION_BUMP, restoreFloor } from '../../../src/core/locks/revision-floors.js';
import { compiledFile } from '../../repo/paths.js';
import { Cluster } from '../harness/cluster.js';
import { endWait, memberArguments, scratch } from '../harness/restored-cluster.js';
import type { RestoredTwiceContents } from '../stored/archives.js';
import { Unpacked } from '../stored/unpacked.js';

const PROGRAM = compiledFile('src/cli/main.ts');
const CONSENT = '--i-know-that-acknowledged-operations-may-be-lost';
const WAIT_MS = 60_000;

const clockFloor = (unixMs = Date.now()) => restoreFloor(Math.floor(unixMs / 1_000));

/** A cluster of one node that is replaced at every restore. */
class Site {
  private readonly directory: string;
  private readonly nodeFlags: string[] = [];
  private restores = 0;

  constructor(private readonly t: Test) {
    this.directory = scratch(t);
  }

  at(name: string): string {
    return path.join(this.directory, name);
  }

  /** Sets the wall clock of the commands that run from now on. */
  stopClockAt(unixMs: number): void {
    fs.writeFileSync(this.at('clock'), `=${unixMs}`);
    const preload = pathToFileURL(compiledFile('test/cluster/harness/shifted-clock.ts'));
    this.nodeFlags.push(`--import=${preload.href}`);
  }

  async run(...words: string[]): Promise<string> {
    const line = [...this.nodeFlags, PROGRAM, ...words];
    const env = { ...process.env, TEST_CLOCK_FILE: this.at('clock') };
    return (await promisify(execFile)(process.execPath, line, { env })).stdout;
  }

  /** Runs a node, takes a lock and a backup, and stops it. Returns the lock's token. */
  async serve(restored: string | null, backup: string | null, holdMsMin = 0): Promise<number> {
    const cluster = await Cluster.start({
      test: this.t,
      nodes: 1,
      hasHttp: false,
      prepareDirectory: (_nodeId, directory) => {
        if (restored !== null) fs.renameSync(`${restored}/node-1`, path.join(directory, 'data'));
      },
    });
    await endWait(cluster);
    await using client = await connect({ endpoints: cluster.endpoints, deadlineMs: WAIT_MS });
    const inputs = { waitMs: WAIT_MS, ...(holdMsMin > 0 && { holdMsMin }) };
    const lease = await client.acquire('jobs/7', inputs);
    await lease.release();
    const node = ['--endpoints', cluster.endpointList, '--peers', cluster.peerEndpoint(1)];
    if (backup !== null) await this.run('backup', '--to', this.at(backup), ...node);
    await client.close();
    await cluster.close();
    return lease.token;
  }

  /** Runs `restore` or `unsafe-recover`. */
  async create(words: readonly string[], members = 1) {
    this.restores += 1;
    const to = this.at(`restored-${this.restores}`);
    const out = await this.run(...words, '--to', to, ...memberArguments(members));
    return { to, out, above: Number(/tokens +above (\d+)/.exec(out)?.[1]) };
  }

  restore(backup: string, ...more: string[]) {
    return this.create(['restore', '--from', this.at(backup), ...more]);
  }
}

t.test('I2: tokens rise after restores of A, of a later B, and of A again', async (t) => {
  const site = new Site(t);
  await site.serve(null, 'a');
  const first = await site.serve((await site.restore('a')).to, 'b');
  const ofB = await site.restore('b');
  t.ok(ofB.above <= clockFloor(), 'the counter is not ahead of the clock');
  t.notMatch(ofB.out, /revision-floor/);
  const second = await site.serve(ofB.to, null);
  t.ok(second > first);
  const again = await site.create(['restore', '--from', site.at('a')], 3);
  t.ok(again.above > second, `${again.above} is above ${second}`);
  // As if the node had run since. Within the second of its restore, it is ahead of the clock.
  for (const file of fs.readdirSync(`${again.to}/node-1`, { recursive: true })) {
    fs.utimesSync(`${again.to}/node-1/${file}`, new Date(), new Date());
  }
  const survivor = ['--folder', `${again.to}/node-1`, '--reason', 'a test', CONSENT];
  const recovered = await site.create(['unsafe-recover', ...survivor]);
  t.ok(recovered.above > again.above, 'unsafe-recover raises the counter too');
  t.ok(recovered.above <= clockFloor(), 'and leaves it below that of any later restore');
});

t.test('I2: a cluster on empty disks continues above the lost one', async (t) => {
  const site = new Site(t);
  const lost = await site.serve(null, null);
  t.ok((await site.serve(null, null)) > lost);
});

t.test('I2: after an election with a fast clock, status fails and a floor is enough', async (t) => {
  const site = new Site(t);
  fs.writeFileSync(site.at('node-clock'), '0');
  const cluster = await Cluster.start({
    test: t,
    nodes: 1,
    hasHttp: false,
    nodeFlags: [`--import=${compiledFile('test/cluster/harness/shifted-clock.ts')}`],
    nodeEnvironment: () => ({ TEST_CLOCK_FILE: site.at('node-clock') }),
  });
  const endpoints = ['--endpoints', cluster.endpointList];
  const backUp = (name: string) =>
    site.run('backup', '--to', site.at(name), ...endpoints, '--peers', cluster.peerEndpoint(1));
  await backUp('older');
  await t.resolves(site.run('status', ...endpoints));
  fs.writeFileSync(site.at('node-clock'), String(200 * 365 * 86_400_000));
  await cluster.restart(1);
  const { revision } = await cluster.status(await cluster.leader());
  const failure = { code: 79, stdout: /Tokens are ahead .* until 2089.*--revision-floor/ };
  await t.rejects(site.run('status', '--require-healthy', ...endpoints), failure);
  await t.resolves(backUp('newer'));
  await cluster.close();
  const ofOlder = await site.restore('older', '--revision-floor', String(revision));
  t.ok((await site.serve(ofOlder.to, null)) > revision);
  t.ok((await site.restore('newer')).above > revision, 'the jump has left room for the bump');
});

t.test('I2: a cluster that an earlier release restored twice', async (t) => {
  const stored = new Unpacked<RestoredTwiceContents>(t, 'restored-twice');
  const { token: ahead, unixMs } = stored.contents;
  const site = new Site(t);
  for (const name of ['first', 'last']) fs.renameSync(stored.at(name), site.at(name));
  // The clock overtakes this counter within weeks, so the restores run a minute after the backup.
  site.stopClockAt(unixMs + 60_000);
  t.ok(ahead > clockFloor(unixMs + 60_000), 'its counter is ahead of the clock');
  const ofLast = await site.restore('last');
  t.match(ofLast.out, /warning .*ahead.*--revision-floor/s);
  const token = await site.serve(ofLast.to, null);
  t.ok(token > ahead + RESTORE_REVISION_BUMP / 2, 'the bump is kept');
  const ofFirst = await site.restore('first', '--revision-floor', String(token));
  t.equal(ofFirst.above, token);
  t.match(ofFirst.out, /warning .*--revision-floor/s, 'a floor ahead of the clock is needed again');
});

t.test('a minimum hold does not lengthen the grace, and the command says so', async (t) => {
  const site = new Site(t);
  await site.serve(null, 'a', 25 * 60_000);
  const { out } = await site.create(['restore', '--from', site.at('a')]);
  t.match(out, /you can shorten that to 30s,/);
  t.match(out, /minimum hold.*may run again/);
});
