/**
 * An operator's machine and some servers, each with its own network, host name and mounts. They
 * reach only each other, and what they write to /etc, /usr/local and /var stays in a scratch
 * directory. Holdfast is installed on each, as `npm install -g` would.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { readProcFile } from '../../../src/cli/watchdog/process-table.js';
import { Hopeless, waitFor } from '../../cluster/harness/wait-for.js';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { fileAt } from '../../model/older-build.js';
import { projectRoot } from '../../repo/paths.js';

const PATH = '/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
const NAMESPACES = ['--net', '--uts', '--mount'];
/** Arguments: the machine's directory, its host name, the project, and Node. */
const BOOT = `
cd "$1"; mkdir layers lib; mount -t tmpfs tmpfs layers
# Some builds of Node load libraries from ../lib, so the machine gets the whole installation.
mkdir layers/node; mount --bind -o ro "$(dirname "$4")/.." layers/node
for top in /etc /usr/local; do
  mkdir -p layers$top/upper layers$top/work
  mount -t overlay -o lowerdir=$top,upperdir=layers$top/upper,workdir=layers$top/work overlay $top
done
package=/usr/local/lib/node_modules/holdfast
mkdir -p $package /usr/local/bin; mount --bind "$3" $package
mkdir -p /usr/local/node; mount --bind layers/node /usr/local/node
# Such a build also reads openssl.cnf at its original path, which other users may not enter.
rm -f /usr/local/bin/node
printf '#!/bin/sh\\nOPENSSL_CONF=/dev/null exec /usr/local/node/bin/node "$@"' > /usr/local/bin/node
chmod 755 /usr/local/bin/node
ln -sfn $package/src/cli/holdfast.mjs /usr/local/bin/holdfast
mount --bind lib /var/lib; mount -t tmpfs tmpfs /var/log; mount -t tmpfs tmpfs /run
rm -f /etc/hosts; echo 'hosts: files' > layers/nsswitch.conf
mount --bind layers/nsswitch.conf /etc/nsswitch.conf
echo "$2" > /proc/sys/kernel/hostname; ip link set lo up
echo booted; exec cat`;

const SUDO = `[ "$1" = -u ] || exec "$@"
exec setpriv --reuid="$2" --regid="$2" --clear-groups "\${@:3}"`;

export type Environment = Readonly<Record<string, string>>;

export function childrenOf(pid: number): number[] {
  // The watchdog of `holdfast lock` starts its command in a second thread.
  const texts = fs
    .readdirSync(`/proc/${pid}/task`)
    .map((task) => readProcFile(pid, `task/${task}/children`));
  return texts.join(' ').split(' ').filter(Boolean).map(Number);
}

/** The process is stopped first, so that it starts no child that would be missed. */
function killTree(pid: number): void {
  try {
    process.kill(pid, 'SIGSTOP');
    for (const child of childrenOf(pid)) killTree(child);
    process.kill(pid, 'SIGKILL');
  } catch {
    // It has ended by itself.
  }
}

/** A process on a machine. */
export class Job {
  output = '';
  /** The exit code, or the signal's name. */
  readonly ended: Promise<number | string>;

  constructor(readonly child: ChildProcess) {
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on('data', (text) => {
        this.output += text;
      });
    }
    this.ended = once(child, 'close').then(([status, signal]) => status ?? signal);
  }

  /** Resolves with the output. Rejects with it unless the exit code is 0. */
  async succeeded(): Promise<string> {
    const status = await this.ended;
    if (status === 0) return this.output;
    throw new Error(`${this.child.spawnargs.at(-1)} ended with ${status}: ${this.output}`);
  }

  /** Like waitFor, but it gives up with the output when the process has ended. */
  until<Found>(
    what: string,
    look: () => Found | Promise<Found>,
    patienceMs = 120_000,
  ): Promise<NonNullable<Found>> {
    const lookWhileAlive = (): Found | Promise<Found> => {
      const { exitCode, signalCode } = this.child;
      if ((exitCode ?? signalCode) !== null) throw new Hopeless(`${what}: ${this.output}`);
      return look();
    };
    return waitFor(what, lookWhileAlive, patienceMs);
  }
}

export class Machine {
  /** @param pid of the process that holds the namespaces */
  constructor(
    readonly name: string,
    readonly pid: number,
    private readonly site: Site,
  ) {}

  start(words: readonly string[], environment: Environment = {}): Job {
    return this.site.spawn(['nsenter', `-t${this.pid}`, ...NAMESPACES, ...words], environment);
  }

  /** Runs a bash script that stops at its first failure, and resolves with its output. */
  run(script: string, environment: Environment = {}): Promise<string> {
    return this.start(['bash', '-eo', 'pipefail', '-c', script], environment).succeeded();
  }

  /** A path of this machine, for the test's own process. */
  file(name: string): string {
    return `/proc/${this.pid}/root${name}`;
  }

