/** The life of a cluster of three from `helm template`, with the commands of the manual. */
import t from 'tap';
import {
  createCertificates,
  createPrincipals,
  drainAll,
  KUBECTL,
  killMachine,
  machineOf,
  Observer,
  ofPods,
  runCronJob,
  takeToken,
  untilHealthy,
} from './kubernetes.js';
import { block, Lab, tokenIn } from './lab.js';

const lab = await Lab.kubernetes(t, 7);
let observer: Observer;
const RENDER = block('kubernetes', 'Without a Helm release', 1);
const APPLY = block('kubernetes', 'Without a Helm release', 2);

/** Renders the chart with a further value, and applies that. */
const applyWith = (value: string) => lab.shell(RENDER.replace('nodes=3', `$&,${value}`) + APPLY);

t.test('the cluster is created', { bail: true }, async (t) => {
  await createCertificates(lab);
  await lab.shell(`kubectl create namespace holdfast
    ${block('kubernetes', 'Install', 2).replace(/^.*?(?=kubectl)/s, '')}`);
  await lab.follow('kubernetes', 'Install', 3);
  await lab.shell(RENDER);
  await lab.shell('kubectl apply -f kubernetes.yaml');
  await lab.follow('kubernetes', 'Install', 4);
  await createPrincipals(lab);
  t.match(await untilHealthy(lab), '3 of 3 up');
  observer = await Observer.start(lab);
});

t.test('a second init keeps the token', async (t) => {
  const init = block('kubernetes', 'Install', 4);
  await t.rejects(lab.shell(init), /exists|already/);
  t.match(await lab.shell('holdfast auth whoami'), /root/);
});

t.test('the example job and the canary run', async (t) => {
  await lab.follow('kubernetes', 'A job that', 1, 2);
  t.ok(tokenIn(await runCronJob(lab, 'shop', 'report')) > 0);
  await lab.shell('kubectl -n shop create token report > default-audience.token');
  const whoami = 'holdfast auth whoami --auth-token-file default-audience.token';
  await t.rejects(lab.shell(whoami), /another audience/);
  await lab.shell(block('deploying', 'Run the canary', 1).split('\n').slice(0, 4).join('\n'));
  await lab.follow('kubernetes', 'Schedule the canary', 1);
  await applyWith('canary.enabled=true');
  t.match(await runCronJob(lab, 'holdfast', 'holdfast-canary'), /"complete":true/);
});

t.test('a rolling restart with renewed certificates loses no lease', async (t) => {
  const before = await ofPods(lab, '.metadata.uid');
  await lab.follow('kubernetes', "Renew the secret's", 1);
  await lab.follow('kubernetes', 'Restart the pods', 1);
  const kept = (await ofPods(lab, '.metadata.uid')).filter((uid) => before.includes(uid));
  t.strictSame(kept, []);
  await lab.shell(
    `${KUBECTL} exec holdfast-0 -- cat /etc/holdfast-tls/node-1.crt | cmp - certs/node-1.crt`,
  );
  await observer.assertUnharmed(t);
});

t.test('applying an unchanged file restarts nothing', async (t) => {
  const before = await ofPods(lab, '.metadata.uid');
  await lab.shell(APPLY);
  t.strictSame(await ofPods(lab, '.metadata.uid'), before);
});

t.test('drains one after the other lose no lease', async (t) => {
  await drainAll(lab);
  await observer.assertUnharmed(t);
});

t.test('a machine is retired, and then one dies, and no lease is lost', async (t) => {
  const retired = await machineOf(lab, 'holdfast-2');
  await lab.follow('kubernetes', 'Replace a volume', 1, 2);
  t.not(await machineOf(lab, 'holdfast-2'), retired);
  await lab.shell(`kubectl uncordon ${retired}`);
  await untilHealthy(lab);
  await observer.assertUnharmed(t);

  // The observer's own machine must not be the one that dies.
  const own = await lab.shell(`kubectl get pods -o 'jsonpath={.items[0].spec.nodeName}'`);
  const machines = await ofPods(lab, '.spec.nodeName');
  const at = machines.findIndex((machine) => machine !== own);
  const forPod = (script: string) => script.replace('pod=holdfast-2', `pod=holdfast-${at}`);
  await lab.shell(`holdfast transfer ${at + 1}`);
  await killMachine(lab, machines[at] ?? '');
  await lab.shell(forPod(block('kubernetes', 'Remove a dead machine', 1)));
  await lab.shell(forPod(block('kubernetes', 'Replace a volume', 2)));
  t.match(await untilHealthy(lab), '3 of 3 up');
  await observer.assertUnharmed(t);
});

t.test('without a majority, status names what is missing, and a backup restores', async (t) => {
  await lab.follow('kubernetes', 'Back up on a schedule', 1);
  await applyWith('backup.enabled=true');
  t.match(await lab.follow('kubernetes', 'Back up on a schedule', 3, 4), /no fault/);
  const token = await takeToken(lab);
  const lost = ['holdfast-1', 'holdfast-2'];
  for (const pod of lost) await killMachine(lab, await machineOf(lab, pod));
  await lab.shell(`${KUBECTL} wait --for=condition=Ready=false --timeout=5m pod/holdfast-0`);
  await t.rejects(lab.shell('holdfast status'), /1 of 3 up; not serving: a majority needs 2/);
  await t.rejects(lab.follow('kubernetes', 'Replace a volume', 2), /No majority is known to serve/);
  const steps = [
    block('kubernetes', 'Remove a dead machine', 1),
    block('kubernetes', 'Restore the volumes', 1),
  ];
  for (const step of steps) {
    for (const pod of lost) await lab.shell(step.replace(/^pod=.*/, `pod=${pod}`));
  }
  // As if an earlier attempt had been interrupted.
  await lab.shell('detach_pods');
  await lab.follow('kubernetes', 'Restore the volumes', 2, 3, 4);
  await lab.shell('holdfast admin shorten-grace 0 --reason "the holders are stopped"');
  await lab.until(`[[ $(holdfast status) = *'3 of 3 up; serving;'* ]]`);
  t.ok((await takeToken(lab)) > token);
});
