/**
 * Runs the command of docs/deploy/Dockerfile on a machine of a site, as its user and in a PID
 * namespace, and checks what both the Compose and the Kubernetes deployment promise.
 */
import type { Test } from 'tap';
import { shellWord } from '../../../src/views/shell-quote.js';
import { readPage } from '../../docs/markdown.js';
import {
  blocksOf,
  childrenOf,
  type Environment,
  type Job,
  type Machine,
  type Site,
} from './site.js';

/** The argument of the Dockerfile's last instruction of this kind. */
export function instruction(name: string): string {
  const all = readPage('docs/deploy/Dockerfile').matchAll(new RegExp(`^${name} (.*)$`, 'gm'));
  return [...all].at(-1)?.[1] ?? '';
}

/** Gives a machine the configuration file that the image has. */
export function installImageFiles(machine: Machine): Promise<string> {
  const lines = readPage('docs/deploy/Dockerfile').match(/(?<=^RUN ).*\/etc\/holdfast.*$/gm) ?? [];
  return machine.run([...lines, `install -d -o 1000 ${instruction('VOLUME')}`].join('\n'));
}

/** What a manifest overrides of the image. */
export interface ContainerSpec {
  readonly environment: Environment;
  /** UID:GID. */
  readonly user?: string | undefined;
  readonly entrypoint?: readonly string[] | null | undefined;
  readonly command?: readonly string[] | null | undefined;
}

export class Container {
  private job: Job | null = null;
  /** Runs the words that follow as the container's user, with its variables. */
  private readonly prefix: readonly string[];

  constructor(
    readonly machine: Machine,
    private readonly spec: ContainerSpec,
  ) {
    const [uid, gid] = (spec.user ?? instruction('USER')).split(':');
    const ofImage = instruction('ENV').split(' ').filter(Boolean);
    const own = Object.entries(spec.environment).map((pair) => pair.join('='));
    const variables = [...ofImage, ...own];
    const user = [`--reuid=${uid}`, `--regid=${gid}`, '--clear-groups', '--no-new-privs'];
    this.prefix = ['setpriv', ...user, '--bounding-set=-all', 'env', ...variables];
  }

  /** A shell command that runs its arguments inside; of the caller's variables it passes `kept`. */
  execCommand(kept = ''): string {
    const enter = `nsenter -t${this.machine.pid} --net --uts --mount env -i PATH="$PATH" ${kept}`;
    return `exec ${enter} ${this.prefix.map(shellWord).join(' ')} "$@"`;
  }

  exec(words: readonly string[]): Job {
    return this.machine.start([...this.prefix, ...words]);
  }

  start(): Job {
    const entrypoint = this.spec.entrypoint ?? JSON.parse(instruction('ENTRYPOINT'));
    const command = this.spec.command ?? JSON.parse(instruction('CMD'));
    const asFirst = ['unshare', '--pid', '--fork', '--mount-proc'];
    this.job = this.machine.start([...asFirst, ...this.prefix, ...entrypoint, ...command]);
    return this.job;
  }

  until(what: string, look: (log: string) => Promise<boolean> | boolean): Promise<boolean> {
    const { job } = this;
    if (job === null) throw new Error('the container was not started');
    return job.until(`${this.machine.name} ${what}`, () => look(job.output));
  }

  /** The id of its process 1, outside the container. */
  get firstPid(): number {
    return childrenOf(this.job?.child.pid ?? 0)[0] ?? 0;
  }

  /** Signals process 1, and resolves with its exit code. */
  async stop(): Promise<number | string | undefined> {
    for (const first of childrenOf(this.job?.child.pid ?? 0)) process.kill(first, 'SIGTERM');
    return this.job?.ended;
  }
}

export interface Deployment {
  readonly site: Site;
  readonly containers: readonly Container[];
  /** The page's commands that create the cluster. */
  readonly init: string;
  isReady(container: Container): Promise<boolean>;
  /** Gives all machines other addresses. */
  move(): Promise<void>;
}

/** Takes running containers through `init`, authentication and a restart at new addresses. */
export async function checkDeployment(t: Test, deployment: Deployment): Promise<void> {
  const { site, containers, isReady } = deployment;
  const untilReady = async (): Promise<void> => {
    for (const container of containers) await container.until('ready', () => isReady(container));
  };
  for (const container of containers) {
    await container.until('waiting', (log) => log.includes('waiting for bootstrap'));
    t.equal(await isReady(container), false, 'not ready before init');
  }
  t.match(await site.shell(deployment.init), /cluster \w+ is created/);
  await untilReady();
  await site.shell(blocksOf('deploying.md', '5. ').join(''));
  const lock = 'holdfast lock jobs/a -- printenv HOLDFAST_TOKEN';
  t.equal(await site.type(`HOLDFAST_AUTH_TOKEN= ${lock}`).ended, 77, 'a stranger is refused');
  // The output includes standard error, where the command may print notes.
  const takeToken = async (): Promise<number> => {
    const output = await site.shell(lock);
    t.comment(output);
    return Number(/^\d+$/m.exec(output)?.[0]);
  };
  const before = await takeToken();
  t.strictSame(await Promise.all(containers.map((container) => container.stop())), [0, 0, 0]);
  await deployment.move();
  for (const container of containers) container.start();
  await untilReady();
  t.ok((await takeToken()) > before, 'tokens go on rising at the new addresses');
}
