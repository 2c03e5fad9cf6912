/** Upgrades a cluster that has the image and the manifests of the last release. */
import { execFileSync } from 'node:child_process';
import t from 'tap';
import { projectRoot } from '../repo/paths.js';
import { RELEASE_COMMIT } from './images.js';
import {
  imagesOf,
  KUBECTL,
  machineOf,
  Observer,
  ofPods,
  rollOutUntilStuck,
  setNewImage,
  takeToken,
  untilHealthy,
} from './kubernetes.js';
import { block, Lab } from './lab.js';

const [OLD, NEW] = ['RELEASED', 'NEW-VERSION'].map((tag) => `registry.example.com/holdfast:${tag}`);
const released = (page: string, heading: string, number: number) =>
  block(page, heading, number, RELEASE_COMMIT);

const lab = await Lab.kubernetes(t, 4);
let observer: Observer;
const ROLL_OUT = block('kubernetes', 'Upgrade rendered', 1);

t.test('the cluster is created', { bail: true }, async (t) => {
  const archive = ['archive', '-o', `${lab.home}/files.tar`, `${RELEASE_COMMIT}:docs/deploy`];
  execFileSync('git', archive, { cwd: projectRoot });
  await lab.shell(`mkdir -m 700 ~/holdfast-cluster; cd ~/holdfast-cluster; tar xof ~/files.tar
  sed -i 's/:VERSION/:RELEASED/' kubernetes*.yaml
  ${released('containers', 'Kubernetes', 1)}`);
  await lab.until(`[ $(${KUBECTL} get pods | grep -c Running) = 3 ]`);
  await lab.shell(released('containers', 'Kubernetes', 2));
  await untilHealthy(lab);
  await lab.shell(released('deploying', '5. ', 1));
  t.match(await untilHealthy(lab), '3 of 3 up');
  observer = await Observer.start(lab);
});

t.test('an upgrade that sticks is taken back, and no lease is lost', async (t) => {
  await lab.follow('kubernetes', 'Upgrade the pods', 1);
  t.equal(await lab.shell('echo -n $level'), '12');
  await lab.shell('may_stop holdfast-0');
  t.match(await lab.shell('readiness_of holdfast-0'), /^\{"ready":true/);
  await rollOutUntilStuck(lab, ROLL_OUT);
  t.strictSame(await imagesOf(lab), [OLD, NEW, NEW]);
  await lab.follow('kubernetes', 'Upgrade rendered', 2);
  t.strictSame(await imagesOf(lab), [OLD, OLD, OLD]);
  await observer.assertUnharmed(t);
  await setNewImage(lab, await machineOf(lab, 'holdfast-1'), true);
});

t.test('the next attempt succeeds and is accepted, and no lease is lost', async (t) => {
  const token = await takeToken(lab);
  const limits = () => ofPods(lab, '.spec.containers[0].env[*].name');
  await lab.shell(ROLL_OUT);
  t.strictSame(await imagesOf(lab), [NEW, NEW, NEW]);
  t.ok((await limits()).includes('HOLDFAST_FEATURE_LEVEL_MAX'));
  await lab.follow('kubernetes', 'Upgrade rendered', 3);
  t.notOk((await limits()).includes('HOLDFAST_FEATURE_LEVEL_MAX'));
  t.ok((await takeToken(lab)) > token);
  await observer.assertUnharmed(t);
});

t.test("the release's own functions and its rolling restart still work", async (t) => {
  await lab.shell('tar xof ~/files.tar kubernetes.sh; source kubernetes.sh');
  await lab.shell(released('maintenance-kubernetes', 'Restart the pods', 1));
  t.strictSame(await imagesOf(lab), [NEW, NEW, NEW]);
  await observer.assertUnharmed(t);
});
