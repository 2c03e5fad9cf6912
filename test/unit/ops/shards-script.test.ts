/** docs/deploy/shards.sh, and the recipes that move and delete data directories with it. */
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { FEATURE_LEVEL_FLOOR } from '../../../src/schema/commands.js';
import { openLog } from '../../../src/storage/log/log.js';
import { blocksOf } from '../../integration/deploy/site.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { projectFile } from '../../repo/paths.js';
import {
  EARLIER_COMMAND,
  HOLDFAST,
  REAL_DECISIONS,
  runScript,
  statusJson,
} from './script-shell.js';

/** A script gets this path wrong if it splits it, or fails to quote it. */
const PLACE = "ssd 2/it's $HOME & *";

/** Nodes 1, 2 and 4 are members. */
const STATUS = JSON.stringify({
  ...statusJson(),
  nodes: [
    { node_id: 1, counters: { http_port: 8080 } },
    { node_id: 2, counters: { http_port: 0 } },
    { node_id: 4, reachable: false },
  ].map((node) => ({
    reachable: true,
    ...node,
    members: [
      [1, 'holdfast-1:7401'],
      [2, 'holdfast-2:7401'],
      [4, '[fd00::4]:7401'],
    ],
  })),
});

/** Every machine is this one, and its /etc/holdfast is `etc`. */
const MOCKS = {
  ssh: 'shift; exec sh -c "$(printf %s "$*" | sed "s|/etc/holdfast|etc|")"',
  sudo: 'exec "$@"',
  chown: ':',
  systemctl: 'echo "$*" >> systemctl.log',
  holdfast: `[ "$1" != status ] || exec echo '${STATUS}'\n${HOLDFAST}`,
};

/** The operator's file has node 4, and that of the machines still has node 3. */
function deployment(t: Test): string {
  const directory = t.testdir({ 'holdfast.service': '', etc: { certs: {} }, ssd: { other: '' } });
  for (const [file, id] of Object.entries({ 'holdfast.yaml': 4, 'etc/holdfast.yaml': 3 })) {
    const lines = [`data: "${directory}/${PLACE}/{node-id}"`, 'peers:', '  1: holdfast-1'];
    const text = [...lines, `  ${id}: holdfast-${id}`, ''].join('\r\n');
    fs.writeFileSync(path.join(directory, file), text);
  }
  return directory;
}

async function makeDataDirectory(directory: string, nodeId: number): Promise<void> {
  await (await openLog({ directory, nodeId, onFatal: () => undefined })).log.close();
}

t.test('use_shard and use_node have the values of the node', async (t) => {
  const directory = t.testdir({
    'holdfast.service': '',
    'holdfast.yaml': '{"dataDir": "../d {node-id}", "peers": "2=a:7611, 5=[fd00::3]"}',
  });
  const show = `echo "\${hosts[*]}|$peers|$endpoints|$data|$peer_port $client_port $http_address"`;
  const script = `. ./shards.sh; export HOLDFAST_DATA=/other
    use_shard main && ${show} && use_node 5 && ${show} && use_node 1`;
  const { status, stdout, stderr } = runScript(directory, script);
  const common = 'a fd00::3|2=a:7611,5=[fd00::3]:7601|a:7411,[fd00::3]:7401';
  t.strictSame(stdout.trimEnd().split('\n'), [
    `${common}|/etc/d 2|7611 7411 a:7511`,
    `${common}|/etc/d 5|7601 7401 [fd00::3]:7501`,
  ]);
  t.strictSame([status, stderr], [64, 'holdfast.yaml has no node 1 among its peers.\n']);
});

t.test('a command that fails gives an error, and no path', async (t) => {
  const script = '. ./shards.sh; data=/earlier; use_shard main; echo "$? $data"';
  const end = runScript(deployment(t), script, { holdfast: 'exit 64' });
  matchExactly(t, end, { stdout: /^64 \n$/, stderr: /^Cannot read holdfast.yaml/ });
});

t.test('tokens that are ahead of the clock stop no script, and other failures do', async (t) => {
  for (const script of ['shards.sh', 'kubernetes.sh']) {
    const codes = [0, 79, 1, 69].map((code) => {
      const file = projectFile(`docs/deploy/${script}`);
      const line = `. '${file}'; holdfast() { return ${code}; }; cluster_status`;
      return runScript(t.testdir({}), line).status;
    });
    t.strictSame(codes, [0, 0, 1, 69], script);
  }
});

t.test('an upgrade is not prepared while a shard is below the floor', async (t) => {
  const shard = (level: number) =>
    statusJson({
      nodes: [{ reachable: true, counters: {}, feature_level: level }, { reachable: false }],
    });
  const status = { shards: [shard(FEATURE_LEVEL_FLOOR), shard(FEATURE_LEVEL_FLOOR - 1)] };
  const programs = {
    holdfast: `${REAL_DECISIONS}\necho '${JSON.stringify(status)}'`,
    ssh: 'echo ssh',
  };
  const end = runScript(deployment(t), 'bash upgrade.sh prepare', programs);
  const stderr = new RegExp(`need level ${FEATURE_LEVEL_FLOOR}.*upgrading.md.*No node was`, 's');
  matchExactly(t, end, { status: 1, stdout: '', stderr });
});

