/**
 * `node src/tools/exec.mjs test/cluster/stored/store.ts` makes the missing archives of the newest
 * release in releases.ts. Only that release writes: its nodes, its client and its command.
 */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { ARCHIVES, fileOf } from './archives.js';
import { recordFiles } from './record/files.js';
import { recordFiveNodes } from './record/five-nodes.js';
import { recordGrace } from './record/grace.js';
import { OldBuild } from './record/old-build.js';
import { recordOneNode } from './record/one-node.js';
import { RELEASES, type Release } from './releases.js';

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

const newest = RELEASES.at(-1)!;
await store(`files-${newest.name}`, newest, recordFiles);
await store(`five-${newest.name}`, newest, recordFiveNodes);
await store(`grace-${newest.name}`, newest, recordGrace);
for (const archive of ARCHIVES.filter(({ commit }) => commit === newest.commit)) {
  await store(archive.name, archive, (build, to) => recordOneNode(build, to, archive));
}
// The clients are still open, because closing them would have released their leases.
process.exit();
