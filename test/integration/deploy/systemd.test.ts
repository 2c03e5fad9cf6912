/** Follows docs/operations/deploying.md, and then moves the nodes. */
import t from 'tap';
import { blocksOf, Site } from './site.js';
import { fetchPackage, installSystemd, NODES, untilReady } from './systemd.js';

const site = await Site.open(t, NODES);
const { operator, servers } = site;

function step(number: number): string[] {
  return blocksOf('deploying.md', `${number}. `);
}

async function follow(number: number): Promise<string> {
  return site.shell(step(number).join(''));
}

async function onAll(script: string): Promise<string[]> {
  return Promise.all(servers.map((server) => server.run(script)));
}

t.test('serve --data alone is a single node at the default addresses', async (t) => {
  const node = operator.start(['holdfast', 'serve', '--data', '/var/lib/alone']);
  await operator.run('holdfast init --data /var/lib/alone');
  await node.until('readiness', () => operator.run('curl -sf localhost:7501/readyz'));
  t.match(await operator.run('holdfast lock a -- printenv HOLDFAST_TOKEN'), /^\d+$/m);
  const addresses = (await operator.run('ss -Htln')).match(/\S+:\d+/g)?.sort();
  t.strictSame(addresses, ['127.0.0.1:7401', '127.0.0.1:7501', '127.0.0.1:7601']);
  await site.kill(node);
});

t.test('ten command lines lead from the package to a lock', async (t) => {
  const lines = [1, 2, 3, 4, 5, 6].flatMap(step).join('').trim().split('\n');
  const commands = lines.filter((line) => !/^(for .*; do|done)$/.test(line));
  t.ok(commands.length <= 10, `${commands.length} lines, each once for all machines`);
});

t.test('the page gives three nodes with TLS, authentication and metrics', async (t) => {
  await installSystemd(site);
  await fetchPackage(site);
  for (const number of [1, 2, 3]) await follow(number);
  t.equal(await servers[0]?.run('systemd-analyze verify /etc/holdfast/holdfast.service'), '');
  t.match(await follow(4), /cluster \w+ is created/);
  await untilReady(site);
  await follow(5);
  t.match(await follow(6), /^\d+$/m);
  const home = { HOME: site.directory };
  t.match(await operator.run('cd /; holdfast status', home), /3 of 3 up/, 'also in a new shell');

  const status = (url: string) =>
    site.shell(`curl -s -o /dev/null -w '%{http_code}' --cacert certs/ca.crt ${url}`);
  t.equal(await status('https://holdfast-2:7501/'), '200', 'the dashboard');
  t.equal(await status('https://holdfast-2:7501/metrics'), '401');
  t.equal(await status('http://holdfast-2:7501/metrics'), '403');
  t.equal(await site.type('holdfast lock other --auth-token-file worker.token -- true').ended, 77);

  const [token = '', start = '', query = ''] = step(7);
  await site.shell(token);
  const prometheus = site.type(start);
  const isUp = async () => (await operator.run(query)).match(/=> 1 /g)?.length === 3;
  t.ok(await prometheus.until('three scrapes', isUp));
  t.match(await operator.run(query.replace(/'.*'/, "'sum(holdfast_leader)'")), /=> \d/);
  await site.kill(prometheus);
});

t.test('all nodes restart at new addresses, and a lease stays held', async (t) => {
  const curl = 'curl -sf --cacert certs/ca.crt --oauth2-bearer "$(cat worker.token)"';
  const lock = 'https://holdfast-3:7501/v1/locks/jobs%2Fmoved';
  const grant = JSON.parse(await site.shell(`${curl} ${lock}/acquire --json '{"ttl_ms":600000}'`));
  const exits = await onAll('systemctl stop holdfast; cat /run/units/holdfast.status');
  t.strictSame(exits.map(Number), [0, 0, 0]);
  await site.assign(2);
  await onAll('systemctl start holdfast');
  await untilReady(site);
  t.match(
    await site.shell('holdfast get jobs/moved --json'),
    `"fencing_token":${grant.fencing_token},`,
  );
});
