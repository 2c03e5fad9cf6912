/** The image and compose.yaml under podman, with the commands of the manual. */
import t from 'tap';
import { Lab, tokenIn } from './lab.js';

const lab = await Lab.podman(t);

t.test('without configuration the image is a single node, and reaps orphans', async (t) => {
  t.ok(tokenIn(await lab.follow('containers', 'The image', 1)) > 0);
  // The shell ends first, so process 1 inherits its child.
  const inside = 'docker exec holdfast-alone sh -c';
  const orphan = Number(await lab.shell(`${inside} 'sleep 600 >&- 2>&- & echo $!'`));
  await lab.shell(`${inside} 'kill ${orphan}'`);
  await lab.until(`${inside} '[ ! -e /proc/${orphan} ]'`);
});

t.test('another container reaches a single node, which stops in good order', async (t) => {
  await lab.follow('containers', 'The image', 2);
  const lock = 'lock jobs/a --endpoints holdfast:7401 --timeout 1m -- printenv HOLDFAST_TOKEN';
  t.ok(tokenIn(await lab.shell(`docker run --rm --network locks holdfast:local ${lock}`)) > 0);
  await lab.shell('podman stop --time 60 holdfast holdfast-alone');
  t.equal(await lab.shell(`docker inspect -f '{{.State.ExitCode}}' holdfast`), '0\n');
});

const takeToken = async () => tokenIn(await lab.follow('deploying', '6. ', 1));
const untilHealthy = () => lab.until('holdfast status --require-healthy');

t.test('Compose gives a secured cluster, also under a strict umask', { bail: true }, async (t) => {
  await lab.shell('umask 077');
  await lab.follow('containers', 'Compose', 1);
  await lab.follow('containers', 'Compose', 2);
  const check = 'podman healthcheck run holdfast-holdfast-1-1';
  t.not(await lab.type(check).ended, 0, 'a node is not healthy before init');
  await lab.follow('containers', 'Compose', 3);
  await lab.until(check);
  await lab.follow('deploying', '5. ', 1);
  t.ok((await takeToken()) > 0);
  t.equal(await lab.type('HOLDFAST_AUTH_TOKEN= holdfast lock jobs/a -- true').ended, 77);
  await lab.follow('containers', 'Compose', 3);
  t.match(await lab.shell('holdfast auth whoami'), /root/, 'a second init has kept the token');
  const limits = await lab.shell('cat /proc/$(pgrep -of "bin/holdfast serve")/limits');
  t.match(limits, /core file size +0 +0/);
  const ready = 'curl -s --cacert certs/ca.crt https://localhost:7502/readyz';
  t.match(await lab.shell(ready), '"node":2');
});

t.test('the nodes start with renewed certificates, and a lease survives', async (t) => {
  await untilHealthy();
  // Root would keep the key's owner by itself, so the operator is an ordinary user from now on.
  await lab.shell('chown 2000 . *.token certs certs/*.crt certs/ca.key; id() { echo 2000; }');
  const work = `sh -c 'touch held; until [ -e renewed ]; do sleep 0.2; done'`;
  const holder = lab.type(`holdfast lock jobs/held --ttl 10s -- ${work}`);
  await lab.until('[ -e held ]');
  const renewal = await lab.follow('containers', "Renew the containers'", 1);
  t.match(renewal, 'node-3.key no longer has its previous owner');
  await untilHealthy();
  for (const n of [1, 2, 3]) {
    const served = `openssl s_client -connect localhost:750${n} < /dev/null 2> /dev/null`;
    t.equal(
      await lab.shell(`{ ${served} || true; } | openssl x509 -noout -serial`),
      await lab.shell(`openssl x509 -noout -serial -in certs/node-${n}.crt`),
    );
  }
  await lab.shell('touch renewed');
  t.equal(await holder.ended, 0, holder.output);
});

t.test('new containers on the old volumes continue the cluster', async (t) => {
  const token = await takeToken();
  await lab.shell('docker compose down; docker compose up -d');
  await untilHealthy();
  t.ok((await takeToken()) > token);
});
