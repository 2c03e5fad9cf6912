/** Tokens rise over several restores in any order, or the command warns that they may not. */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import {
  RESTORE_REVISION_BUMP,
  REVISIONS_PER_SECOND,
} from '../../../src/core/locks/snapshot/restored-state.js';
import { buildOldCommit, testWithOldBuild } from '../../model/older-build.js';
import { compiledFile } from '../../repo/paths.js';
import { Cluster } from '../harness/cluster.js';
import { memberArguments, scratch } from '../harness/restored-cluster.js';

/** The last release whose every restore added 2^40 to the counter. */
const BUMPING_COMMIT = 'cf2fba9a48f48ecbd3d642962ef1224f6dbe0d96';
const CURRENT = compiledFile('src/cli/main.ts');
const CONSENT = '--i-know-that-acknowledged-operations-may-be-lost';
const WAIT_MS = 60_000;

const clockFloor = (): number => Math.floor(Date.now() / 1_000) * REVISIONS_PER_SECOND;

/** A cluster of one node that is replaced at every restore. */
class Site {
  private readonly directory: string;
  private restores = 0;

  constructor(
    private readonly t: Test,
    public program: string,
  ) {
    this.directory = scratch(t);
  }

  at(name: string): string {
    return path.join(this.directory, name);
  }

  async run(...words: string[]): Promise<string> {
    return (await promisify(execFile)(process.execPath, [this.program, ...words])).stdout;
  }

  /** Runs a node, takes a lock and a backup, and stops it. Returns the lock's token. */
  async serve(restored: string | null, backup: string | null, holdMsMin = 0): Promise<number> {
    const cluster = await Cluster.start({
      test: this.t,
      nodes: 1,
      hasHttp: false,
      nodeProgram: () => this.program,
      prepareDirectory: (_nodeId, directory) => {
        if (restored !== null) fs.renameSync(`${restored}/node-1`, path.join(directory, 'data'));
      },
    });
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
    return this.create(['restore', '--from', this.at(backup), '--grace', '1ms', ...more]);
  }
}

t.test('I2: tokens rise after restores of A, of a later B, and of A again', async (t) => {
  const site = new Site(t, CURRENT);
  await site.serve(null, 'a');
  const first = await site.serve((await site.restore('a')).to, 'b');
  const ofB = await site.restore('b');
  t.ok(ofB.above <= clockFloor(), 'the counter is not ahead of the clock');
  t.notMatch(ofB.out, /revision-floor/);
  const second = await site.serve(ofB.to, null);
  t.ok(second > first);
  const again = await site.create(['restore', '--from', site.at('a')], 3);
  t.ok(again.above > second, `${again.above} is above ${second}`);
  const survivor = ['--folder', `${again.to}/node-1`, '--reason', 'a test', CONSENT];
  const recovered = await site.create(['unsafe-recover', ...survivor]);
  t.ok(recovered.above > again.above, 'unsafe-recover raises the counter too');
  t.ok(recovered.above <= clockFloor(), 'and leaves it below that of any later restore');
});

testWithOldBuild(t, 'I2: a cluster that an earlier release restored twice', async (t) => {
  const site = new Site(t, path.join(buildOldCommit('whole', BUMPING_COMMIT), 'src/cli/main.js'));
  await site.serve(null, 'a');
  await site.serve((await site.restore('a')).to, 'b');
  const ahead = await site.serve((await site.restore('b')).to, 'c');
  t.ok(ahead > clockFloor(), 'its counter is ahead of the clock');
  site.program = CURRENT;
  const ofC = await site.restore('c');
  t.match(ofC.out, /warning .*older backup.*--revision-floor/s);
  const token = await site.serve(ofC.to, null);
  t.ok(token > ahead + RESTORE_REVISION_BUMP / 2, 'the bump is kept');
  const ofA = await site.restore('a', '--revision-floor', String(token));
  t.equal(ofA.above, token);
  t.match(ofA.out, /warning .*--revision-floor/s, 'a floor ahead of the clock is needed again');
});

t.test('a minimum hold does not lengthen the grace, and the command says so', async (t) => {
  const site = new Site(t, CURRENT);
  await site.serve(null, 'a', 25 * 60_000);
  const { out } = await site.create(['restore', '--from', site.at('a')]);
  t.match(out, /nothing is granted for 30s/);
  t.match(out, /minimum hold.*may run again/);
});
