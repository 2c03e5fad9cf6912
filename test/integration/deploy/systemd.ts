/** The stand-ins with which a site follows the pages for systemd, and the resulting cluster. */
import fs from 'node:fs';
import path from 'node:path';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { projectFile } from '../../repo/paths.js';
import { blocksOf, type Machine, type Site } from './site.js';

export const NODES = ['holdfast-1', 'holdfast-2', 'holdfast-3'];
const PATIENCE_MS = 120_000;
/**
 * A stand-in for a package is the script that it installs as the command. Under a prefix, the
 * command is a link to the program that this script runs.
 */
const NPM = `bin=/usr/local/bin/holdfast
if [ "$4" = --prefix ]; then
  mkdir -p "$5/bin" && exec ln -s "$(awk '$2 == "node" { print $3 }' "$3")" "$5/bin/holdfast"
fi
[ "$1 $2" = "install -g" ] && cp --remove-destination "$3" $bin && chmod 755 $bin`;

/** The package of the working tree. */
export const PACKAGE = `#!/bin/sh
exec node /usr/local/lib/node_modules/holdfast/src/cli/holdfast.mjs "$@"\n`;

export function serverNamed(site: Site, name: string): Machine {
  const server = site.servers.find((each) => each.name === name);
  if (server === undefined) throw new Error(`the site has no ${name}`);
  return server;
}

/** Gives the machines addresses and npm, the operator ssh and scp, and the servers systemctl. */
export async function installSystemd(site: Site): Promise<void> {
  const { operator, servers, directory } = site;
  await site.assign(1);
  const hosts = servers.map(({ name, pid }) => `${name}) pid=${pid};;`).join(' ');
  const enter = 'exec nsenter -t$pid --net --uts --mount env -i -C $home HOME=$home PATH="$PATH"';
  const login = `home=${directory}/$1/home; shift; umask 022; ${enter} sh -c "$*"`;
  operator.install('ssh', `case $1 in ${hosts} *) exit 255;; esac; ${login}`);
  operator.install('npm', `[ "$*" != "root -g" ] || exec echo /usr/local/lib/node_modules\n${NPM}`);
  operator.install('scp', 'ssh "$(tr -d : <<< "$2")" "cat > $1" < "$1"');
  const systemctl = fs.readFileSync(projectFile('test/integration/deploy/systemctl.sh'), 'utf8');
  for (const server of servers) {
    fs.mkdirSync(path.join(directory, server.name, 'home'));
    for (const name of ['systemctl', 'journalctl', 'systemd-notify'])
      server.install(name, systemctl);
    server.install('npm', NPM);
    // Debian resolves a machine's own name like this.
    await server.run(`sed -i '1a 127.0.1.1 ${server.name}' /etc/hosts`);
    const manager = server.start(['systemctl', 'manage']);
    await manager.until('the service manager', () => manager.output.includes('managing'));
  }
}

/** Waits until the nodes on these hosts are ready. Rejects with the log of one that is not. */
export async function untilReady(site: Site, hosts: readonly string[] = NODES): Promise<void> {
  for (const host of hosts) {
    const isReady = (): Promise<string> => site.operator.run(`curl -sf ${host}:7501/readyz`);
    await waitFor(`${host} to be ready`, isReady, PATIENCE_MS).catch(async (error: Error) => {
      const log = await serverNamed(site, host).run('journalctl -o cat -u holdfast | tail -n 20');
      throw new Error(`${error.message}\n${log}`);
    });
  }
}

/** Runs all `sh` blocks under a heading, and rejects if any command in them fails. */
export async function follow(site: Site, page: string, heading: string): Promise<string> {
  let output = '';
  for (const block of blocksOf(page, heading)) output += await runBlock(site, block);
  return output;
}

/** `set -e` overlooks a failure before `&&`, which the block's exit code shows. */
export function runBlock(site: Site, block: string): Promise<string> {
  return site.shell(`${block}[ $? = 0 ]`);
}

/** Puts the package where step 1 of deploying.md expects it. */
export async function fetchPackage(site: Site): Promise<void> {
  fs.writeFileSync(path.join(site.directory, 'holdfast.tgz'), PACKAGE);
  await site.shell('cd');
}

/** Follows steps 1 to 4 of deploying.md, and copies the scripts for maintenance. */
export async function deploy(site: Site): Promise<void> {
  await installSystemd(site);
  await fetchPackage(site);
  for (const step of ['1. ', '2. ']) await follow(site, 'deploying.md', step);
  // A busy machine then causes no election in the middle of a step.
  await site.shell("echo 'election-timeout-ms: 2000' | tee -a holdfast.yaml nodes/*/holdfast.yaml");
  for (const step of ['3. ', '4. ']) await follow(site, 'deploying.md', step);
  await follow(site, 'deploying.md', 'Copy the scripts');
  await untilReady(site);
}

/** Takes a lock for ten minutes. Resolves with its token. */
export async function holdLock(site: Site, name: string): Promise<number> {
  const curl =
    'curl -sS --fail-with-body --cacert certs/ca.crt --oauth2-bearer "$(cat root.token)"';
  const url = `https://holdfast-1:7501/v1/locks/${name}/acquire`;
  return JSON.parse(await site.shell(`${curl} ${url} --json '{"ttl_ms":600000}'`)).fencing_token;
}
