/**
 * `node src/tools/exec.mjs test/cluster/stored/store.ts` makes the archives that do not exist yet.
 * Only the release writes: its nodes, its client and its command.
 */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { ARCHIVES, FILES_RELEASES, fileOf, GRACE_RELEASES } from './archives.js';
import { recordDifferingShards, recordRestoredTwice } from './record/early-releases.js';
import { recordFiles } from './record/files.js';
import { recordFiveNodes } from './record/five-nodes.js';
import { OldBuild } from './record/old-build.js';
import { recordOneNode } from './record/one-node.js';
import { recordGrace } from './record/restored.js';
import { RELEASES, type Release, releaseNamed } from './releases.js';

/** Fills a directory, and resolves with what belongs in its `contents.json`. */
type Recorder = (build: OldBuild, directory: string) => Promise<object>;

const TAR_FLAGS = ['--owner=0', '--group=0', '--numeric-owner', '--sparse', '--exclude=ballast*'];

async function store(name: string, release: Release, record: Recorder): Promise<void> {
  if (fs.existsSync(fileOf(name))) return;
  const build = new OldBuild(release);
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-stored-'));
  try {
    const contents = await record(build, directory);
    fs.writeFileSync(path.join(directory, 'contents.json'), JSON.stringify(contents, null, 2));
    execFileSync('tar', ['-czf', fileOf(name), ...TAR_FLAGS, '-C', directory, '.']);
    console.log(fileOf(name));
  } finally {
    await build.close();
    fs.rmSync(directory, { recursive: true });
  }
}

for (const release of FILES_RELEASES) await store(`files-${release.name}`, release, recordFiles);
for (const release of RELEASES) await store(`five-${release.name}`, release, recordFiveNodes);
for (const release of GRACE_RELEASES) await store(`grace-${release.name}`, release, recordGrace);
await store('restored-twice', releaseNamed('0.1.0-second'), recordRestoredTwice);
await store('differing-shards', releaseNamed('0.2.0'), recordDifferingShards);
for (const archive of ARCHIVES) {
  await store(archive.name, archive, (build, to) => recordOneNode(build, to, archive));
}
// The clients are still open, because closing them would have released their leases.
process.exit();
