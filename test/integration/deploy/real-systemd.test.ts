/** Follows the manual under Debian's systemd, on one machine that plays every host. */
import t from 'tap';
import { blocksOf } from './site.js';
import { VirtualMachine } from './virtual-machine.js';

const WORK = '~/holdfast-cluster';
const LOG = '/var/lib/worker/log';
/** It drains after SIGTERM until the test lets it go, and records every further one. */
const WORKER = `#!/bin/bash
trap 'echo TERM >> ${LOG}; draining=1' TERM
echo "up $HOLDFAST_TOKEN" >> ${LOG}
until [ "$draining" ] && [ -e ${LOG}.done ]; do sleep 1 & wait $!; done
echo drained >> ${LOG}`;

/** Under emulation this starts much faster than `holdfast get`. */
const GET_LOCK = `curl -sf --cacert ${WORK}/certs/ca.crt --oauth2-bearer $(cat ${WORK}/root.token) \
  https://holdfast-1:7501/v1/locks/jobs%2Fworker`;

const machine = await VirtualMachine.boot(t, 'holdfast-1');
const shell = (script: string): Promise<string> => machine.run(`cd ${WORK}\n${script}`);

async function follow(page: string, heading: string): Promise<string> {
  let output = '';
  for (const block of blocksOf(page, heading)) {
    const alone = block.replaceAll('in 1 2 3', 'in 1').replaceAll(/[, ]holdfast-[23](:7401)?/g, '');
    output += await machine.run(`[ ! -d ${WORK} ] || cd ${WORK}\n${alone}[ $? = 0 ]`);
  }
  return output;
}

async function show(unit: string, ...names: string[]): Promise<string[]> {
  const each = names.map((name) => `systemctl show --value -p ${name} ${unit}`);
  return (await machine.run(each.join('\n'))).trimEnd().split('\n');
}

function dropIn(unit: string, name: string, lines: string): Promise<string> {
  const directory = `/etc/systemd/system/${unit}.d`;
  return machine.run(`mkdir -p ${directory}; printf '${lines}\\n' > ${directory}/${name}.conf
    systemctl daemon-reload`);
}

const untilWorking = () => machine.until(`grep -qs ^up ${LOG}`);

t.beforeEach(() => {
  if (!t.passing()) throw new Error('this step needs the earlier ones');
});

t.test('a node that waits for its bootstrap has started, and serves in its sandbox', async (t) => {
  await machine.run(`cd /usr/local/bin; echo '127.0.0.1 localhost holdfast-1' > /etc/hosts
    printf '#!/bin/sh\\nshift; cd; umask 022; exec sh -c "$*"' > ssh
    printf '#!/bin/sh\\n[ "$1" != root ] || echo /usr/local/lib/node_modules' > npm
    chmod 755 ssh npm; touch ~/holdfast.tgz`);
  await follow('deploying.md', '2. ');
  await follow('deploying.md', 'Copy the scripts');
  await shell("sed -i 's/,holdfast-[23]:7401//g' holdfast-client.env");
  await follow('deploying.md', '3. ');
  const [state, status] = await show('holdfast', 'ActiveState', 'StatusText');
  t.equal(state, 'active');
  t.match(status, /^not ready: .*holdfast init/);
  for (const step of ['4. ', '5. ']) await follow('deploying.md', step);
  t.match(await follow('deploying.md', '6. '), /^\d+$/m);
  t.match(await shell('holdfast status'), '1 of 1 up; serving');
  t.strictSame(await show('holdfast', 'StatusText', 'NRestarts'), ['started', '0']);
  const [pid] = await show('holdfast', 'MainPID');
  t.match(await machine.run(`cat /proc/${pid}/status`), /NoNewPrivs:\s1\nSeccomp:\s2/);
  t.match(await shell('holdfast snapshot && holdfast verify --scrub'), /no fault/);
});

t.test('a restart returns when the node is ready, and a stop is clean', async (t) => {
  const restart = 'systemctl restart holdfast; curl -s holdfast-1:7501/readyz';
  t.match(await machine.run(restart), '"ready":true');
  await machine.run('systemctl stop holdfast');
  t.strictSame(await show('holdfast', 'ActiveState', 'ExecMainStatus'), ['inactive', '0']);
});

