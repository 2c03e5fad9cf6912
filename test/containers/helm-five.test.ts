/** The life of a cluster of five from the chart, with the commands of the manual. */
import fs from 'node:fs';
import t from 'tap';
import { codeBlocks, readPage } from '../docs/markdown.js';
import {
  createPrincipals,
  drainAll,
  KUBECTL,
  killMachine,
  machineOf,
  Observer,
  ofPods,
  takeToken,
  untilHealthy,
} from './kubernetes.js';
import { block, Lab, tokenIn } from './lab.js';

const WORK_DIRECTORY = 'mkdir -m 700 ~/holdfast-cluster && cd ~/holdfast-cluster';
const INSTALL = block('kubernetes', 'Install', 2).split('kubectl')[0] ?? '';
const lab = await Lab.kubernetes(t, 7);
const clusterId = async () => JSON.parse(await lab.shell('holdfast status --json')).cluster_id;
const zoneOf = (machine: string): number => (Number(machine.slice(1)) - 1) % 3;
let observer: Observer;

t.test('a few commands give five secured nodes and a first lock', { bail: true }, async (t) => {
  const engine = await Lab.podman(t);
  await engine.shell(`${WORK_DIRECTORY}\n${block('kubernetes', 'Install', 1)}`);
  fs.cpSync(`${engine.home}/holdfast-cluster/certs`, `${lab.home}/certs`, { recursive: true });
  for (const file of fs.readdirSync(`${lab.home}/certs`)) {
    fs.chmodSync(`${lab.home}/certs/${file}`, 0o644);
  }
  await lab.shell(`${WORK_DIRECTORY} && cp -R ~/certs .`);
  const notes = await lab.follow('kubernetes', 'Install', 2);
  await lab.follow('kubernetes', 'Install', 3);
  const create = block('kubernetes', 'Install', 4);
  for (const line of create.trim().split('\n')) t.ok(notes.includes(line), 'the notes have it');
  const first = tokenIn(await lab.shell(create));
  await lab.shell(`cp root.token ~/kept; ${create.split('\n')[1]} || true; cmp root.token ~/kept`);
  t.ok((await createPrincipals(lab)) > first);
  t.match(await lab.shell('holdfast status'), '5 of 5 up; serving; tolerates 2 more failures');
  t.equal(await lab.type('HOLDFAST_AUTH_TOKEN= holdfast lock jobs/a -- true').ended, 77);
  const zones = (await ofPods(lab, '.spec.nodeName')).map(zoneOf);
  const perZone = [0, 1, 2].map((zone) => zones.filter((each) => each === zone).length);
  t.strictSame(perZone.sort(), [1, 2, 2]);
  const privileged = `${KUBECTL} run plain --image=localhost/holdfast:local`;
  await t.rejects(lab.shell(privileged), /violates PodSecurity "restricted/);
  observer = await Observer.start(lab);
});

t.test('lock and status work through a port-forward to a follower', async (t) => {
  const { leader } = JSON.parse(await lab.shell('holdfast status --json'));
  const follower = `holdfast-${leader % 5}`;
  const script = block('kubernetes', 'Reach the pods', 1).replace('holdfast-1', follower);
  const output = await lab.shell(script);
  t.ok(tokenIn(output) > 0);
  t.match(output, /serving/);
});

t.test('a scrape with the settings of the PodMonitor gets the metrics', async (t) => {
  await lab.follow('deploying', '7. ', 1);
  const [address] = await ofPods(lab, '.status.podIP');
  const name = 'holdfast.holdfast.svc';
  const scrape = `curl -sf --cacert certs/ca.crt --oauth2-bearer "$(cat prometheus.token)" \\
    --resolve ${name}:7501:${address} -H 'Host: ${address}:7501' https://${name}:7501/metrics`;
  t.match(await lab.shell(`${scrape} | grep ^holdfast_leader`), /^holdfast_leader [01]$/m);
});

t.test('a helm upgrade gives every pod a master key, and no lease is lost', async (t) => {
  const before = await ofPods(lab, '.metadata.uid');
  const [values] = codeBlocks(readPage('docs/operations/kubernetes.md')).filter(({ text }) =>
    text.startsWith('secrets:'),
  );
  fs.writeFileSync(`${lab.home}/key.yaml`, `${values?.text}  snapshot-entries: 2000000\n`);
  await lab.shell(`holdfast key generate master.key
    ${KUBECTL} create secret generic master --from-file=master.key
    export HOLDFAST_ENCRYPTION_KEY_FILE=$PWD/master.key
    helm upgrade holdfast ./chart -n holdfast --reset-then-reuse-values -f ~/key.yaml`);
  await untilHealthy(lab);
  const kept = (await ofPods(lab, '.metadata.uid')).filter((uid) => before.includes(uid));
  t.strictSame(kept, []);
  await observer.assertUnharmed(t);
});

t.test('drains one after the other lose no lease', async (t) => {
  await drainAll(lab);
  await observer.assertUnharmed(t);
});

t.test('a pod returns although a machine has appeared in a further zone', async (t) => {
  const used = await ofPods(lab, '.spec.nodeName');
  const free = [1, 2, 3, 4, 5, 6, 7].find((n) => !used.includes(`m${n}`))!;
  const label = `kubectl label --overwrite node m${free} topology.kubernetes.io/zone`;
  const zones = used.map(zoneOf);
  const at = zones.findIndex((zone, first) => zones.lastIndexOf(zone) > first);
  await lab.shell(`${label}=z4; ${KUBECTL} delete pod holdfast-${at}`);
  t.match(await untilHealthy(lab), '5 of 5 up');
  await lab.shell(`${label}=z${zoneOf(`m${free}`) + 1}`);
  await observer.assertUnharmed(t);
});

t.test('another number of nodes is refused', async (t) => {
  const upgrade = 'helm upgrade holdfast ./chart -n holdfast --reuse-values --set nodes=3';
  await t.rejects(lab.shell(upgrade), /has 5.*Change the number of nodes/);
  await t.rejects(lab.shell(`${upgrade},resizeTo=3`), /More than 3 nodes are running/);
  await t.rejects(lab.shell(`${upgrade},resizeTo=3,trial=true`), /trial cannot change/);
  t.equal((await ofPods(lab, '.metadata.name')).length, 5);
});

t.test('a dead machine is replaced, and no lease is lost', async (t) => {
  await lab.shell('holdfast transfer 3');
  await killMachine(lab, await machineOf(lab, 'holdfast-2'));
  await lab.follow('kubernetes', 'Remove a dead machine', 1);
  await lab.follow('kubernetes', 'Replace a volume', 2);
  t.match(await untilHealthy(lab), '5 of 5 up');
  await observer.assertUnharmed(t);
});

t.test('a reinstall continues the cluster, and the backups stay', async (t) => {
  await lab.follow('kubernetes', 'Back up on a schedule', 1, 2, 3);
  const [id, token] = [await clusterId(), await takeToken(lab)];
  await lab.shell(`helm uninstall holdfast -n holdfast
    ${KUBECTL} wait --for=delete --timeout=5m pods -l app.kubernetes.io/name=holdfast`);
  await observer.untilLeaseIsLost();
  const values = '-f ~/key.yaml --set backup.enabled=true';
  await t.rejects(lab.shell(`${INSTALL.trim()} --set nodes=3`), /has 5.*Change the number/);
  await t.rejects(lab.shell(`${INSTALL.trim()} --set trial=true`), /trial gives 3 nodes.*has 5/);
  t.match(await lab.shell(`${INSTALL.trim()} ${values}`), /continue the cluster/);
  await untilHealthy(lab);
  t.equal(await clusterId(), id);
  t.ok((await takeToken(lab)) > token);
});

t.test('a backup restores, and Helm can still change the pods', async (t) => {
  const [id, token] = [await clusterId(), await takeToken(lab)];
  t.match(await lab.follow('kubernetes', 'Back up on a schedule', 4), /no fault/);
  await lab.follow('kubernetes', 'Restore the volumes', 2, 3, 4);
  await lab.shell('holdfast admin shorten-grace 0 --reason "the holders are stopped"');
  await lab.until(`[[ $(holdfast status) = *'5 of 5 up; serving;'* ]]`);
  t.not(await clusterId(), id);
  t.ok((await takeToken(lab)) > token);
  const change = '--reset-then-reuse-values --set resources.limits.memory=3Gi';
  await lab.shell(`hold_rollout; helm upgrade holdfast ./chart -n holdfast ${change} --no-hooks`);
});
