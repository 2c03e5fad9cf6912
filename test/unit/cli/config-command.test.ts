/** `holdfast config` reads every form of a file as the node does. */
import path from 'node:path';
import t, { type Test } from 'tap';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { matchExactly } from '../../repo/match-exactly.js';

const PLAIN = 'data: /srv/d\npeers:\n  1: a\n  2: b\n';
const FORMS: Readonly<Record<string, string | Buffer>> = {
  'Windows line ends': PLAIN.replaceAll('\n', '\r\n'),
  'JSON with a comment': '// ours\n{"data": "/srv/d/", "peers": {"2": "b", "1": "a:7601"}}',
  'a list without ids': 'data_dir: /srv/d # the disk\npeers: [a, b]',
  'one text': '  DATA: >-\n    /srv/d\n  peers: 1=a, 2=b',
  'a list of members': 'data: /srv/d\npeers:\n- {id: 1, address: a}\n- {id: 2, address: b}',
  'the id of one node': `${PLAIN}node-id: 2`,
  'a TLS key that is left to a variable': `${PLAIN}tls-cert: c.crt\ntls-ca: ca.crt`,
  'a log tail that needs a flag': `${PLAIN}log-tail-entries: 900000`,
  'a relative path': PLAIN.replace('/srv', '../../srv'),
};

function config(t: Test, text: string | Buffer, command: string, ...words: string[]) {
  const file = path.join(t.testdir({ 'holdfast.yaml': text }), 'holdfast.yaml');
  return runInProcess(['config', command, file, ...words]);
}

for (const [name, text] of Object.entries(FORMS)) {
  t.test(`the nodes of a file with ${name}`, async (t) => {
    const { out } = await config(t, text, 'nodes', '--installed-in', '/etc/holdfast');
    t.equal(out, '1  a  a:7601  a:7401  a:7501  /srv/d\n2  b  b:7601  b:7401  b:7501  /srv/d\n');
  });
}

t.test('clients and http replace the default addresses', async (t) => {
  const text = 'data: /d/{node-id}\npeers: {3: "[fd00::3]"}\nclients: 3=c:9000\nhttp: off';
  const node = { node_id: 3, host: 'fd00::3', peer: '[fd00::3]:7601', client: 'c:9000' };
  t.strictSame(JSON.parse((await config(t, text, 'nodes', '--json')).out), {
    nodes: [{ ...node, http: null, data: '/d/3' }],
  });
});

for (const [name, text, err] of [
  ['a home directory', PLAIN.replace('/srv', '~'), /data: depends on the node’s user/],
  ['a line break in its path', PLAIN.replace('/srv/d', '"/srv\\n/d"'), /control character/],
  ['UTF-16', Buffer.from(`\ufeff${PLAIN}`, 'utf16le'), /holdfast.yaml is UTF-16/],
  ['no data', 'peers: a', /--data: is required/],
  ['no peers', 'data: /srv/d', /peers: is required/],
  ['a malformed peer', 'data: /srv/d\npeers: "1=a:b"', /holdfast.yaml:2: peers/],
  ['an unknown key', `${PLAIN}dta: x`, /holdfast.yaml:5: dta/],
] as const) {
  t.test(`a file with ${name} gives no nodes`, async (t) => {
    matchExactly(t, await config(t, text, 'nodes'), { status: 64, out: /^$/, err });
  });
}

t.test('keys have the names of their flags', async (t) => {
  const { out } = await config(t, 'auth: {required: no}\nmemoryMax: 1GiB\nzone:', 'keys');
  t.strictSame(out.trimEnd().split('\n').sort(), ['auth-required', 'memory-max']);
});

t.test('a directory without an identity is not a data directory', async (t) => {
  const end = await config(t, 'data: .', 'data', '1');
  matchExactly(t, end, { status: 78, out: /^$/, err: /not the data directory of node 1/ });
});

t.test('a data directory that does not exist gives no path', async (t) => {
  const end = await config(t, 'data: absent', 'data', '1');
  matchExactly(t, end, { status: 0, out: /^$/, err: /absent does not exist/ });
});
