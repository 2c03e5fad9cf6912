/** The configuration of `serve`: files as people save them, precedence, defaults and errors. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import t from 'tap';
import { variableOf } from '../../../src/cli/encryption-flags.js';
import { type Configuration, configure } from '../../../src/cli/serve/configuration.js';
import { SERVE_FLAGS } from '../../../src/cli/serve/flags.js';
import { loadUws } from '../../../src/gateway/http/engines/uws-library.js';
import { issueInto } from '../../../src/ops/certificates/certificate-directory.js';
import { formatEndpoint } from '../../../src/wire/client/transport.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { inUtf16 } from '../../repo/in-utf16.js';
import { matchExactly } from '../../repo/match-exactly.js';

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-configuration-'));
t.teardown(() => fs.rmSync(directory, { recursive: true }));
const FILE = path.join(directory, 'h.yaml');

interface Sources {
  readonly file?: string | Buffer;
  readonly env?: Readonly<Record<string, string>>;
  readonly flags?: Readonly<Record<string, string | true | readonly string[]>>;
  readonly hostName?: string;
}

function read({ file, env = {}, flags = {}, hostName = 'db-2' }: Sources): Promise<Configuration> {
  if (file !== undefined) fs.writeFileSync(FILE, file);
  const input = {
    text: (name: string) => (typeof flags[name] === 'string' ? flags[name] : undefined),
    list: (name: string) => (Array.isArray(flags[name]) ? flags[name] : []),
    flag: (name: string) => flags[name] === true,
  };
  const environment = file === undefined ? env : { HOLDFAST_CONFIG: FILE, ...env };
  return configure(input, environment, { machine: { hostName, addresses: () => ['10.0.0.3'] } });
}

async function optionsOf(sources: Sources): Promise<NonNullable<Configuration['options']>> {
  const { options, problems } = await read(sources);
  if (options === null) throw new Error(problems.map(({ message }) => message).join('\n'));
  return options;
}

async function problemsOf(sources: Sources): Promise<string[]> {
  return (await read(sources)).problems.map(({ message }) => message.replace(`${directory}/`, ''));
}

const PLAIN = `data: /data
peers: 1=db-1:7601,2=db-2:7601
history-mib: 1000
redact-names: true
zone: 01
http-name: [a.example, b.example]
setting: { leaseTtlMsLeast: 100 }
`;

t.test('every spelling of a file gives the options of the same flags', async (t) => {
  const wanted = await optionsOf({
    flags: {
      ...{ data: '/data', 'node-id': '2', peers: '1=db-1:7601,2=db-2:7601', zone: '01' },
      ...{ 'history-mib': '1000', 'redact-names': true, 'http-name': ['a.example', 'b.example'] },
      setting: ['leaseTtlMsLeast=100'],
    },
  });
  const json = `// note\n{\n\t"data": "/data", /* it's "x" */ "historyMib": 1e+03, "zone": "01",
    "peers": {"1": "db-1:7601", "2": "db-2"}, // two\n\t"redactNames": "TRUE", "httpPrefix": null,
    "httpNames": ["a.example", "b.example",], "settings": {"lease_ttl_ms_least": "100"},\n}`;
  const peers = (text: string): string => PLAIN.replace(/peers: .*/, `peers:${text}`);
  const files = [
    ...[PLAIN, json],
    `\ufeff${PLAIN.replaceAll('\n', '  \r\n')}`,
    PLAIN.replaceAll('\n', '\r').replaceAll(': ', ':\u00a0'),
    `# café \ufffd\n---\n${PLAIN}log-level:\nhttp-prefix: ~\ntls:\n---\n`,
    PLAIN.replace('history-mib: 1000', 'HISTORY_MIB: "1000" # MiB').replace('true', 'yes'),
    PLAIN.replace('history-mib: 1000', 'history:\n  mib: 1_000').replace('data', 'data-dir'),
    PLAIN.replace(/\[.*\]/, 'a.example, b.example').replace(/\{.*\}/, '[leaseTtlMsLeast=100]'),
    ...[' [db-1, db-2]', '\n- 2 = db-2\n- 1: db-1', ' |\n  1=db-1\n  2=db-2'].map(peers),
    peers('\n  - { id: 1, address: db-1 }\n  - id: 2\n    address: "db-2:7601"'),
  ];
  for (const file of files)
    t.strictSame(await optionsOf({ file }), wanted, JSON.stringify(`${file}`));
  for (const file of ['', '# nothing\n', '---\n', '{}', '// nothing']) {
    t.equal((await optionsOf({ file, flags: { data: 'd' } })).dataDirectory, 'd');
  }
});

