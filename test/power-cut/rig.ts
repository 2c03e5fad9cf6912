/**
 * The real processes of a run. First they are recorded; later the same nodes, on the same ports,
 * start from the states.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { Cluster } from '../cluster/harness/cluster.js';
import { steadyLeaderEnvironment } from '../cluster/harness/steady-leader.js';
import { compiledFile } from '../repo/paths.js';
import { buildShim } from '../shim/fsync-shim.js';
import { TRACE_FILE } from './replay.js';
import { keyArguments, MOUNTED_BACKUP, SITES, type Site } from './sites.js';
import { appendNote, type Fact, type KeyFiles } from './trace.js';

const WITNESS = pathToFileURL(compiledFile('test/power-cut/witness-preload.ts')).href;
const FLAGS = ['--log-tail-entries', '0', '--history-mib', '1', '--redact-names'];

export class Rig {
  /** The directory of the disks. */
  readonly root: string;
  readonly traceFile: string;
  /** The keys that each disk's next process is given. */
  readonly keys = new Map<string, KeyFiles>();
  /** The disks whose next node has the write-ahead tail turned off. */
  readonly withoutTail = new Set<string>();
  readonly clusters = new Map<readonly Site[], Cluster>();
  isRecording = true;

  /** @param program the compiled command, perhaps with a planted error */
  constructor(
    readonly recording: string,
    private readonly program: string,
  ) {
    this.root = path.join(recording, 'disks');
    this.traceFile = path.join(recording, TRACE_FILE);
    const mount = path.join(MOUNTED_BACKUP.disk, MOUNTED_BACKUP.path);
    for (const name of [...SITES.map(({ disk }) => disk), mount, `${mount}/lost+found`]) {
      const directory = path.join(this.root, name);
      fs.mkdirSync(directory, { recursive: true });
      const inode = fs.statSync(directory).ino;
      appendNote(this.traceFile, name.split('/')[0]!, { is: 'present', path: name, inode });
    }
  }

  note({ disk }: Site, fact: Fact): void {
    appendNote(this.traceFile, disk, fact);
  }

  directoryOf(site: Site): string {
    return path.join(this.root, site.disk, site.path);
  }

  /** Resolves when a leader serves. */
  async startCluster(sites: readonly Site[]): Promise<Cluster> {
    const roles = fs.mkdtempSync(path.join(this.recording, 'roles-'));
    const steady = steadyLeaderEnvironment(roles);
    const witnessed = { NODE_OPTIONS: `${steady['NODE_OPTIONS']} --import=${WITNESS}` };
    const cluster = await Cluster.start({
      nodes: sites.length,
      hasHttp: false,
      hasBallast: false,
      hasSourceMaps: false,
      nodeProgram: () => this.program,
      nodeArguments: (nodeId) => {
        const site = sites[nodeId - 1]!;
        const keys = keyArguments(this.keys.get(site.disk) ?? {});
        const tail = this.withoutTail.has(site.disk) ? ['--no-write-ahead-tail'] : [];
        return ['--data', this.directoryOf(site), ...FLAGS, ...keys, ...tail];
      },
      nodeEnvironment: (nodeId) => ({
        ...steady,
        ...(this.isRecording && witnessed),
        ...this.beforeStart(sites[nodeId - 1]!),
      }),
    });
    this.clusters.set(sites, cluster);
    return cluster;
  }

  /** Runs a command that writes to `site`, and rejects if it fails. */
  async command(site: Site, words: readonly string[]): Promise<void> {
    const all = [this.program, ...words, ...keyArguments(this.keys.get(site.disk) ?? {})];
    const env = { ...process.env, HOLDFAST_PROFILE: 'none', ...this.beforeStart(site) };
    await promisify(execFile)(process.execPath, all, { env });
  }

  /** The last lines of every node's output. */
  get lastOutput(): string {
    const tails = [...this.clusters.values()].flatMap((cluster) =>
      cluster.nodeIds.map((nodeId) => cluster.output(nodeId).split('\n').slice(-10).join('\n')),
    );
    return tails.join('\n');
  }

  async close(): Promise<void> {
    for (const cluster of this.clusters.values()) await cluster.close();
  }

  /** Notes the start of a process, and returns its environment. */
  private beforeStart(site: Site): Record<string, string> {
    const cache = { NODE_COMPILE_CACHE: path.join(this.recording, 'compile-cache') };
    if (!this.isRecording) return cache;
    this.note(site, { is: 'started', keys: this.keys.get(site.disk) ?? {} });
    return {
      ...cache,
      LD_PRELOAD: buildShim('write-recorder'),
      HOLDFAST_RECORD_ROOT: this.root,
      HOLDFAST_RECORD_TRACE: this.traceFile,
      HOLDFAST_RECORD_DISK: site.disk,
      // Some versions of libuv would hand writes to io_uring, past the C library.
      UV_USE_IO_URING: '0',
    };
  }
}
