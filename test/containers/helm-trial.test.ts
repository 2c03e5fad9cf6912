/** A first try on one machine without a zone label, with the mistakes that are likely there. */
import t from 'tap';
import {
  createCertificates,
  createPrincipals,
  KUBECTL,
  Observer,
  ofPods,
  untilHealthy,
} from './kubernetes.js';
import { block, Lab, tokenIn } from './lab.js';

const INSTALL = block('kubernetes', 'Install', 2).split('kubectl')[0]!.trim();
const UPGRADE = 'helm upgrade holdfast ./chart -n holdfast --reset-then-reuse-values';
const START_AGAIN = block('kubernetes', 'Start again', 1);

const lab = await Lab.kubernetes(t, 1);
const claims = async () => (await lab.shell(`${KUBECTL} get pvc -o name`)).match(/data-/g)?.length;
const untilClaims = (count: number) =>
  lab.until(`[ $(${KUBECTL} get pvc -o name | wc -l) = ${count} ]`);

t.test('five nodes do not fit, and the manual leads back', { bail: true }, async (t) => {
  await lab.shell('kubectl label node m1 topology.kubernetes.io/zone-');
  await createCertificates(lab);
  await lab.follow('kubernetes', 'Install', 2, 3);
  await lab.shell('source kubernetes.sh');
  await untilClaims(5);
  await t.rejects(lab.shell('ROLLOUT_TIMEOUT=3 holdfast init'), /A pod has no machine.*again/);
  await t.rejects(lab.shell(`${UPGRADE} --set trial=true`), /installed without.*delete the unused/);
  await t.rejects(lab.shell(`${UPGRADE} --set nodes=3`), /has 5.*delete the unused claims/);
  await lab.until(`unused_claims && ${KUBECTL} get pods | grep Running`);
  await lab.shell(START_AGAIN);
  t.equal(await claims(), undefined);
});

t.test('a misspelt storage class is named, and can be corrected', { bail: true }, async (t) => {
  await lab.shell(`${INSTALL} --set trial=true,storage.className=lokal,storage.size=1.5Gi`);
  await untilClaims(3);
  const corrected = '--set trial=true,storage.className=local';
  await t.rejects(lab.shell(`${UPGRADE} ${corrected}`), /storage.className is "local".*"lokal"/);
  await t.rejects(lab.shell(`${UPGRADE} --set storage.size=2Gi`), /storage.size is 2Gi.*1536Mi/);
  const notes = await lab.shell(`${UPGRADE} --no-hooks`);
  t.match(notes, 'WARNING: storage.size is very small');
  t.notMatch(notes, 'delete pods', 'no pod is ready, but the notes will be read later too');
  await lab.shell('helm uninstall holdfast -n holdfast');
  await t.rejects(lab.shell(`${INSTALL} ${corrected}`), /data-holdfast-0 still waits/);
  await lab.shell(START_AGAIN);
  t.equal(await claims(), undefined);
});

t.test('one value gives three nodes and a lock', { bail: true }, async (t) => {
  t.match(await lab.shell(`${INSTALL} --set trial=true`), 'it survives nothing');
  t.ok(tokenIn(await lab.follow('kubernetes', 'Install', 4)) > 0);
  t.strictSame(await ofPods(lab, '.spec.nodeName'), ['m1', 'm1', 'm1']);
  await createPrincipals(lab);
  t.match(await untilHealthy(lab), '3 of 3 up');
});

t.test('the cluster is kept from a new start, and from another size', async (t) => {
  const observer = await Observer.start(lab);
  await t.rejects(lab.shell(START_AGAIN), /data-holdfast-0 may hold a cluster/);
  await t.rejects(lab.shell(`${UPGRADE} --set trial=false,nodes=3`), /installed as a trial/);
  t.equal(await claims(), 3);
  await observer.assertUnharmed(t);
});
