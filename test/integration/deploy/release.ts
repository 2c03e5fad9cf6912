/** Sets up a site as the last release's manual did, with that release's build and files. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { buildOldCommit, fileAt } from '../../model/older-build.js';
import { projectFile, projectRoot } from '../../repo/paths.js';
import { blocksOf, type Site } from './site.js';
import { installSystemd, NODES, runBlock, untilReady } from './systemd.js';

export class Release {
  readonly version: string;
  /** The directory of its build, relative to the project. */
  readonly build: string;
  /** The stand-in for its package. */
  readonly tarball: string;

  constructor(readonly commit: string) {
    const manifest = fileAt(commit, 'package.json');
    this.version = JSON.parse(manifest).version;
    // The shared build has the present version, so this copy gets the release's own.
    this.build = `dist-test/images/release-${commit}`;
    if (!fs.existsSync(projectFile(`${this.build}/package.json`))) {
      const sources = `${buildOldCommit('whole', commit)}/src`;
      fs.cpSync(sources, projectFile(`${this.build}/src`), { recursive: true });
      fs.writeFileSync(projectFile(`${this.build}/package.json`), manifest);
    }
    const main = `/usr/local/lib/node_modules/holdfast/${this.build}/src/cli/main.js`;
    this.tarball = `#!/bin/sh\nexec node ${main} "$@"\n`;
  }

  /** Runs the blocks under a heading of the release's own page. */
  async follow(site: Site, page: string, heading: string): Promise<void> {
    for (const block of blocksOf(page, heading, this.commit)) await runBlock(site, block);
  }

  /** Follows steps 1 to 5 of its deploying.md. */
  async deploy(site: Site): Promise<void> {
    await installSystemd(site);
    site.operator.install('holdfast', this.tarball);
    for (const name of NODES) {
      fs.writeFileSync(path.join(site.directory, name, 'home/holdfast.tgz'), this.tarball);
      await site.shell(`ssh ${name} sudo npm install -g ./holdfast.tgz`);
    }
    const files = path.join(site.directory, 'files.tar');
    execFileSync('git', ['archive', '-o', files, `${this.commit}:docs/deploy`], {
      cwd: projectRoot,
    });
    // A busy machine then causes no election in the middle of a step.
    await site.shell(`mkdir -m 700 ~/holdfast-cluster; cd ~/holdfast-cluster; tar xf ${files}
      for file in holdfast*.yaml; do echo 'election-timeout-ms: 2000' >> $file; done`);
    for (const step of ['3. ', '4. ']) await this.follow(site, 'deploying.md', step);
    await untilReady(site);
    await this.follow(site, 'deploying.md', '5. ');
  }
}