t.test('an upgrade is not prepared with a file that the new version refuses', async (t) => {
  const directory = deployment(t);
  fs.appendFileSync(path.join(directory, 'holdfast.yaml'), '# B\xfcro\n', 'latin1');
  const status = statusJson({
    nodes: [{ reachable: true, counters: {}, feature_level: FEATURE_LEVEL_FLOOR }],
  });
  const holdfast = `[ "$1" != status ] || exec echo '${JSON.stringify(status)}'\n${HOLDFAST}`;
  const end = runScript(directory, 'bash upgrade.sh prepare', { holdfast, ssh: 'echo ssh' });
  matchExactly(t, end, { status: 64, stdout: '', stderr: /not UTF-8 in line 5.*No node was/s });
});

t.test('a restore puts each directory where its node looks for it', async (t) => {
  const directory = deployment(t);
  const at = (...names: string[]): string => path.join(directory, ...names);
  for (const name of ['restored-main/node-1', 'restored-main/node-4', `${PLACE}/4`]) {
    fs.mkdirSync(at(name), { recursive: true });
    fs.writeFileSync(at(name, 'origin'), name);
  }
  const { status, stderr } = runScript(directory, blocksOf('backup.md', '3. Move').join(''), MOCKS);
  t.strictSame([status, stderr], [0, '']);
  const originOf = (name: string): string => fs.readFileSync(at(PLACE, name, 'origin'), 'utf8');
  const origins = fs
    .readdirSync(at(PLACE))
    .map((name) => `${name.replace(/-\d+$/, '')}: ${originOf(name)}`);
  t.strictSame(origins, [
    '1: restored-main/node-1',
    '4: restored-main/node-4',
    `4.old: ${PLACE}/4`,
  ]);
  t.strictSame(fs.readdirSync(at('ssd')), ['other']);
});

t.test('retiring a machine deletes only the data directory of its node', async (t) => {
  const directory = deployment(t);
  const at = (...names: string[]): string => path.join(directory, ...names);
  const retire = () => runScript(directory, blocksOf('deploying.md', 'Retire').join(''), MOCKS);
  await makeDataDirectory(at(PLACE, '3'), 1);
  matchExactly(t, retire(), { status: 1, stderr: /belongs to node 1\nNothing .* was changed/ });
  fs.renameSync(at(PLACE, '3'), at(PLACE, '1'));
  const member = runScript(directory, '. ./shards.sh; shard=main; retire_node 1 other', MOCKS);
  matchExactly(t, member, { status: 1, stderr: /does not show that node 1 has left/ });
  t.notOk(fs.existsSync(at('systemctl.log')), 'no unit was disabled');
  await makeDataDirectory(at(PLACE, '3'), 3);
  t.equal(retire().status, 0);
  t.strictSame([fs.readdirSync(at(PLACE)), fs.readdirSync(at('ssd'))], [['1'], ['other']]);
  t.equal(fs.readFileSync(at('systemctl.log'), 'utf8'), 'disable --now holdfast\n');
});

t.test('retiring a machine deletes the directory that a link leads to', async (t) => {
  const directory = deployment(t);
  const at = (...names: string[]): string => path.join(directory, ...names);
  await makeDataDirectory(at('disk'), 3);
  fs.mkdirSync(at(PLACE), { recursive: true });
  fs.symlinkSync(at('disk'), at(PLACE, '3'));
  t.equal(runScript(directory, blocksOf('deploying.md', 'Retire').join(''), MOCKS).status, 0);
  t.equal(fs.existsSync(at('disk')), false);
});

t.test('a rolling restart asks each node at the HTTP address that it has', async (t) => {
  const directory = t.testdir({});
  const script = 'bash rolling-restart.sh holdfast-1 holdfast-2 fd00::4 >&2 && cat urls';
  const curl = 'for url; do :; done; echo "$url" >> urls';
  const { stdout } = runScript(directory, script, { ...MOCKS, curl });
  t.equal(stdout, 'http://holdfast-1:8080/readyz\nhttp://[fd00::4]:7501/readyz\n');
});

t.test('disk-id.sh reads the request of a joining node, and gives up without one', async (t) => {
  const id = '0f'.repeat(16);
  const request = `holdfast member replace 3 --disk ${id} --peer a:1 --client a:2 --reason …`;
  // Only a pause moves the clock of the script.
  const script =
    'unset SECONDS; SECONDS=0; sleep() { SECONDS=$((SECONDS + 200)); }; . ./disk-id.sh a';
  const run = (log: string) => runScript(t.testdir({ log }), script, { ssh: 'cat log' });
  t.equal(run(`{"msg":"waiting to be added: ${request}"}`).stdout, `${id}\n`);
  matchExactly(t, run(`disk ${id}`), { status: 1, stdout: '', stderr: /not waiting to be added/ });
  const earlier = runScript(t.testdir({}), script, { holdfast: EARLIER_COMMAND, ssh: ':' });
  matchExactly(t, earlier, { status: 64, stderr: /needs the holdfast command/ });
});
