/**
 * Publishes the Java client through the Publisher API of Maven Central. Sonatype's plugin uploads
 * what its own Maven run builds, not the files of SHA256SUMS, and it cannot drop a trial's bundle.
 */

import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { javaFiles } from '../pack-java.mjs';
import { temporaryDirectory } from '../packages.mjs';
import { need, ReleaseError, version } from './settings.mjs';
import { checkedFiles, run } from './steps.mjs';

const POLL_MS = 2_000;

/**
 * Returns a zip of the files in a repository's layout, each with a signature and checksums.
 *
 * @type {(directory: string, folder: string, key: string) => Buffer}
 */
function bundleOf(directory, folder, key) {
  const cwd = temporaryDirectory();
  const options = { cwd, env: { ...process.env, GNUPGHOME: temporaryDirectory() } };
  run(['gpg', '--batch', '--quiet', '--import'], { ...options, input: key });
  try {
    for (const name of javaFiles()) {
      const file = path.join(cwd, 'bundle', folder, name);
      fs.cpSync(path.join(directory, name), file);
      run(['gpg', '--batch', '--armor', '--detach-sign', file], options);
      for (const hash of ['md5', 'sha1']) {
        const sum = createHash(hash).update(fs.readFileSync(file)).digest('hex');
        fs.writeFileSync(`${file}.${hash}`, sum);
      }
    }
  } finally {
    run(['gpgconf', '--kill', 'gpg-agent'], options);
  }
  run(['jar', '--create', '--no-manifest', '--file=bundle.zip', '-C', 'bundle', '.'], options);
  return fs.readFileSync(path.join(cwd, 'bundle.zip'));
}

/** @param {string} directory */
export const maven = (directory) => upload(directory, false);

/**
 * Has Maven Central validate the namespace, the signatures and the files, and publishes nothing.
 *
 * @param {string} directory
 */
export const tryMaven = (directory) => upload(directory, true);

/** @type {(directory: string, isTrial: boolean) => Promise<void>} */
async function upload(directory, isTrial) {
  const given = need('MAVEN_GROUP', 'MAVEN_PORTAL', 'MAVEN_TOKEN', 'MAVEN_SIGNING_KEY');
  const group = given.MAVEN_GROUP;
  const pom = checkedFiles(directory).find((file) => file.endsWith('.pom')) ?? 'a POM';
  if (!fs.readFileSync(path.join(directory, pom), 'utf8').includes(`<groupId>${group}<`)) {
    throw new ReleaseError(`${pom} was built for another group; to rename it, run all jobs again`);
  }

  /** @type {(route: string, init: RequestInit) => Promise<string>} */
  const ask = async (route, init) => {
    const headers = { Authorization: `Bearer ${btoa(given.MAVEN_TOKEN)}` };
    const url = `${given.MAVEN_PORTAL}api/v1/publisher/${route}`;
    const response = await fetch(url, { ...init, headers }).catch((error) => {
      throw new ReleaseError(`Maven Central did not answer: ${error.cause ?? error}`);
    });
    const text = await response.text();
    if (response.ok) return text;
    throw new ReleaseError(`Maven Central answered ${route} with ${response.status}: ${text}`);
  };
  const wanted = `${group}:holdfast-client:${version}`;
  const query = new URLSearchParams({ namespace: group, name: 'holdfast-client', version });
  if (JSON.parse(await ask(`published?${query}`, {})).published) {
    console.log(`${wanted} is already published`);
    return;
  }
  const folder = path.join(...group.split('.'), 'holdfast-client', version);
  const bundle = new Uint8Array(bundleOf(directory, folder, given.MAVEN_SIGNING_KEY));
  const body = new FormData();
  body.set('bundle', new Blob([bundle]), `holdfast-client-${version}.zip`);
  const type = isTrial ? 'USER_MANAGED' : 'AUTOMATIC';
  const id = await ask(`upload?publishingType=${type}`, { method: 'POST', body });
  const accepted = isTrial ? ['VALIDATED'] : ['PUBLISHING', 'PUBLISHED'];
  for (;;) {
    const status = JSON.parse(await ask(`status?id=${id}`, { method: 'POST' }));
    if (accepted.includes(status.deploymentState)) break;
    if (status.deploymentState === 'FAILED') {
      throw new ReleaseError(`Maven Central refused ${wanted}: ${JSON.stringify(status.errors)}`);
    }
    await delay(POLL_MS);
  }
  if (isTrial) await ask(`deployment/${id}`, { method: 'DELETE' });
  else console.log(`published ${wanted}`);
}
