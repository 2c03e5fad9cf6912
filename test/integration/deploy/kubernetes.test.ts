/**
 * docs/deploy/kubernetes.yaml in a real API server, with the commands of its page. The pods are
 * then run from what the server has stored.
 */
import { generateKeyPairSync } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { SHUTDOWN_MS_MAX } from '../../../src/server/main.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { toolPath } from '../cluster/programs.js';
import { Container, checkDeployment } from './container.js';
import { blocksOf, type Machine, Site } from './site.js';

type Probe = 'startupProbe' | 'livenessProbe' | 'readinessProbe';

interface PodContainer extends Record<Probe, { httpGet: { path: string; port: string } }> {
  readonly command?: string[];
  readonly args?: string[];
  readonly lifecycle?: { preStop: { exec: { command: string[] } } };
  readonly env: { name: string; value?: string }[];
  readonly ports: { name: string; containerPort: number }[];
  readonly volumeMounts: { name: string; mountPath: string }[];
}

interface Pod {
  readonly securityContext: Record<'runAsUser' | 'runAsGroup' | 'fsGroup', number>;
  readonly containers: [PodContainer];
  readonly terminationGracePeriodSeconds: number;
  readonly volumes: {
    name: string;
    configMap?: { name: string; defaultMode: number };
    secret?: { secretName: string; defaultMode: number };
  }[];
}

/** What Kubernetes defines in a pod for the service `holdfast`. */
const SERVICE_LINKS = {
  HOLDFAST_PORT: 'tcp://10.96.0.7:7401',
  HOLDFAST_PORT_7401_TCP_ADDR: '10.96.0.7',
  HOLDFAST_SERVICE_HOST: '10.96.0.7',
  HOLDFAST_SERVICE_PORT_CLIENT: '7401',
};

const site = await Site.open(t, ['holdfast-0', 'holdfast-1', 'holdfast-2']);
const { operator, directory } = site;
const KUBECTL = `${toolPath('kubectl')} --server=https://127.0.0.1:6443 --token=test \
  --certificate-authority=${directory}/api/apiserver.crt --warnings-as-errors`;

/** On the loopback interface of the operator's namespace. */
async function startApiServer() {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  fs.writeFileSync(`${directory}/accounts.key`, privateKey.export({ type: 'sec1', format: 'pem' }));
  fs.writeFileSync(`${directory}/tokens.csv`, 'test,test,1,system:masters\n');
  const url = 'http://127.0.0.1:2379';
  const etcd = operator.start([
    ...[
      toolPath('etcd'),
      `--data-dir=${directory}/etcd`,
      '--listen-peer-urls=http://127.0.0.1:2380',
    ],
    ...[`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`],
  ]);
  const server = operator.start([
    ...[toolPath('kube-apiserver'), `--etcd-servers=${url}`, `--cert-dir=${directory}/api`],
    ...['--bind-address=127.0.0.1', '--advertise-address=10.1.0.4', '--secure-port=6443'],
    ...[`--token-auth-file=${directory}/tokens.csv`, '--service-cluster-ip-range=10.96.0.0/24'],
    `--service-account-key-file=${directory}/accounts.key`,
    `--service-account-signing-key-file=${directory}/accounts.key`,
    '--service-account-issuer=https://kubernetes.default.svc',
  ]);
  const ask = `curl -sf --cacert ${directory}/api/apiserver.crt https://127.0.0.1:6443/readyz`;
  await server.until('the API server', () => operator.run(`${ask} --oauth2-bearer test`));
  return [server, etcd];
}

async function stored(kind: string, name: string) {
  return JSON.parse(await site.shell(`kubectl -n holdfast get ${kind} ${name} -o json`));
}

