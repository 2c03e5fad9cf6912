/**
 * Pastes the upgrade of deploying.md on a cluster that the manual of the last release has set up,
 * while the release's own `holdfast lock` holds a lock.
 */
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { readVersion } from '../../../src/server/version.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { LAST_RELEASE_COMMIT } from '../../model/older-build.js';
import { Release } from './release.js';
import { type Job, Site } from './site.js';
import * as systemd from './systemd.js';

interface NodeRow {
  readonly version: string;
  readonly feature_level: number;
}

class Upgrade {
  private holder!: Job;

  constructor(
    readonly site: Site,
    readonly release: Release,
  ) {}

  async hold(): Promise<void> {
    const lock = "holdfast lock held --ttl 5m -- sh -c 'echo token $HOLDFAST_TOKEN; sleep 1d'";
    this.holder = this.site.type(lock);
    await this.holder.until('the lock', () => /token \d+\n/.test(this.holder.output));
  }

  follow(heading: string, page = 'deploying.md'): Promise<string> {
    return systemd.follow(this.site, page, heading);
  }

  onNodes(command: string): Promise<string> {
    return this.site.shell(`for n in 1 2 3; do ssh holdfast-$n '${command}'; done`);
  }

  async nodes(): Promise<NodeRow[]> {
    return JSON.parse(await this.site.shell('holdfast status --json --require-healthy')).nodes;
  }

  /** Checks which build the nodes run, what `status` says of that, and the lock. */
  async check(t: Test, build: 'old' | 'new'): Promise<void> {
    const commands = await this.onNodes('cat /proc/$(cat /run/units/holdfast.pid)/cmdline');
    t.equal(commands.split(this.release.build).length - 1, build === 'old' ? 3 : 0, build);
    const version = build === 'old' ? this.release.version : readVersion();
    const versions = (await this.nodes()).map((node) => node.version);
    t.strictSame(versions, [version, version, version]);
    const [, token] = /token (\d+)/.exec(this.holder.output) ?? [];
    t.match(await this.site.shell('holdfast get held --json'), `"fencing_token":${token},`);
    t.equal(this.holder.child.exitCode, null, 'the job still runs');
  }
}

async function upgradeAndGoBack(t: Test, upgrade: Upgrade): Promise<void> {
  const { site, release } = upgrade;
  await upgrade.hold();
  // The upgrade takes place in another shell than the deployment.
  await site.shell('unset HOLDFAST_ENDPOINTS HOLDFAST_TLS_CA HOLDFAST_AUTH_TOKEN');
  fs.writeFileSync(path.join(site.workDirectory, 'holdfast-new.tgz'), systemd.PACKAGE);
  fs.writeFileSync(path.join(site.workDirectory, 'old-holdfast'), release.tarball);
  await upgrade.follow('Prepare\n');
  const verify = 'sh old-holdfast verify --backup backups/before-upgrade-*';
  t.match(await site.shell(verify), /no fault/, 'the previous version reads the backup');
  const level = (await upgrade.nodes())[0]?.feature_level;
  const backUp = () => site.shell('ssh holdfast-ops sudo systemctl start holdfast-backup');
  await upgrade.follow('Upgrade the scheduled jobs').then(backUp);
  await upgrade.follow('Install the new version');
  await upgrade.check(t, 'new');
  t.equal((await upgrade.nodes())[0]?.feature_level, level, 'the way back is open');
  await backUp();
  await upgrade.follow('Go back');
  await upgrade.check(t, 'old');
  t.equal(await upgrade.onNodes('cat /etc/default/holdfast'), '');
  await t.rejects(upgrade.follow('Accept'), /does not have the new version.*No node was stopped/s);
}