t.test('a flag overrides its variable, and the variable overrides the file', async (t) => {
  const file = `${PLAIN}log-level: warn\nencryption-key-command: vault read\n`;
  const env = {
    ...{ HOLDFAST_ZONE: 'env', HOLDFAST_HISTORY_MIB: '2\r', HOLDFAST_REDACT_NAMES: 'false' },
    ...{ HOLDFAST_LOG_LEVEL: '', HOLDFAST_ENCRYPTION_KEY_FILE: 'key' },
    HOLDFAST_SETTING: 'idleLocksMax=1,sessionWindow=8',
  };
  const options = await optionsOf({
    file,
    env,
    flags: { zone: 'flag', setting: ['idleLocksMax=2'] },
  });
  matchExactly(t, options, {
    zone: 'flag',
    historyBytesMax: 2 << 20,
    redactsNames: false,
    logLevel: 'warn',
  });
  t.strictSame(options.settings, { idleLocksMax: 2, sessionWindow: 8, leaseTtlMsLeast: 100 });
  const current = { kind: 'file', value: 'key', origin: 'HOLDFAST_ENCRYPTION_KEY_FILE' };
  t.strictSame(options.keySources, { current, previous: [] });
});

t.test('every flag has a variable and a key', async (t) => {
  for (const { name } of SERVE_FLAGS.filter((flag) => !/^(config|check)$/.test(flag.name))) {
    const env = { HOLDFAST_TLS_CERT: 'none', [variableOf(name)]: '0' };
    t.equal((await read({ env })).given.all(name)[0]?.source, variableOf(name));
    t.equal((await read({ file: `${name}: 0` })).given.all(name)[0]?.source, `${FILE}:1`);
  }
});

t.test('paths in a file are relative to it, and may hold the node id', async (t) => {
  const file = 'data: d\npeers: [db-1, db-2]\ntls: { cert: "n-{node-id}.crt", key: /k, ca: ~/ca }';
  const { dataDirectory, tlsFiles } = await optionsOf({ file });
  t.equal(dataDirectory, `${directory}/d`);
  t.strictSame(tlsFiles, { cert: `${directory}/n-2.crt`, key: '/k', ca: `${os.homedir()}/ca` });
});

t.test('all problems are reported at once, each with its source', async (t) => {
  const file = `dta: /data\npeers:\n  - 1=db-1:0\n  - 2=db-2\n  - 2=db-3\nzone: a\nzone: b
bootstrap: true\nsettings:\n  leaseTtlMsLest: 100\n  idleLocksMax: many\nlog-level: [info]
cert: a.crt\n`;
  const orSize = 'or a size in that range, such as 10MB or 1GiB';
  const env = { HOLDFAST_JOIN: 'maybe', HOLDFAST_SCRUB_MIB: '-1' };
  const wanted = [
    "HOLDFAST_JOIN: give true or false, not 'maybe'",
    `--history-mib: give a whole number 0 to 1000000, ${orSize}, not 'x'`,
    `HOLDFAST_SCRUB_MIB: give a whole number 0 to 1000, ${orSize}, not '-1'`,
    'h.yaml:1: dta: is not a key; did you mean data?',
    "h.yaml:3: peers: give HOST:PORT with a port 1 to 65535, not 'db-1:0'",
    'h.yaml:5: peers: node 2 is named twice',
    'h.yaml:7: zone: is set on line 6 too',
    'h.yaml:8: bootstrap: is not allowed in a file, because',
    'h.yaml:10: setting: leaseTtlMsLest is not a setting; did you mean leaseTtlMsLeast?',
    "h.yaml:11: setting idleLocksMax: give a whole number 0 to 4000000, not 'many'",
    'h.yaml:12: log-level: give one LEVEL, not a list',
    'h.yaml:13: cert: is not a key; did you mean tls-cert?',
  ];
  const found = await problemsOf({ file, env, flags: { 'history-mib': 'x' } });
  t.strictSame(
    found.map((text, at) => text.slice(0, wanted[at]?.length)),
    wanted,
  );
});

