/** Backups and restores with real mounts: empty ones, full ones and read-only ones. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { startCluster } from '../../../src/testing/index.js';
import { runCli } from '../../cluster/harness/cli.js';
import { isIsolated } from '../isolated.js';
import { scratchDirectory } from '../package/project.js';

const MEMBERS = ['--peers', '1=127.0.0.1:21601', '--clients', '1=127.0.0.1:21401'];

function mount(t: Test, words: readonly string[]): string {
  const directory = fs.mkdtempSync(path.join(scratchDirectory(t), 'disk '));
  execFileSync('mount', [...words, directory]);
  t.teardown(() => execFileSync('umount', [directory]));
  return directory;
}

const tmpfs = (options: string): string[] => ['-t', 'tmpfs', '-o', options, 'none'];

async function succeeds(t: Test, ...words: string[]): Promise<string> {
  const { status, out, err } = await runCli(t, words);
  t.equal(status, 0, `${words[0]} ${err}`);
  return out;
}

for (const shards of isIsolated(import.meta.url) ? [1, 2] : []) {
  await t.test(`with ${shards} shards`, async (t) => {
    const cluster = await startCluster(shards === 1 ? {} : { shards });
    t.teardown(() => cluster.stop());
    const backup = ['backup', '--all-shards', '--endpoints', cluster.endpoints.join(), '--to'];
    const shard = shards === 1 ? [] : ['--shard', 'main'];
    const restore = ['restore', '--copy', ...MEMBERS, ...shard, '--from'];
    let from = '';
    for (const words of [tmpfs('size=50m'), ['--bind', scratchDirectory(t)]]) {
      from = mount(t, words);
      await succeeds(t, ...backup, from);
      t.strictSame(fs.readdirSync(path.dirname(from)), [path.basename(from)]);
      t.notMatch(fs.readdirSync(from).join(), /unfinished/);
      for (const directory of [from, ...(shards === 1 ? [] : [`${from}/main`])]) {
        fs.writeFileSync(`${directory}/.DS_Store`, '');
      }
      t.match(await succeeds(t, 'verify', '--backup', from), /ignored: ".DS_Store".*no fault/s);
      const to = mount(t, tmpfs('size=500m'));
      await succeeds(t, ...restore, from, '--to', to);
      t.strictSame(fs.readdirSync(to), ['node-1']);
      await succeeds(t, 'verify', '--folder', `${to}/node-1`);
    }
    for (const [options, code] of [
      ['size=4k', 'ENOSPC'],
      ['ro', 'EROFS'],
    ] as const) {
      for (const words of [backup, [...restore, from, '--to']]) {
        const disk = mount(t, tmpfs(options));
        const { status, err } = await runCli(t, [...words, `${disk}/new`]);
        t.equal(status, 1);
        t.match(err, `SYSTEM: Writing to the disk at ${disk} on this machine failed: ${code}`);
        t.strictSame(fs.readdirSync(disk), []);
      }
    }
  });
}