/** Writes the volumes as the kubelet would: owned by root, and readable through fsGroup. */
async function mountVolumes(pod: Pod, machines: readonly Machine[]): Promise<void> {
  const { containers, volumes, securityContext } = pod;
  for (const { name, mountPath } of containers[0].volumeMounts) {
    const { configMap, secret } = volumes.find((volume) => volume.name === name) ?? {};
    const source =
      (configMap && (await stored('configmap', configMap.name))) ??
      (secret && (await stored('secret', secret.secretName)));
    const mode = (configMap ?? secret)?.defaultMode ?? 0;
    for (const server of machines) {
      await server.run(`install -d -g ${securityContext.fsGroup} -m 2775 ${mountPath}`);
      for (const [key, text] of Object.entries<string>(source?.data ?? {})) {
        const bytes = Buffer.from(text, secret ? 'base64' : 'utf8');
        fs.writeFileSync(server.file(path.join(mountPath, key)), bytes, { mode });
      }
    }
  }
}

function containerOf(machine: Machine, { containers: [spec], securityContext }: Pod): Container {
  const variables = Object.fromEntries(spec.env.map(({ name, value = '' }) => [name, value]));
  return new Container(machine, {
    environment: { ...SERVICE_LINKS, ...variables },
    user: `${securityContext.runAsUser}:${securityContext.runAsGroup}`,
    entrypoint: spec.command,
    command: spec.args,
  });
}

const [CREATE_JOB = '', BIND_JOB = ''] = blocksOf('containers.md', 'A job that');

/** Creates the example job, and has the API server sign the token that its pod would get. */
async function createJob(t: Test): Promise<PodContainer> {
  await site.shell(CREATE_JOB);
  const { spec } = JSON.parse(await site.shell('kubectl -n shop get cronjob report -o json'));
  const { serviceAccountName, volumes, containers } = spec.jobTemplate.spec.template.spec;
  const {
    audience,
    expirationSeconds,
    path: file,
  } = volumes[0].projected.sources[0].serviceAccountToken;
  const { mountPath } = containers[0].volumeMounts[0];
  const duration = `--duration ${expirationSeconds}s`;
  const create = `kubectl -n shop create token ${serviceAccountName} ${duration}`;
  await site.shell(`mkdir -p ${mountPath} && cp certs/ca.crt ${mountPath}
    ${create} --audience ${audience} > ${mountPath}/${file}
    ${create} > default-audience.token`);
  t.match(await site.shell(`cat ${mountPath}/${file}`), /^eyJ/);
  return containers[0];
}

async function runJob(t: Test, { env, args = [] }: PodContainer): Promise<void> {
  await site.shell(BIND_JOB);
  const variables = env.map(({ name, value }) => `${name}=${value}`).join(' ');
  const holdfast = `env ${variables} holdfast`;
  t.match(await site.shell(`${holdfast} ${args.join(' ')}`), /^\d+$/m, 'the job gets its lock');
  const other = `${holdfast} auth whoami --auth-token-file default-audience.token`;
  await t.rejects(site.shell(other), /another audience/);
}

const [BACKUP_PRINCIPAL = '', BACKUP_JOB = ''] = blocksOf(
  'maintenance-kubernetes.md',
  'Back up on a schedule',
);

/**
 * Has the API server validate the pods of maintenance-kubernetes.md, and returns the backup's.
 *
 * @param peers the pods that the NetworkPolicy admits to every port
 */
async function createTools(t: Test, peers: { podSelector: { matchLabels: object } }[]) {
  // The cluster does not exist yet, so runBackup fills the token in.
  await site.shell(`touch backup.token\n${BACKUP_JOB}`);
  // No controller runs here to create the namespace's service account.
  await site.shell(`kubectl -n holdfast create serviceaccount default
    kubectl create --validate=strict -f kubernetes-canary.yaml
    sed s/CLAIM/data-holdfast-2/ kubernetes-tools.yaml | kubectl create --validate=strict -f -`);
  const templateOf = async (name: string) =>
    (await stored('cronjob', name)).spec.jobTemplate.spec.template;
  const backup = await templateOf('holdfast-backup');
  const others = [await templateOf('holdfast-canary'), await stored('pod', 'holdfast-tools')];
  for (const { metadata } of [backup, ...others]) {
    t.strictSame(metadata.labels, peers[1]?.podSelector.matchLabels, 'it may reach the nodes');
  }
  await mountVolumes(backup.spec, [operator]);
  return backup.spec as Pod;
}

