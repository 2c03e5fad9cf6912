/**
 * A lab has a real container engine or a real Kubernetes, and an operator's shell in which a test
 * runs the manual's blocks. The scripts in lab/ keep it apart from this machine and its network.
 *
 * The engine is podman, under Docker's client and Compose. Kubernetes has up to seven kubelets in
 * namespaces of one machine, with containerd, cgroups of version 1, kube-proxy and local volumes.
 */
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Test } from 'tap';
import { blocksOf, Job } from '../integration/deploy/site.js';
import { projectFile } from '../repo/paths.js';
import { buildImages, LAB_DIRECTORIES, RELEASE_COMMIT } from './images.js';

/** A kubelet that ran as this machine's root could change its kernel settings. */
const KUBERNETES_ROOT_UID = '500000';
const START_MS_MAX = 600_000;

/** The operator has Holdfast installed, and is root. */
const COMMANDS = {
  // conda-forge's Node reads openssl.cnf at its original path, which the lab cannot enter.
  node: 'OPENSSL_CONF=/dev/null exec /mnt/node/bin/node "$@"',
  holdfast: 'exec node /mnt/project/dist/cli/main.js "$@"',
  npm: '[ "$*" = "root -g" ] && echo ~',
  sudo: 'exec "$@"',
};

/** Restores the shell's variables, functions, mask and directory, and saves them at the end. */
const KEEP_STATE = `source ~/shell; set -a
print_state() { export -p; declare -f; umask -p; echo "cd $PWD"; }
trap 'print_state > ~/shell.$$; mv ~/shell.$$ ~/shell' EXIT`;

export class Lab {
  private constructor(
    /** The operator's home, as the test's own process sees it. */
    readonly home: string,
    private readonly hasOwnUsers: boolean,
  ) {}

  static podman(t: Test): Promise<Lab> {
    return Lab.open(t, ['podman.sh'], '');
  }

  static kubernetes(t: Test, machines: number): Promise<Lab> {
    return Lab.open(t, ['kubernetes.sh', String(machines), RELEASE_COMMIT], KUBERNETES_ROOT_UID);
  }

  private static async open(t: Test, words: string[], OWNER: string): Promise<Lab> {
    buildImages();
    const RUN = fs.mkdtempSync(path.join(tmpdir(), 'holdfast-lab-'));
    fs.mkdirSync(path.join(RUN, 'bin'));
    for (const [name, script] of Object.entries(COMMANDS)) {
      fs.writeFileSync(path.join(RUN, 'bin', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    }
    fs.symlinkSync('/mnt/project', path.join(RUN, 'holdfast'));
    const env = { PATH: '/usr/sbin:/usr/bin', ...LAB_DIRECTORIES, RUN, OWNER };
    const start = projectFile('test/containers/lab/start.sh');
    // The lab ends with its input, so it also cleans up if this process and its group are killed.
    const life = 'bash "$@"; rm -rf --one-file-system "$RUN"';
    const job = new Job(
      spawn('bash', ['-c', life, 'lab', start, ...words], { env, detached: true }),
    );
    t.teardown(async () => {
      job.child.stdin?.end();
      await job.ended;
    });
    await job.until('the lab', () => job.output.includes('the lab is ready'), START_MS_MAX);
    return new Lab(RUN, OWNER !== '');
  }

  /** Starts a script in the operator's shell. The script stops at its first failure. */
  type(script: string): Job {
    const pid = fs.readFileSync(path.join(this.home, 'pid'), 'utf8').trim();
    const enter = ['--target', pid, '--mount', '--net', '--pid', '--ipc', '--uts', '--cgroup'];
    if (this.hasOwnUsers) enter.push('--user');
    const shell = ['bash', '-eo', 'pipefail', '-c', `cd\n${KEEP_STATE}\n${script}`];
    const env = { PATH: '/usr/bin', HOME: '/mnt/run' };
    const job = new Job(spawn('nsenter', [...enter, ...shell], { env }));
    job.child.stdin?.end();
    // A long run can be followed in this file.
    const log = (text: string) => fs.appendFileSync(path.join(this.home, 'transcript'), text);
    log(`\n$ [${new Date().toISOString().slice(11, 19)}] ${script.trim()}\n`);
    for (const stream of [job.child.stdout, job.child.stderr]) stream?.on('data', log);
    return job;
  }

  /** Like `type`, and resolves with the output. */
  shell(script: string): Promise<string> {
    const job = this.type(script);
    return job.ended.then((status) => {
      if (status === 0) return job.output;
      throw new Error(`${job.output}\nexit code ${status} from: ${script}`);
    });
  }

  /** Repeats a command until it succeeds, for at most five minutes. */
  until(command: string): Promise<string> {
    return this.shell(`until ${command}; do [ $SECONDS -lt 300 ]; sleep 1; done`);
  }

  /** Runs the blocks with these numbers, from 1, under a heading of a page in docs/operations. */
  async follow(page: string, heading: string, ...numbers: number[]): Promise<string> {
    let output = '';
    for (const number of numbers) output += await this.shell(block(page, heading, number));
    return output;
  }
}

export function block(page: string, heading: string, number: number, commit?: string): string {
  const text = blocksOf(`${page}.md`, heading, commit)[number - 1];
  if (text === undefined) throw new Error(`${page}.md has no block ${number} under '${heading}'`);
  return text;
}

/** The fencing token that a command has printed on a line of its own. */
export function tokenIn(output: string): number {
  const line = /^\d+$/m.exec(output)?.[0];
  if (line === undefined) throw new Error(`no fencing token in: ${output}`);
  return Number(line);
}
