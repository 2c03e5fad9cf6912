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
  return [...onPath, '/usr/bin', '/usr/sbin', ...others, ...(tools ? [tools] : [])];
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

const deploy = /^test\/integration\/deploy\//;
const guards = /^test\/guards\//;
const faults = /^test\/integration\/(cluster|storage)\//;

const PREREQUISITES = [
  program('cc', 'gcc libc6-dev', faults),
  program('mount', 'mount', faults),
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
  program('postgres', 'postgresql', guards),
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
  {
    name: 'python3 with msgpack',
    packages: 'python3-msgpack',
    files: /python|terminal|completion/,
    isThere: () =>
      installed('python3').some((file) => spawnSync(file, ['-c', 'import msgpack']).status === 0),
  },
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
