/** docs/deploy/compose.yaml as docker-compose reads it, with the commands of its page. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { compiledFile } from '../../repo/paths.js';
import { toolPath } from '../cluster/programs.js';
import { Container, checkDeployment, installImageFiles, instruction } from './container.js';
import { blocksOf, type Machine, Site } from './site.js';

interface Service {
  readonly hostname: string;
  readonly user?: string;
  readonly entrypoint?: string[] | null;
  readonly command?: string[] | null;
  readonly environment: Record<string, string>;
  readonly healthcheck: { readonly test: string[] };
  readonly volumes: { type: string; source: string; target: string }[];
}

const site = await Site.open(t, ['holdfast-1', 'holdfast-2', 'holdfast-3']);

async function create(machine: Machine, service: Service): Promise<Container> {
  await machine.run(`echo ${service.hostname} > /proc/sys/kernel/hostname`);
  for (const { type, source, target } of service.volumes) {
    // A new volume has the owner of the image's directory.
    const volume = `[ ${target} = ${instruction('VOLUME')} ]; install -d -o 1000 ${target}`;
    const file = `mkdir -p ${path.dirname(target)}; touch ${target}`;
    await machine.run(type === 'bind' ? `${file}; mount -o bind,ro ${source} ${target}` : volume);
  }
  return new Container(machine, service);
}

t.test('Compose gives a secured cluster that survives new addresses', async (t) => {
  await site.assign(1);
  const [up = '', init = ''] = blocksOf('containers.md', 'Compose');
  const compose = `${toolPath('docker-compose')} config --format json`;
  site.operator.install('docker', `[ "$*" = "compose up -d" ] && ${compose} > up.json`);
  await site.shell(blocksOf('deploying.md', '2. ').join('') + up);
  const project = fs.readFileSync(path.join(site.workDirectory, 'up.json'), 'utf8');
  const services: Record<string, Service> = JSON.parse(project).services;
  t.strictSame(
    Object.keys(services),
    site.servers.map(({ name }) => name),
  );
  const containers = await Promise.all(site.servers.map((at) => create(at, services[at.name]!)));
  const exec = 'compose exec -T -e HOLDFAST_AUTH_TOKEN holdfast-1';
  const inside = containers[0]?.execCommand('HOLDFAST_AUTH_TOKEN="$HOLDFAST_AUTH_TOKEN"');
  site.operator.install('docker', `[ "\${*:1:6}" = "${exec}" ] && shift 6 && ${inside}`);
  for (const container of containers) container.start();
  const isReady = async (container: Container): Promise<boolean> => {
    const check = services[container.machine.name]!.healthcheck.test.slice(1);
    return (await container.exec(check).ended) === 0;
  };
  await checkDeployment(t, { site, containers, init, isReady, move: () => site.assign(2) });
});

t.test('without configuration the image is a single node, and reaps orphans', async (t) => {
  const { operator } = site;
  await installImageFiles(operator);
  const container = new Container(operator, { environment: {} });
  container.start();
  await container.until('serving', (log) => log.includes('"serving"'));
  const lock = ['holdfast', 'lock', 'jobs/first', '--', 'printenv', 'HOLDFAST_TOKEN'];
  t.match(await container.exec(lock).succeeded(), /^\d+$/m);
  // The shell ends first, so process 1 inherits its child.
  const inside = `nsenter -t${container.firstPid} --pid --mount`;
  const orphan = Number(await operator.run(`${inside} sh -c 'sleep 600 >&- 2>&- & echo $!'`));
  await operator.run(`${inside} sh -c 'kill ${orphan}'`);
  const entry = `/proc/${container.firstPid}/root/proc/${orphan}`;
  await container.until('to reap the orphan', () => !fs.existsSync(entry));
  t.equal(await container.stop(), 0);
});

t.test('a node that is process 1 ends when its disk fails', async (t) => {
  const watchdog = JSON.stringify(compiledFile('src/storage/log/watchdog.ts'));
  const script = `import(${watchdog}).then((it) => { it.endProcess('x'); console.log('alive'); })`;
  const asFirst = ['prlimit', '--core=0', 'unshare', '--pid', '--fork'];
  const job = site.operator.start([...asFirst, 'node', '-e', script]);
  t.not(await job.ended, 0);
  t.match(job.output, /^holdfast: x\n/);
  t.notMatch(job.output, /^alive$/m);
});