t.test('a file that is not understood is refused with its line', async (t) => {
  const cases: readonly [string | Buffer, RegExp][] = [
    ['data: d\npeers:\n\t- a', /^h.yaml:3: .*indent with spaces/],
    ['data: d\nclient: [::1]:7401', /^h.yaml:2: .*quote a value/],
    ['```yaml\ndata: d\n```', /^h.yaml:1: remove the lines/],
    ['data=d', /^h.yaml:1: write one `key: value`/],
    ['data: a\n---\ndata: b', /^h.yaml:3: a second document/],
    ['{"data": "a",\n"data": "b"}', /^h.yaml:2: data: is set on line 1 too/],
    ['data: d\nnode-id: 1\nnodeId: 1', /^h.yaml:3: node-id: is set on line 2 too/],
    ['data: $HOME/d', /^h.yaml:1: data: variables are not expanded/],
    ['data: !env DATA', /^h.yaml:1: .*remove the tag/],
    ['data: &a [*a]', /^h.yaml:1: the value is nested too deeply/],
    [Buffer.from('\ndata: caf\xe9', 'latin1'), /h.yaml is not UTF-8 in line 2/],
    ['data: caf\ufffd', /^h.yaml:1: has a damaged character/],
    ...inUtf16(PLAIN).map((file): [Buffer, RegExp] => [file, /h.yaml is UTF-16.*iconv/]),
    ['data: d\nencryption-key-file: ""', /^h.yaml:2: encryption-key-file: is empty/],
  ];
  for (const [file, message] of cases) t.match((await problemsOf({ file }))[0], message, `${file}`);
  t.strictSame(await problemsOf({ flags: { config: path.join(directory, 'none') } }), [
    '--config: cannot read none (ENOENT)',
  ]);
});

t.test('addresses that are left out follow from the others', async (t) => {
  const old = { 'node-id': '1', peers: '1=a:2', clients: '1=a:1', client: 'a:1', peer: 'a:2' };
  const cases: readonly [Sources['flags'], string][] = [
    [{}, '1 127.0.0.1:7401 127.0.0.1:7501 127.0.0.1:7601 127.0.0.1:7401'],
    [{ client: '[::1]:9000', http: 'off' }, '1 [::1]:9000 off 127.0.0.1:9200 [::1]:9000'],
    [{ client: '0.0.0.0:1', bootstrap: true }, '1 0.0.0.0:1 0.0.0.0:101 127.0.0.1:201 db-2:1'],
    [{ peers: 'db-20.x,DB-2.x' }, '2 0.0.0.0:7401 0.0.0.0:7501 0.0.0.0:7601 DB-2.x:7401'],
    [
      { peers: '1=10.0.0.1,7=10.0.0.3' },
      '7 10.0.0.3:7401 10.0.0.3:7501 10.0.0.3:7601 10.0.0.3:7401',
    ],
    [{ peers: 'db-2', clients: 'lb:80' }, '1 0.0.0.0:80 0.0.0.0:180 0.0.0.0:7601 lb:80'],
    [{ peers: 'db-2', client: '[::]:9' }, '1 [::]:9 [::]:109 0.0.0.0:7601 db-2:9'],
    [old, '1 a:1 off a:2 a:1'],
  ];
  for (const [flags, wanted] of cases) {
    const { nodeId, client, http, peer, members } = await optionsOf({
      flags: { data: 'd', ...flags },
    });
    const advertised = members.find((member) => member.nodeId === nodeId)?.client;
    const endpoints = [client, http, peer, advertised].map((at) =>
      at ? formatEndpoint(at) : 'off',
    );
    t.equal([nodeId, ...endpoints].join(' '), wanted);
  }
  const ids = (peers: string) => problemsOf({ flags: { data: 'd', peers } });
  t.match((await ids('a,b'))[0], /--node-id: is required, because none of --peers names .* db-2/);
  t.match((await ids('db-2:7601,db-2:7602'))[0], /--node-id: .* nodes 1, 2 all name this machine/);
});

t.test(
  'only a node without any sign of a cluster is single, and none bootstraps itself',
  async (t) => {
    matchExactly(t, await optionsOf({ file: 'data: d' }), { isStandalone: true, bootstrap: false });
    matchExactly(t, await optionsOf({ file: 'data: d\npeers: db-2' }), { bootstrap: false });
    const signs = ['node-id: 2', 'clients: a', 'join: true'];
    for (const line of [...signs, 'peers:', 'peers: []', 'peerz: a']) {
      t.match((await problemsOf({ file: `data: d\n${line}` })).join(), /peers/, line);
    }
    for (const env of [{ HOLDFAST_PEERS: '' }, { HOLDFAST_PEERZ: 'a' }]) {
      t.match((await problemsOf({ file: 'data: d', env })).join(), /HOLDFAST_PEERS/);
    }
  },
);