async function upgradeForGood(t: Test, upgrade: Upgrade): Promise<void> {
  const { site, release } = upgrade;
  await upgrade.follow('Prepare\n');
  await site.shell('bash upgrade.sh install holdfast-1 holdfast-2 holdfast-3');
  await upgrade.follow('Accept');
  const isRaised = async () => (await upgrade.nodes())[0]?.feature_level === FEATURE_LEVEL_MAX;
  await waitFor('the new level', isRaised, 120_000);
  t.equal(await site.shell('ssh holdfast-2 cat holdfast-previous.tgz'), release.tarball);
  await t.rejects(upgrade.follow('Go back'), /already accepted.*No node was stopped/s);
  await upgrade.check(t, 'new');
}

async function failSteps(t: Test, upgrade: Upgrade): Promise<void> {
  const { site } = upgrade;
  const install = () => site.shell('bash upgrade.sh install holdfast-3 holdfast-1');
  await site.shell('ssh holdfast-2 mv holdfast.tgz aside.tgz');
  await t.rejects(upgrade.follow('Prepare\n'), /holdfast-2 lacks the package.*No node was stop/s);
  await site.shell('ssh holdfast-2 mv aside.tgz holdfast.tgz');
  // The running node has not read this, and the new version would not start with it.
  const variables = (text: string) =>
    site.shell(`echo '${text}' | ssh holdfast-3 sudo tee /etc/default/holdfast`);
  await variables('HOLDFAST_DATA=/dev/shm/holdfast');
  await t.rejects(upgrade.follow('Prepare\n'), /is on tmpfs.*holdfast-3 is not prepared/s);
  await t.rejects(install(), /holdfast-3 is not prepared.*No node was stopped/s);
  await variables('');
  const lower = 'sudo -u holdfast prlimit --pid $(cat /run/units/holdfast.pid) -n700';
  await site.shell(`ssh holdfast-3 '${lower}'`);
  await t.rejects(upgrade.follow('Prepare\n'), /open files is 700.*holdfast-3 is not prepared/s);
  await site.shell('ssh holdfast-3 sudo systemctl restart holdfast');
  await waitFor('a healthy cluster', () => upgrade.nodes(), 120_000);
  await upgrade.follow('Prepare\n');

  await site.shell('ssh holdfast-3 rm holdfast-new.tgz');
  const restarted = /failed on holdfast-3. .* runs again and is ready.\nNot touched: holdfast-1\n/;
  await t.rejects(install(), restarted);
  await waitFor('a healthy cluster', () => upgrade.nodes(), 120_000);

  await site.shell(`printf '#!/bin/sh\\nexit 70' | ssh holdfast-3 'cat > holdfast-new.tgz'`);
  const down = /on holdfast-3 did not start.*Not touched: holdfast-1\n.*rescue HOST/s;
  await t.rejects(site.shell('WAIT_S=0 bash upgrade.sh install holdfast-3 holdfast-1'), down);
  await upgrade.follow('If a step fails');
  await waitFor('a healthy cluster', () => upgrade.nodes(), 120_000);
  await upgrade.check(t, 'old');
}

/** The level has risen, so the previous package does not start, and the manual's rescue helps. */
async function tryToUndo(t: Test, upgrade: Upgrade): Promise<void> {
  const down = /on holdfast-1 did not start.*Not touched: holdfast-2 holdfast-3\n/s;
  await t.rejects(upgrade.follow('At the same level', 'upgrading.md'), down);
  await upgrade.site.shell('bash upgrade.sh rescue holdfast-1');
  await waitFor('a healthy cluster', () => upgrade.nodes(), 120_000);
  await upgrade.check(t, 'new');
}

t.test('a cluster of the last release, with scheduled backups', async (t) => {
  const site = await Site.open(t, [...systemd.NODES, 'holdfast-ops']);
  const upgrade = new Upgrade(site, new Release(LAST_RELEASE_COMMIT));
  await upgrade.release.deploy(site);
  await upgrade.release.follow(site, 'maintenance.md', 'Prepare a machine');
  await upgrade.release.follow(site, 'backup.md', 'Schedule backups');
  await upgradeAndGoBack(t, upgrade);
  await failSteps(t, upgrade);
  await upgradeForGood(t, upgrade);
  await tryToUndo(t, upgrade);
});
