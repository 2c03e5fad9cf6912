/**
 * The programs that `npm run test:integration` needs, and the Debian packages that have them.
 *
 * The runner names the missing ones before it starts a test. Run as a script, this file prints
 * their packages, which .ci/run installs.
 */

import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';

/** Debian installs servers outside an ordinary user's PATH. */
function directories() {
  const postgres = '/usr/lib/postgresql';
  const versions = fs.existsSync(postgres) ? fs.readdirSync(postgres) : [];
  const onPath = (process.env.PATH ?? '').split(path.delimiter).filter(Boolean);
  const others = versions.map((v) => `${postgres}/${v}/bin`);
  const tools = process.env.HOLDFAST_TEST_TOOLS_BIN;
  // conda-forge installs .NET outside bin/.
  return [
    ...onPath,
    '/usr/bin',
    '/usr/sbin',
    ...others,
    ...(tools ? [tools, `${tools}/../lib/dotnet`] : []),
  ];
}

function installed(name) {
  return directories()
    .map((directory) => path.join(directory, name))
    .filter(fs.existsSync);
}

/** `files` matches the test files that need the program. */
function program(name, packages, files) {
  return { name, packages, files, isThere: () => installed(name).length > 0 };
}

/** A program that .ci/run takes from conda-forge, because Debian's is absent or too old. */
function condaProgram(name, condaPackage, files) {
  return { ...program(name, '', files), name: `${name} (conda-forge: ${condaPackage})` };
}

/** A module that one of the installed interpreters must have. */
function pythonModule(name, packages, files) {
  const isThere = () =>
    installed('python3').some((file) => spawnSync(file, ['-c', `import ${name}`]).status === 0);
  return { name: `python3 with ${name}`, packages, files, isThere };
}

function goLibrary(name, packages, files) {
  return { name, packages, files, isThere: () => fs.existsSync(`/usr/share/gocode/src/${name}`) };
}

/** For tests that run Debian's interpreter, whichever one is first on PATH. */
function debianModule(name, packages, files) {
  const isThere = () => spawnSync('/usr/bin/python3', ['-c', `import ${name}`]).status === 0;
  return { name: `/usr/bin/python3 with ${name}`, packages, files, isThere };
}

const clients = /^test\/integration\/clients\//;
const checks = /^test\/integration\/clients\/checks/;
const deploy = /^test\/integration\/deploy\//;
const guards = /^test\/guards\//;
const needsCompiler = /^test\/integration\/(clients|cluster|storage)\//;

const PREREQUISITES = [
  program('cc', 'gcc libc6-dev', needsCompiler),
  program('mount', 'mount', needsCompiler),
  program('ip', 'iproute2', /chaos|deploy\//),
  program('nsenter', 'util-linux', deploy),
  program('useradd', 'passwd', deploy),
  program('systemd-analyze', 'systemd', /deploy\/(systemd|maintenance|recovery)/),
  program('tini', 'tini', /deploy\/(compose|kubernetes)/),
  condaProgram('docker-compose', 'docker-compose', /deploy\/compose/),
  condaProgram('kube-apiserver', 'kubernetes-server', /deploy\/kubernetes/),
  condaProgram('kubectl', 'kubernetes-client', /deploy\/kubernetes/),
  condaProgram('etcd', 'etcd', /deploy\/kubernetes/),
  program('openssl', 'openssl', /openssl-chains|deploy\/maintenance/),
  program('flock', 'util-linux', /like-flock/),
  program('script', 'bsdutils', /like-flock/),
  program('make', 'make', /like-flock/),
  program('ps', 'procps', /like-flock/),
  program('curl', 'curl', /curl-examples|deploy\//),
  program('zsh', 'zsh', /completion/),
  program('fish', 'fish', /completion/),
  program('uuidgen', 'uuid-runtime', /curl-examples/),
  program('nginx', 'nginx-light', /proxies|behind-nginx|deploy\/systemd/),
  program('haproxy', 'haproxy', /proxies|deploy\/systemd/),
  program('chromium', 'chromium', /^test\/integration\/browser\//),
  program('promtool', 'prometheus', /monitoring|promtool|drills\/complete|deploy\/systemd/),
  program('postgres', 'postgresql', /^test\/(guards|integration\/clients)\//),
  program('redis-server', 'redis-server', /^test\/guards\/|peers/),
  program('sqlite3', 'sqlite3', guards),
  program('radosgw', 'radosgw', guards),
  program('ceph-mon', 'ceph-mon', guards),
  program('ceph-osd', 'ceph-osd', guards),
  {
    name: 'root (for mounts and network namespaces)',
    packages: '',
    files: /deploy\/|cluster\/(chaos|history-mount|two-containers|acceptance\/(full|low)-disk)/,
    isThere: () => process.getuid?.() === 0,
  },
  pythonModule('msgpack', 'python3-msgpack', /python|terminal|completion/),
  pythonModule('tomllib', 'python3', /package\/release/),
  debianModule('ensurepip', 'python3-venv', clients),
  debianModule('psycopg', 'python3-psycopg', clients),
  debianModule('psycopg2', 'python3-psycopg2', clients),
  {
    // The current Go in HOLDFAST_TEST_TOOLS_BIN does not count, because it is not on PATH.
    ...program('go', 'golang-go', clients),
    isThere: () => spawnSync('go', ['version']).status === 0,
  },
  goLibrary('github.com/lib/pq', 'golang-github-lib-pq-dev', clients),
  goLibrary('go.etcd.io/etcd/clientv3', 'golang-etcd-server-dev', checks),
  condaProgram('ruff', 'ruff', checks),
  condaProgram('mypy', 'mypy', checks),
  condaProgram('dotnet', 'dotnet-sdk=8 dotnet-aspnetcore=8', /generated-client/),
];

/** What these test files need and this machine lacks: `{ name, packages }` each. */
export function missingFor(testFiles) {
  const external = testFiles.filter((file) => /^test\/(integration|guards|drills)\//.test(file));
  return PREREQUISITES.filter(
    ({ files, isThere }) => external.some((file) => files.test(file)) && !isThere(),
  );
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  const missing = PREREQUISITES.filter(({ isThere }) => !isThere());
  console.log(missing.map(({ packages }) => packages).join(' '));
}