t.test('the variables of Kubernetes and of client commands do not configure a node', async (t) => {
  const subjects = [{ nodeId: 1, hosts: ['a'] }, { principal: 'me' }];
  await issueInto({ directory, subjects, isNewAuthority: true, replaces: false });
  const flags = { data: 'd' };
  const { options } = await read({ flags });
  const others = `PORT SERVICE_HOST SERVICE_PORT PEER_PORT PEERS_PORT HTTP_PORT PORT_7401_TCP_ADDR
    CLIENT_SERVICE_HOST ENDPOINTS TOKEN AUTH_TOKEN LOCK LEASE_ID JOBS TLS_CA`.split(/\s+/);
  const env = Object.fromEntries(others.map((name) => [variableOf(name), 'tcp://10.0.0.1:7401']));
  const injected = await read({ flags, env });
  t.strictSame([injected.options, injected.warnings], [options, []]);
  const tls = (name: string) => ({
    HOLDFAST_TLS_CA: 'ca',
    HOLDFAST_TLS_CERT: `${directory}/${name}.crt`,
    HOLDFAST_TLS_KEY: 'key',
  });
  t.strictSame(await optionsOf({ flags, env: tls('client-me') }), options);
  for (const name of ['node-1', 'missing']) {
    const { tlsFiles } = await optionsOf({ flags, env: tls(name) });
    t.strictSame(tlsFiles, { cert: `${directory}/${name}.crt`, key: 'key', ca: 'ca' });
  }
  const file = 'data: d\ntls: { cert: /c, key: /k, ca: /a }';
  const { tlsFiles } = await optionsOf({ file, env: tls('client-me') });
  t.strictSame(tlsFiles, { cert: '/c', key: '/k', ca: '/a' });
  t.strictSame((await read({ flags, env: { HOLDFAST_LOGLEVEL: 'x' } })).warnings, [
    'HOLDFAST_LOGLEVEL is not a variable; did you mean HOLDFAST_LOG_LEVEL?',
  ]);
});

t.test('--check refuses an HTTP engine that this Node cannot load', async (t) => {
  fs.writeFileSync(FILE, 'data: fresh\nhttp-engine: uws');
  const { status } = await runInProcess(['serve', '--config', FILE, '--check']);
  t.equal(status, typeof loadUws() === 'string' ? 78 : 0);
});

t.test('--check warns of flags that mean something else than in 0.6.0', async (t) => {
  fs.writeFileSync(FILE, 'data: fresh\nfeature-level-max: 11\nhttp-engine: uws');
  const { err } = await runInProcess(['serve', '--config', FILE, '--check']);
  t.match(err, '--feature-level-max 11 counts as at least 12');
  t.match(err, 'Idempotency-Key');
});

t.test('--check prints values and sources, no secret, and creates nothing', async (t) => {
  const secrets =
    'encryption-key-command: echo SECRET\notlp-endpoint: https://u:SECRET@c/?k=SECRET';
  fs.writeFileSync(FILE, `data: fresh\n${secrets}`);
  const check = ['serve', '--config', FILE, '--check'];
  const { status, out } = await runInProcess([...check, '--zone', 'a']);
  t.equal(status, 0);
  for (const row of [
    /^data +\S+h.yaml:1 +\S+fresh$/m,
    /^zone +--zone +a$/m,
    /^http +default +127/m,
  ]) {
    t.match(out, row);
  }
  t.notMatch(out, 'SECRET');
  const missing = await runInProcess([...check, '--tls-cert=a', '--tls-key=b', '--tls-ca=c']);
  matchExactly(t, missing, { status: 78, err: /cannot be read/ });
  const wrong = await runInProcess(['serve', '--config', FILE, '--zone=!', '--peer=x', '--json']);
  t.equal(wrong.status, 64);
  const options = JSON.parse(wrong.err).error.problems.map((at: { option: string }) => at.option);
  t.strictSame(options, ['--peer', '--zone']);
  t.notOk(fs.existsSync(path.join(directory, 'fresh')));
});

t.test('a node stays in a directory with {node-id} that an earlier release created', async (t) => {
  const before = process.cwd();
  process.chdir(directory);
  t.teardown(() => process.chdir(before));
  for (const data of ['~/kept/{node-id}', '"node-{node-id}"', '$STATE/{node-id}/data']) {
    const created = path.resolve(data.replace('{node-id}', '1'));
    fs.mkdirSync(created, { recursive: true });
    const { dataDirectory } = await optionsOf({ env: { HOLDFAST_DATA: data } });
    t.equal(path.resolve(dataDirectory), created, data);
  }
  const { dataDirectory } = await optionsOf({ env: { HOLDFAST_DATA: '"new-{node-id}"' } });
  t.equal(path.basename(dataDirectory), 'new-1');
});
