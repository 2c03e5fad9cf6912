/** Upgrades a release of the last released chart, which keeps its values. */
import { execFileSync } from 'node:child_process';
import t from 'tap';
import { projectRoot } from '../repo/paths.js';
import { RELEASE_COMMIT } from './images.js';
import { imagesOf, Observer, ofPods, takeToken, untilHealthy } from './kubernetes.js';
import { block, Lab } from './lab.js';

const [OLD, NEW] = ['RELEASED', 'NEW-VERSION'].map((tag) => `registry.example.com/holdfast:${tag}`);
const VALUES = 'nodes=3,storage.size=10.5Gi,config.log-level=warn,podAnnotations.a=b';
const released = (number: number) => block('containers', 'Helm', number, RELEASE_COMMIT);

const lab = await Lab.kubernetes(t, 4);
let observer: Observer;

t.test('the released chart creates the cluster', { bail: true }, async (t) => {
  const archive = ['archive', '-o', `${lab.home}/files.tar`, `${RELEASE_COMMIT}:docs/deploy`];
  execFileSync('git', archive, { cwd: projectRoot });
  const install = released(2).replace('~/holdfast/docs/deploy', '.');
  await lab.shell(`mkdir -m 700 ~/holdfast-cluster; cd ~/holdfast-cluster; tar xof ~/files.tar
  ${released(1).replace(/^docker run .* holdfast:local/, 'holdfast')}
  ${install.replace(':VERSION', `:RELEASED,${VALUES}`)}
  ${released(4)}`);
  await untilHealthy(lab);
  await lab.shell(block('deploying', '5. ', 1, RELEASE_COMMIT));
  t.strictSame(await imagesOf(lab), [OLD, OLD, OLD]);
  observer = await Observer.start(lab);
});

t.test('an upgrade with roll_out is rolled back, and no lease is lost', async (t) => {
  await lab.follow('kubernetes', 'Upgrade the pods', 1);
  await lab.follow('kubernetes', 'Roll out the new image', 1);
  t.strictSame(await imagesOf(lab), [NEW, NEW, NEW]);
  await lab.shell(block('kubernetes', 'Return to the old image', 1).replace('REVISION', '1'));
  t.strictSame(await imagesOf(lab), [OLD, OLD, OLD]);
  await observer.assertUnharmed(t);
});

t.test("a pipeline's upgrade with --reuse-values loses no lease and no value", async (t) => {
  const token = await takeToken(lab);
  await lab.follow('kubernetes', 'Upgrade the pods', 1);
  const upgrade = block('kubernetes', 'Roll out the new image', 1)
    .replace('roll_out ', '')
    .replace('--reset-then-reuse-values', '--reuse-values')
    .replace('holdfast verify', 'wait_for_rollout && holdfast verify');
  await lab.shell(upgrade);
  await untilHealthy(lab);
  t.strictSame(await imagesOf(lab), [NEW, NEW, NEW]);
  t.strictSame(await ofPods(lab, '.spec.securityContext.fsGroup'), ['1000', '1000', '1000']);
  t.strictSame(await ofPods(lab, '.metadata.annotations.a'), ['b', 'b', 'b']);
  t.ok((await takeToken(lab)) > token);
  await observer.assertUnharmed(t);
});

t.test('the upgrade is accepted', async (t) => {
  await lab.follow('kubernetes', 'Accept the new image', 1);
  const variables = await ofPods(lab, '.spec.containers[0].env[*].name');
  t.ok(variables.includes('HOLDFAST_LOG_LEVEL'));
  t.notOk(variables.includes('HOLDFAST_FEATURE_LEVEL_MAX'));
  await observer.assertUnharmed(t);
});