async function runBackup(t: Test, pod: Pod): Promise<void> {
  await site.shell(`${BACKUP_PRINCIPAL}cat backup.token > /etc/holdfast-backup/backup.token`);
  t.match(await containerOf(operator, pod).start().succeeded(), /whole, on disk, verified/);
  t.match(await operator.run('holdfast verify --backup /var/lib/backups/latest'), /no fault/);
}

t.test('Kubernetes accepts the files, and their pods are a secured cluster', async (t) => {
  await site.assign(1);
  const daemons = await startApiServer();
  const [apply = '', init = ''] = blocksOf('containers.md', 'Kubernetes');
  operator.install('kubectl', `exec ${KUBECTL} "$@"`);
  await site.shell(blocksOf('deploying.md', '2. ').join('') + apply);
  await site.shell('kubectl label namespace holdfast pod-security.kubernetes.io/warn=restricted');
  const validate = (edit: string) =>
    site.shell(
      `sed '${edit}' kubernetes.yaml | kubectl replace --validate=strict --dry-run=server -f -`,
    );
  await t.resolves(validate(''), 'the pods meet the restricted security standard');
  await t.rejects(validate('s/minReadySeconds/minReady/'), /unknown field/);
  await t.rejects(validate('s/Escalation: false/Escalation: true/'), /violate PodSecurity/);

  const { serviceName, template } = (await stored('statefulset', 'holdfast')).spec;
  const { spec: service } = await stored('service', serviceName);
  matchExactly(t, service, { clusterIP: 'None', publishNotReadyAddresses: true });
  t.strictSame(service.selector, template.metadata.labels);
  const pod: Pod = template.spec;
  await mountVolumes(pod, site.servers);
  const [program, pauseS] = pod.containers[0].lifecycle?.preStop.exec.command ?? [];
  t.equal(program, 'sleep', 'a pod serves until the service has dropped it');
  t.ok(Number(pauseS) + SHUTDOWN_MS_MAX / 1_000 < pod.terminationGracePeriodSeconds);
  const { spec: policy } = await stored('networkpolicy', 'holdfast');
  t.strictSame(policy.podSelector.matchLabels, template.metadata.labels);
  const job = await createJob(t);
  const backupPod = await createTools(t, policy.ingress[0].from);
  for (const daemon of daemons) await site.kill(daemon);

  const namesOf = (server: Machine): string =>
    `${server.name}.${serviceName}.holdfast.svc` +
    (server === site.servers[1] ? ' holdfast.holdfast.svc' : '');
  await site.assign(2, namesOf);
  const containers = site.servers.map((machine) => containerOf(machine, pod));
  const exec = '-n holdfast exec -i holdfast-0 --';
  const inside = containers[0]?.execCommand();
  operator.install('kubectl', `[ "\${*:1:6}" = "${exec}" ] && shift 6 && ${inside}`);
  const passes = async (probe: Probe, { machine }: Container): Promise<boolean> => {
    const { path: route, port } = pod.containers[0][probe].httpGet;
    const number = pod.containers[0].ports.find(({ name }) => name === port)?.containerPort;
    const url = `http://${namesOf(machine).split(' ')[0]}:${number}${route}`;
    return (await operator.start(['curl', '-sf', url]).ended) === 0;
  };
  for (const container of containers) container.start();
  for (const container of containers) {
    await container.until('started', () => passes('startupProbe', container));
    t.ok(await passes('livenessProbe', container), 'alive while it waits for init');
  }
  const isReady = (container: Container) => passes('readinessProbe', container);
  await checkDeployment(t, {
    site,
    containers,
    init,
    isReady,
    move: () => site.assign(3, namesOf),
  });
  await runJob(t, job);
  await runBackup(t, backupPod);
});