  /** Installs a shell script as a command. */
  install(name: string, script: string): void {
    const file = this.file(`/usr/local/bin/${name}`);
    fs.rmSync(file, { force: true });
    fs.writeFileSync(file, `#!/bin/bash\n${script}\n`, { mode: 0o755 });
  }
}

export class Site {
  readonly directory = fs.mkdtempSync(path.join(tmpdir(), 'holdfast-site-'));
  /** Where the pages have the operator work. */
  readonly workDirectory = path.join(this.directory, 'holdfast-cluster');
  operator!: Machine;
  readonly servers: Machine[] = [];
  private readonly jobs: Job[] = [];

  /** The servers have no addresses until `assign`. */
  static async open(
    test: { teardown(end: () => unknown): unknown },
    names: readonly string[],
  ): Promise<Site> {
    const site = new Site();
    test.teardown(() => site.close());
    const operator = await site.boot('operator');
    site.operator = operator;
    await operator.run('ip link add lan type bridge; ip link set lan up');
    for (const [at, name] of names.entries()) {
      const server = await site.boot(name);
      site.servers.push(server);
      await operator.run(
        `ip link add to${at} up master lan type veth peer eth0 netns ${server.pid}`,
      );
    }
    operator.install('npm', '[ "$*" = "root -g" ] && echo /usr/local/lib/node_modules');
    return site;
  }

  spawn([program = '', ...words]: readonly string[], environment: Environment): Job {
    const env = { PATH, HOME: this.directory, ...environment };
    const job = new Job(spawn(program, words, { env }));
    this.jobs.push(job);
    return job;
  }

  /** Moves all machines to 10.`network`.0.x. `namesOf` gives a server's names in /etc/hosts. */
  async assign(network: number, namesOf = (server: Machine): string => server.name): Promise<void> {
    const address = (at: number): string => `10.${network}.0.${at + 1}`;
    const hosts = this.servers.map((server, at) => `${address(at)} ${namesOf(server)}\n`).join('');
    for (const [at, machine] of [...this.servers, this.operator].entries()) {
      const link = machine === this.operator ? 'lan' : 'eth0';
      fs.writeFileSync(machine.file('/etc/hosts'), `127.0.0.1 localhost\n${hosts}`);
      await machine.run(
        `ip addr flush ${link}; ip addr add ${address(at)}/24 dev ${link}; ip link set ${link} up`,
      );
    }
  }

  /** Starts a script in the operator's shell, which keeps its directory, exports and functions. */
  type(script: string): Job {
    const state = path.join(this.directory, 'shell');
    const save = `{ export -p; declare -f; umask -p; printf 'cd %q\\n' "$PWD"; } > ${state}.$$`;
    const all = `[ ! -f ${state} ] || . ${state}\n${script}\n${save}; mv ${state}.$$ ${state}`;
    const job = this.operator.start(['bash', '-eo', 'pipefail', '-c', all]);
    job.child.stdin?.end();
    return job;
  }

  /** Like `type`, and resolves with the output. */
  shell(script: string): Promise<string> {
    return this.type(script).succeeded();
  }

  private async boot(name: string): Promise<Machine> {
    const directory = path.join(this.directory, name);
    fs.mkdirSync(directory);
    const script = ['bash', '-ec', BOOT, 'boot', directory, name, projectRoot, process.execPath];
    const holder = this.spawn(['unshare', '--propagation=private', ...NAMESPACES, ...script], {});
    await holder.until(`${name} to boot`, () => holder.output.includes('booted'));
    const machine = new Machine(name, holder.child.pid ?? 0, this);
    machine.install('sudo', SUDO);
    return machine;
  }

  /** Ends a job with its children. */
  async kill({ child, ended }: Job): Promise<void> {
    if (child.pid === undefined || (child.exitCode ?? child.signalCode) !== null) return;
    killTree(child.pid);
    await ended;
  }

  private async close(): Promise<void> {
    for (const job of this.jobs.reverse()) await this.kill(job);
    fs.rmSync(this.directory, { recursive: true, force: true });
  }
}

/**
 * The `sh` blocks under a heading of a page in docs/operations, with its subsections.
 *
 * @param commit takes the page from there, instead of the working tree
 */
export function blocksOf(page: string, heading: string, commit?: string): string[] {
  const file = `docs/operations/${page}`;
  const text = commit === undefined ? readPage(file) : fileAt(commit, file);
  const sections = [...text.split(/^## /m), ...text.split(/^###? /m)];
  const blocks = codeBlocks(sections.find((section) => section.startsWith(heading)) ?? '');
  const scripts = blocks.filter(({ language }) => language === 'sh').map(({ text }) => text);
  if (scripts.length === 0) throw new Error(`${page} has no commands under '${heading}'`);
  return scripts;
}
