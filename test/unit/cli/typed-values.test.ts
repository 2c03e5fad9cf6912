/** A value means the same as a flag, a variable and a key, however it was typed and saved. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import t from 'tap';
import { variableOf } from '../../../src/cli/encryption-flags.js';
import { configure } from '../../../src/cli/serve/configuration.js';
import { SERVE_FLAGS } from '../../../src/cli/serve/flags.js';
import { readClusterOptions } from '../../../src/ops/cluster/cluster-options.js';
import { optionWarnings } from '../../../src/server/serve-options.js';

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-typed-'));
t.teardown(() => fs.rmSync(directory, { recursive: true }));
const FILE = path.join(directory, 'h.yaml');
const SOURCES = ['flag', 'variable', 'key'] as const;

function inputOf(flags: Record<string, string>) {
  const isList = (name: string) => SERVE_FLAGS.find((each) => each.name === name)?.kind === 'list';
  return {
    text: (name: string) => flags[name],
    list: (name: string) => (isList(name) && name in flags ? [flags[name]!] : []),
    flag: () => false,
  };
}

function read(source: (typeof SOURCES)[number], name: string, text: string) {
  const flags = { ...(name !== 'data' && { data: '/data' }), 'node-id': '1' };
  if (source === 'flag') return configure(inputOf({ ...flags, [name]: text }), {});
  if (source === 'variable') return configure(inputOf(flags), { [variableOf(name)]: text });
  fs.writeFileSync(FILE, `${name}: ${text}\n`);
  return configure(inputOf(flags), { HOLDFAST_CONFIG: FILE });
}

const SPELLINGS: Record<string, string[]> = {
  data: ['/volume'],
  zone: ['eu-1'],
  peers: ['1=db-1,2=db-2,3=db-3'],
  'log-level': ['warn'],
  'snapshot-entries': ['100000', '100_000', '1e+05'],
  'election-timeout-ms': ['1500', '1.5s', '1500ms', '1500 ms', '1s500ms'],
  'scrub-pause-s': ['3600', '1h', '60m'],
  'history-mib': ['1024', '1GiB', '1 GiB', '1Gi', '1g', '1073.741824MB'],
  'memory-max': ['2GiB', '2G', '2048Mi', '2147483648'],
  setting: ['leaseTtlMsDefault=10000', 'leaseTtlMsDefault=10s', 'leaseTtlMsDefault=10_000'],
};

t.test('quotes, units, a CR and a byte order mark change no value', async (t) => {
  for (const [name, [plain = '', ...others]] of Object.entries(SPELLINGS)) {
    const wanted = (await read('flag', name, plain)).options;
    t.not(wanted, null, name);
    const wrapped = [`"${plain}"`, `'${plain}'`, `“${plain}”`, `${plain}\r`, `"${plain}" \r`];
    for (const text of [plain, ...others, ...wrapped]) {
      for (const source of SOURCES) {
        const { options } = await read(source, name, text);
        t.strictSame(options, wanted, `${source} ${name} ${JSON.stringify(text)}`);
      }
    }
    t.strictSame((await read('variable', name, `\ufeff${plain}`)).options, wanted);
  }
  t.equal((await read('variable', 'redact-names', '"true"')).options?.redactsNames, true);
  t.equal((await read('flag', 'history-mib', '10MB')).options?.historyBytesMax, 10_000_000);
  for (const source of SOURCES) {
    t.equal((await read(source, 'data', '~/d')).options?.dataDirectory, `${os.homedir()}/d`);
  }
});

t.test('a value that cannot be understood is refused with its cause', async (t) => {
  const cases = [
    ['data', '"/volume', /^HOLDFAST_DATA: begins with a quote/],
    ['data', '"/volume" # the disk', /^HOLDFAST_DATA: begins with a quote/],
    ['data', '/volume # the disk', /^HOLDFAST_DATA: contains " #"/],
    ['data', '$HOME/data', /^HOLDFAST_DATA: variables are not expanded/],
    ['heartbeat-ms', '10s', /10 to 500, or a duration in that range.*not '10s'/],
    ['memory-max', '2048', /at least 512MiB.*not '2048'/],
    ['setting', 'idleLocksMax=10s', /give a whole number 0 to 4000000, not '10s'/],
  ] as const;
  for (const [name, text, cause] of cases) {
    const { problems } = await read('variable', name, text);
    t.equal(problems.length, 1, text);
    t.match(problems[0]?.message, cause);
  }
  const marked = await configure(inputOf({ data: '/d' }), { '\ufeffHOLDFAST_PEERS': 'a,b,c' });
  t.match(marked.problems[0]?.message, /^HOLDFAST_PEERS: is ignored.*byte order mark/);
});

t.test('a node stays in a directory whose name has the stray characters', async (t) => {
  for (const name of ['crlf\r', 'a # b']) {
    const literal = path.join(directory, name);
    fs.mkdirSync(literal);
    const source = name.includes('#') ? 'variable' : 'flag';
    t.equal((await read(source, 'data', literal)).options?.dataDirectory, literal);
  }
  const before = process.cwd();
  fs.mkdirSync(path.join(directory, '"/volume"'), { recursive: true });
  process.chdir(directory);
  const { options } = await read('variable', 'data', '"/volume"');
  process.chdir(before);
  t.equal(options?.dataDirectory, '"/volume"');
});

t.test('the variables of client commands may have quotes too', async (t) => {
  const environment = { HOLDFAST_ENDPOINTS: '"a:1,b:2"\r', HOLDFAST_AUTH_TOKEN: '"secret"' };
  const { endpoints, credentials } = readClusterOptions(inputOf({}) as never, environment);
  t.strictSame(
    endpoints.map(({ host }) => host),
    ['a', 'b'],
  );
  t.equal(credentials?.authToken?.(), 'secret');
});

t.test('two peers get a warning, and three get none', async (t) => {
  const warningsOf = async (peers: string) =>
    optionWarnings((await read('flag', 'peers', peers)).options!);
  t.match((await warningsOf('a,b')).join(), /two nodes: if either fails/);
  t.strictSame(await warningsOf('a,b,c'), []);
});
