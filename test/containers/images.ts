/** Builds the images of this checkout and of a release, unless they are up to date. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { toolPath } from '../integration/cluster/programs.js';
import { LAST_RELEASE_COMMIT } from '../model/older-build.js';
import { filesBelow, projectFile, projectRoot } from '../repo/paths.js';

const installationOf = (program: string): string =>
  path.resolve(fs.realpathSync(toolPath(program)), '../..');

/** The release whose image the labs have. */
export const RELEASE_COMMIT = LAST_RELEASE_COMMIT;

/** What lab/start.sh mounts. */
export const LAB_DIRECTORIES = {
  PROJECT: projectRoot,
  TOOLS: installationOf('kubectl'),
  NODE: installationOf('node24'),
  IMAGES: projectFile('dist-test/containers'),
};

/** Arguments: the release's commit, and the digest of the checkout. */
const BUILD = `
lab=test/containers/lab
[ -e "$IMAGES/base.tar" ] || bash $lab/base-image.sh "$NODE" "$IMAGES/base.tar"
if [ ! -e "$IMAGES/released-$1.tar" ]; then
  mkdir "$RUN/released"
  git archive "$1" | tar xf - -C "$RUN/released"
  KEEP_NETWORK=1 bash $lab/start.sh build.sh /mnt/run/released "released-$1"
fi
if [ "$(cat "$IMAGES/local.digest")" != "$2" ]; then
  KEEP_NETWORK=1 bash $lab/start.sh build.sh /mnt/project local
  echo "$2" > "$IMAGES/local.digest"
fi`;

/** Covers the files that decide what runs in a container. */
function digestOfCheckout(): string {
  const sources = filesBelow('src').filter((file) => !/^src\/(clients|tools)\//.test(file));
  const hash = createHash('sha256');
  const others = ['package-lock.json', 'docs/deploy/Dockerfile', 'docs/deploy/backup.sh'];
  for (const file of [...sources, ...others]) {
    hash.update(file).update(fs.readFileSync(projectFile(file)));
  }
  return hash.digest('hex');
}

export function buildImages(): void {
  const { IMAGES } = LAB_DIRECTORIES;
  fs.mkdirSync(IMAGES, { recursive: true });
  const RUN = fs.mkdtempSync(path.join(tmpdir(), 'holdfast-build-'));
  const script = ['bash', '-eo', 'pipefail', '-c', BUILD, 'build'];
  try {
    execFileSync('flock', [IMAGES, ...script, RELEASE_COMMIT, digestOfCheckout()], {
      cwd: projectRoot,
      env: { ...process.env, ...LAB_DIRECTORIES, RUN },
      encoding: 'utf8',
      stdio: 'pipe',
    });
  } finally {
    fs.rmSync(RUN, { recursive: true, force: true });
  }
}