t.test('a wrong configuration fails the start, and is not retried', async (t) => {
  await machine.run('echo "no-such-key: 1" >> /etc/holdfast/holdfast.yaml');
  await t.rejects(machine.run('systemctl start holdfast'), /Job for holdfast.service failed/);
  t.strictSame(await show('holdfast', 'ActiveState', 'ExecMainStatus'), ['failed', '64']);
  await machine.run("sed -i '$d' /etc/holdfast/holdfast.yaml; systemctl start holdfast");
});

t.test('the timer takes a backup', async (t) => {
  await follow('deploying.md', 'Prepare a machine');
  t.match(await follow('backup.md', 'Schedule backups'), /no fault/);
  const first = (await machine.run('readlink /var/lib/holdfast-backup/latest')).trim();
  await dropIn('holdfast-backup.timer', 'soon', '[Timer]\\nOnActiveSec=1\\nAccuracySec=1');
  await machine.run('systemctl restart holdfast-backup.timer');
  await machine.until(`[ $(readlink /var/lib/holdfast-backup/latest) != ${first} ]`);
  await machine.until('[ $(systemctl is-active holdfast-backup) != activating ]');
  t.strictSame(await show('holdfast-backup', 'Result'), ['success']);
  await machine.run('rm -r /etc/systemd/system/holdfast-backup.timer.d');
});

t.test('a service under a lock gets one SIGTERM, and holds the lock while it drains', async (t) => {
  await machine.run(`cat > /usr/local/bin/worker <<'END'\n${WORKER}\nEND
    chmod 755 /usr/local/bin/worker`);
  await dropIn('worker.service', 'state', '[Service]\\nStateDirectory=worker');
  await follow('deploying.md', 'Run a service');
  for (const mode of ['as shipped', 'control-group']) {
    if (mode !== 'as shipped')
      await dropIn('worker.service', 'kill', `[Service]\\nKillMode=${mode}`);
    await machine.run('systemctl start worker');
    await untilWorking();
    await machine.run('systemctl stop --no-block worker');
    await machine.until(`grep -q TERM ${LOG}`);
    t.match(await machine.run(GET_LOCK), '"fencing_token":', mode);
    await machine.run(`touch ${LOG}.done; systemctl stop worker`);
    t.match(await machine.run(`cat ${LOG}; rm ${LOG}*`), /^up \d+\nTERM\ndrained\n$/, mode);
    t.strictSame(await show('worker', 'ActiveState', 'Result'), ['inactive', 'success'], mode);
  }
  await machine.run('rm /etc/systemd/system/worker.service.d/kill.conf; systemctl daemon-reload');
});

t.test('a standby stops cleanly, and takes over when the holder stops', async (t) => {
  const untilQueued = () => machine.until(`${GET_LOCK} | grep '"waiters":1'`);
  await machine.run(`systemd-run -u holder -E HOME=/root holdfast lock jobs/worker -- \
    sh -c 'touch /run/held; exec sleep infinity'`);
  await machine.until('[ -e /run/held ]');
  await machine.run('systemctl start worker');
  await untilQueued();
  await machine.run('systemctl stop worker');
  const end = await show('worker', 'ActiveState', 'Result');
  t.strictSame(end, ['inactive', 'success']);
  await machine.run('systemctl start worker');
  await untilQueued();
  await machine.run(`[ ! -e ${LOG} ]; systemctl stop holder`);
  await untilWorking();
});

t.test('the service does not outlive a killed holdfast, and returns', async (t) => {
  const [main] = await show('worker', 'MainPID');
  const worker = (await machine.run('pgrep -xo worker')).trim();
  await machine.run(`kill -9 ${main}`);
  await machine.until(`[ $(grep -c ^up ${LOG}) = 2 ]`);
  t.equal(await machine.run(`[ -e /proc/${worker} ] || echo gone`), 'gone\n');
});

t.test('after a reboot the node, the service and the timer run again', async (t) => {
  await machine.run(`touch ${LOG}.done; : > ${LOG}`);
  await machine.reboot();
  await untilWorking();
  t.match(await machine.run(`cat ${LOG}`), /^TERM\ndrained\nup \d+\n$/);
  const units = 'holdfast worker holdfast-backup.timer';
  t.equal(await machine.run(`systemctl is-active ${units}`), 'active\n'.repeat(3));
  t.notMatch(await machine.run('journalctl -o cat -u worker'), 'was not released');
});
