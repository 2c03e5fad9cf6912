/** The chart under a company's rules: a quota, an assigned user, and standard TLS secrets. */
import fs from 'node:fs';
import t from 'tap';
import { codeBlocks, readPage } from '../docs/markdown.js';
import { ISSUE_CA, issueNodes } from './cert-manager.js';
import {
  createPrincipals,
  field,
  KUBECTL,
  Observer,
  ofPods,
  runCronJob,
  untilHealthy,
} from './kubernetes.js';
import { block, Lab } from './lab.js';

/** The image does not know this id. OpenShift's are larger, but the lab has only 65,536. */
const ID = 54_321;
const UPGRADE = 'helm upgrade holdfast ./chart -n holdfast --reset-then-reuse-values';
const QUOTA = ['requests', 'limits'].map((kind) => `${kind}.cpu=100,${kind}.memory=100Gi`);
const VALUES = [
  `podSecurityContext.runAsUser=${ID},podSecurityContext.fsGroup=${ID}`,
  'podSecurityContext.runAsGroup=0,resources.limits.cpu=2,resources.requests.cpu=100m',
  'nodes=3,service.type=NodePort,config.log-level=error',
];
const INSTALL = `${block('kubernetes', 'Certificates from', 1).split('kubectl')[0]!.trim()} \\
  -f ~/company.yaml --set ${VALUES}`;

const lab = await Lab.kubernetes(t, 5);
let observer: Observer;

t.test('init is refused while one zone has a majority of the pods', { bail: true }, async (t) => {
  const { text } = codeBlocks(readPage('docs/operations/kubernetes.md')).find((each) =>
    each.text.includes('serviceAccountName'),
  )!;
  fs.writeFileSync(`${lab.home}/company.yaml`, text);
  await lab.shell(`mkdir -m 700 ~/holdfast-cluster && cd ~/holdfast-cluster
    kubectl create namespace holdfast; ${KUBECTL} create serviceaccount locks
    ${KUBECTL} create quota team --hard=${QUOTA}
    kubectl label node m1 m2 m4 pool=system
    ${ISSUE_CA}\n${issueNodes(30)}\n${INSTALL}`);
  await lab.follow('kubernetes', 'Install', 3);
  await lab.shell('source kubernetes.sh');
  await t.rejects(lab.shell('holdfast init --auth'), /the zone z1 has 2 of the pods/);
  await lab.until('unused_claims');
  await lab.follow('kubernetes', 'Start again', 1);
});

t.test('the cluster is created', { bail: true }, async (t) => {
  await lab.shell(`kubectl label node m3 m5 pool=system; ${INSTALL}`);
  await lab.follow('kubernetes', 'Install', 4);
  await createPrincipals(lab);
  t.equal(await lab.shell(`${KUBECTL} exec holdfast-0 -- id -u`), `${ID}\n`);
  const name = 'holdfast.holdfast.svc.cluster.local';
  const [machine, port] = [
    '10.99.0.11',
    await field(lab, 'svc/holdfast', '.spec.ports[1].nodePort'),
  ];
  const ask = `curl -sf --cacert certs/ca.crt --oauth2-bearer "$(cat root.token)" \\
    --connect-to ${name}:7501:${machine}:${port} https://${name}:7501/v1/locks/a`;
  t.match(await lab.until(ask), '"name":"a"', 'the long name works, through the node port');
  observer = await Observer.start(lab);
});

t.test('renewed secrets need no restart', async (t) => {
  const pods = async () => [
    await ofPods(lab, '.metadata.uid'),
    await ofPods(lab, '.status.containerStatuses[0].restartCount'),
  ];
  const before = await pods();
  await lab.shell(issueNodes(90));
  for (const address of await ofPods(lab, '.status.podIP')) {
    await lab.until(`openssl s_client -connect ${address}:7501 < /dev/null 2> /dev/null |
      openssl x509 -noout -checkend ${60 * 86_400} > /dev/null`);
  }
  t.strictSame(await pods(), before);
  t.match(await untilHealthy(lab), '3 of 3 up');
  await observer.assertUnharmed(t);
});

t.test('the quota admits the check, a backup, the canary and the pod for repairs', async (t) => {
  await lab.follow('kubernetes', 'Back up on a schedule', 1);
  await lab.shell(block('deploying', 'Run the canary', 1).split('\n').slice(0, 4).join('\n'));
  await lab.follow('kubernetes', 'Schedule the canary', 1);
  await lab.shell(`${UPGRADE} --set backup.enabled=true,canary.enabled=true`);
  t.match(await lab.follow('kubernetes', 'Back up on a schedule', 3, 4), /no fault/);
  t.match(await runCronJob(lab, 'holdfast', 'holdfast-canary'), /"complete":true/);
  const other = `${UPGRADE} --set backup.storage.className=other`;
  await t.rejects(lab.shell(other), /backup.storage.className.*would delete the backups/);
});

t.test('a volume is replaced at the log level error', async (t) => {
  await lab.follow('kubernetes', 'Replace a volume', 2);
  t.match(await untilHealthy(lab), '3 of 3 up');
  await observer.assertUnharmed(t);
});

t.test('the claims can be enlarged', async (t) => {
  await lab.shell(`kubectl patch storageclass local -p '{"allowVolumeExpansion":true}'`);
  await lab.follow('kubernetes', 'Enlarge a volume', 1);
  t.equal(await field(lab, 'pvc/data-holdfast-1', '.spec.resources.requests.storage'), '20Gi');
});
