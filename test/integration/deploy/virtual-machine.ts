/**
 * Debian with systemd in qemu, with one emulated processor and no network device. Node and the
 * built package are on a second disk at /usr/local. Commands go through a serial port.
 */
import { execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { projectFile, projectRoot } from '../../repo/paths.js';
import { Job } from './site.js';

/** Emulation is slow, and the host may be busy. */
const PATIENCE_MS = 600_000;

/** Runs each line as a script in base64, and answers with its exit code and output. */
const AGENT = `stty raw -echo; echo '<agent>'
export HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin
export SYSTEMD_PAGER= NODE_COMPILE_CACHE=/root/cache
while read -r line; do
  bash -eo pipefail -c "$(base64 -d <<< "$line")" < /dev/null > /run/output 2>&1
  echo "<$? $(base64 -w0 /run/output)>"
done`;

/** Builds the image, unless this version of the script has done so. */
function imageDirectory(): string {
  const script = projectFile('test/integration/deploy/debian-image.sh');
  const hash = createHash('sha256').update(fs.readFileSync(script)).digest('hex').slice(0, 12);
  const directory = projectFile(`dist-test/images/debian-${hash}`);
  if (!fs.existsSync(directory)) execFileSync('bash', [script, directory], { stdio: 'pipe' });
  return directory;
}

/** Fills a directory as installing Node and `npm install -g` would fill /usr/local. */
function install(prefix: string): void {
  const copy = (from: string, to: string): void =>
    fs.cpSync(from, path.join(prefix, to), { recursive: true, dereference: true });
  const output = (program: string, ...args: string[]): string =>
    execFileSync(program, args, { cwd: projectRoot, encoding: 'utf8' });
  copy(process.execPath, 'bin/node');
  // Some builds of Node load libraries from ../lib.
  for (const [file] of output('ldd', process.execPath).matchAll(/\S+\/\.\.\/lib\/\S+/g)) {
    copy(file, `lib/${path.basename(file)}`);
  }
  const { files } = JSON.parse(fs.readFileSync(projectFile('package.json'), 'utf8'));
  const { packages } = JSON.parse(fs.readFileSync(projectFile('package-lock.json'), 'utf8'));
  const needed = Object.keys(packages).filter((name) => name !== '' && !packages[name].dev);
  for (const name of ['package.json', ...files, ...needed]) {
    const file = projectFile(name);
    if (fs.existsSync(file)) copy(file, `lib/node_modules/holdfast/${name}`);
  }
  const command = '../lib/node_modules/holdfast/src/cli/holdfast.mjs';
  fs.symlinkSync(command, path.join(prefix, 'bin/holdfast'));
  fs.writeFileSync(path.join(prefix, 'agent.sh'), AGENT);
  output('chmod', '-R', 'a+rX', prefix);
}

export class VirtualMachine {
  private constructor(
    private readonly qemu: Job,
    private readonly consoleFile: string,
  ) {}

  static async boot(
    test: { teardown(end: () => unknown): unknown },
    hostName: string,
  ): Promise<VirtualMachine> {
    const image = imageDirectory();
    const scratch = fs.mkdtempSync(path.join(tmpdir(), 'holdfast-machine-'));
    install(`${scratch}/local`);
    execFileSync('mke2fs', ['-qt', 'ext4', '-d', 'local', 'local.img', '1G'], { cwd: scratch });
    const kernel = `root=/dev/vda rw console=ttyS0 systemd.hostname=${hostName}`;
    const child = spawn('qemu-system-x86_64', [
      ...'-accel tcg -smp 1 -m 3G -nodefaults -nic none -display none -snapshot'.split(' '),
      // The guest's clock counts instructions, so a busy host causes no timeout in it.
      ...['-icount', 'shift=0', '-rtc', 'clock=vm'],
      ...['-cpu', 'Nehalem', '-kernel', `${image}/vmlinuz`, '-initrd', `${image}/initrd.img`],
      // With fixed addresses, qemu can reuse its translation of Node for each new process.
      ...['-append', `${kernel} norandmaps mitigations=off systemd.debug_shell=ttyS1`],
      ...['-drive', `file=${image}/disk.img,format=raw,if=virtio`],
      ...['-drive', `file=${scratch}/local.img,format=raw,if=virtio`],
      ...['-serial', `file:${scratch}/console`, '-serial', 'stdio'],
    ]);
    const qemu = new Job(child);
    test.teardown(async () => {
      child.kill('SIGKILL');
      await qemu.ended;
      fs.rmSync(scratch, { recursive: true, force: true });
    });
    const machine = new VirtualMachine(qemu, `${scratch}/console`);
    await machine.logIn('echo /dev/vdb /usr/local ext4 >> /etc/fstab; mount /usr/local');
    return machine;
  }

  /** Runs a bash script that stops at its first failure. Rejects with the output if it fails. */
  async run(script: string): Promise<string> {
    this.type(Buffer.from(script).toString('base64'));
    const [, status, encoded = ''] = await this.expect(/<(\d+) (\S*)>/);
    const output = Buffer.from(encoded, 'base64').toString();
    if (status !== '0') throw new Error(`${script} ended with ${status}: ${output}`);
    return output;
  }

  /** Repeats a command in the machine until it succeeds. */
  until(command: string): Promise<string> {
    return this.run(`until ${command}; do sleep 1; done`);
  }

  async reboot(): Promise<void> {
    this.type(Buffer.from('systemctl reboot; sleep infinity').toString('base64'));
    const boots = (): number => this.console().split('Linux version').length;
    const before = boots();
    await waitFor('the kernel to start again', () => boots() > before, PATIENCE_MS);
    this.qemu.output = '';
    await this.logIn('until [ -f /usr/local/agent.sh ]; do sleep 1; done');
  }

  private async logIn(preparation: string): Promise<void> {
    await this.expect(/# $/);
    this.type(`${preparation}; exec bash /usr/local/agent.sh`);
    await this.expect(/<agent>/);
    await this.until('systemctl is-active --quiet multi-user.target');
  }

  private type(line: string): void {
    this.qemu.output = '';
    this.qemu.child.stdin?.write(`${line}\n`);
  }

  private console(): string {
    return fs.existsSync(this.consoleFile) ? fs.readFileSync(this.consoleFile, 'utf8') : '';
  }

  private expect(pattern: RegExp): Promise<RegExpExecArray> {
    const what = `${pattern} from the machine`;
    return this.qemu
      .until(what, () => pattern.exec(this.qemu.output), PATIENCE_MS)
      .catch((error) => {
        throw new Error(`${error.message}\n${this.qemu.output}\n${this.console().slice(-3_000)}`);
      });
  }
}
