/** Three nodes from the chart, where a rollout beside a pod that is down would stop the cluster. */
import t from 'tap';
import {
  createPrincipals,
  field,
  imagesOf,
  installThree,
  KUBECTL,
  machineOf,
  Observer,
  ofPods,
  rollOutUntilStuck,
  setNewImage,
  untilHealthy,
} from './kubernetes.js';
import { block, Lab } from './lab.js';

const [OLD, NEW] = ['VERSION', 'NEW-VERSION'].map((tag) => `registry.example.com/holdfast:${tag}`);
const UPGRADE = 'helm upgrade holdfast ./chart -n holdfast --reset-then-reuse-values';
const REFUSAL = /could stop a pod that the majority needs: holdfast-\d is not/;

const lab = await Lab.kubernetes(t, 4);
let observer: Observer;
const strategy = () => field(lab, 'statefulset/holdfast', '.spec.updateStrategy.type');

t.test('the cluster is created', { bail: true }, async (t) => {
  await installThree(lab);
  await createPrincipals(lab);
  t.match(await untilHealthy(lab), '3 of 3 up');
  observer = await Observer.start(lab);
});

t.test('while a pod is down, helm upgrade is refused and roll_out waits for it', async (t) => {
  const machine = await machineOf(lab, 'holdfast-0');
  await lab.shell(`kubectl drain ${machine} --ignore-daemonsets`);
  const others = async () => (await ofPods(lab, '.metadata.uid')).slice(-2);
  const before = await others();
  await t.rejects(lab.shell(`${UPGRADE} --set resources.limits.memory=3Gi`), REFUSAL);
  await t.rejects(
    lab.shell('may_stop holdfast-2'),
    /No majority is known to serve without holdfast-2/,
  );
  const change = block('kubernetes', 'Change the pods', 1);
  await t.rejects(lab.shell(`(ROLLOUT_TIMEOUT=20; ${change})`), /holdfast-0.*stays on hold/s);
  t.strictSame(await others(), before, 'the two others were not touched');
  await lab.shell(`kubectl uncordon ${machine}; roll_out`);
  const limits = await ofPods(lab, '.spec.containers[0].resources.limits.memory');
  t.strictSame(limits, ['3Gi', '3Gi', '3Gi']);
  t.equal(await strategy(), 'RollingUpdate');
  await observer.assertUnharmed(t);
});

t.test('helm upgrade is refused while the followers cannot reach each other', async (t) => {
  await lab.shell('holdfast transfer 3');
  const [first, second] = await ofPods(lab, '.status.podIP');
  const filter = `nsenter -t $(cat ~/${await machineOf(lab, 'holdfast-0')}/pid) -n iptables`;
  const rule = `FORWARD -s ${first} -d ${second} -j DROP`;
  await lab.shell(`${filter} -I ${rule}`);
  const upgrade = `${UPGRADE} --set config.log-level=warn`;
  await t.rejects(lab.shell(upgrade), /holdfast-0 cannot reach holdfast-1/);
  await t.rejects(lab.shell('may_stop holdfast-2'), /No majority is known to serve/);
  await lab.shell(`${filter} -D ${rule}`);
  await untilHealthy(lab);
  await observer.assertUnharmed(t);
});

t.test('a helm upgrade that sticks is rolled back', async (t) => {
  await lab.follow('kubernetes', 'Upgrade the pods', 1);
  const { version } = JSON.parse(await lab.shell('helm status holdfast -n holdfast -o json'));
  const upgrade = block('kubernetes', 'Roll out the new image', 1);
  // Without roll_out, as in a pipeline. The check's pod must not land on the machine that fails.
  const machine = await machineOf(lab, 'holdfast-1');
  await lab.shell(`kubectl cordon ${machine}`);
  const bare = upgrade.replace('roll_out ', '').replace(/holdfast verify.*/, '');
  await rollOutUntilStuck(lab, `${bare} kubectl uncordon ${machine}; sleep infinity`);
  t.strictSame(await imagesOf(lab), [OLD, NEW, NEW]);
  const back = block('kubernetes', 'Return to the old image', 1).replace('REVISION', version);
  await t.rejects(lab.shell(back.replace('roll_out ', '')), REFUSAL);
  await lab.shell(back);
  t.strictSame(await imagesOf(lab), [OLD, OLD, OLD]);
  await observer.assertUnharmed(t);
  await setNewImage(lab, machine, true);
});

t.test('a wrong option does not reach a pod that was not replaced', async (t) => {
  const check = `${KUBECTL} exec holdfast-0 -- holdfast serve --check`;
  await lab.shell(`hold_rollout; ${UPGRADE} --set config.election-timeout-ms=1 --no-hooks`);
  t.match(await lab.shell(check), /^memory-max +HOLDFAST_MEMORY_MAX +3/m);
  const file = await field(lab, 'configmap/holdfast', '.data');
  t.notMatch(file, 'election-timeout-ms');
  await lab.shell(`roll_out ${UPGRADE} --set config.election-timeout-ms=null`);
});

t.test('a volume is repaired', async (t) => {
  const others = async () => (await ofPods(lab, '.metadata.uid')).slice(0, 2);
  const before = await others();
  await lab.follow('kubernetes', 'Repair a volume', 1);
  await untilHealthy(lab);
  t.strictSame(await others(), before);
  await observer.assertUnharmed(t);
});

t.test('a new image is rolled out with a limit on the level, and accepted', async (t) => {
  const config = () => lab.shell(`${KUBECTL} exec holdfast-0 -- holdfast serve --check`);
  await lab.follow('kubernetes', 'Upgrade the pods', 1);
  await lab.follow('kubernetes', 'Roll out the new image', 1);
  t.match(await config(), /^feature-level-max +HOLDFAST_FEATURE_LEVEL_MAX/m);
  await lab.follow('kubernetes', 'Accept the new image', 1);
  t.notMatch(await config(), /^feature-level-max +HOLDFAST_FEATURE_LEVEL_MAX/m);
  t.strictSame(await imagesOf(lab), [NEW, NEW, NEW]);
  await observer.assertUnharmed(t);
});
