/**
 * The programs that a row of test/tiers.txt can need: how to find each, and which packages have it.
 *
 * Most come from Debian. Those from conda-forge stay off PATH, in HOLDFAST_TEST_TOOLS_BIN, because
 * their Go would hide Debian's. `go` is the oldest Go that the client supports.
 */

import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { findJdk, NEWEST_JAVA, OLDEST_JAVA, PINNING_JAVA } from './jdks.mjs';
import { goVersionIn, OLDEST_GO, withOldestGo } from './oldest-go.mjs';

const onPath = () => (process.env.PATH ?? '').split(path.delimiter).filter(Boolean);

/** Debian installs servers outside an ordinary user's PATH. */
function systemDirectories() {
  const postgres = '/usr/lib/postgresql';
  const versions = fs.existsSync(postgres) ? fs.readdirSync(postgres) : [];
  return [...onPath(), '/usr/bin', '/usr/sbin', ...versions.map((v) => `${postgres}/${v}/bin`)];
}

/** conda-forge installs .NET outside bin/. */
function toolDirectories() {
  const tools = process.env.HOLDFAST_TEST_TOOLS_BIN;
  return tools ? [tools, `${tools}/../lib/dotnet`] : onPath();
}

function found(directories, name) {
  return directories.map((directory) => path.join(directory, name)).filter(fs.existsSync);
}

function debian(packages, ...names) {
  const isThere = () => names.every((name) => found(systemDirectories(), name).length > 0);
  return { apt: packages, isThere };
}

function conda(packages, ...names) {
  const isThere = () => names.every((name) => found(toolDirectories(), name).length > 0);
  return { conda: packages, isThere };
}

/**
 * A package that conflicts with the others. It gets its own environment, and bin/ gets the link
 * `name` to its `program`.
 */
function condaApart(spec, name, program = name) {
  return { apart: { spec, name, program }, isThere: conda(spec, name).isThere };
}

function imports(python, modules) {
  return spawnSync(python, ['-c', `import ${modules}`]).status === 0;
}

/** For tests that run Debian's interpreter, whichever one is first on PATH. */
function debianPython(packages, modules) {
  return { apt: packages, isThere: () => imports('/usr/bin/python3', modules) };
}

function goLibrary(packages, name) {
  return { apt: packages, isThere: () => fs.existsSync(`/usr/share/gocode/src/${name}`) };
}

/** The directory of a Node 20, or undefined. */
export function node20Directory() {
  if (process.versions.node.startsWith('20.')) return path.dirname(process.execPath);
  return process.env.HOLDFAST_NODE20_BIN || undefined;
}

export const PROGRAMS = {
  root: { isThere: () => process.getuid?.() === 0, advice: 'Run it as root.' },
  cgroups: {
    isThere: () => fs.existsSync('/sys/fs/cgroup/memory/cgroup.procs'),
    advice: 'Run it on a machine with cgroups of version 1.',
  },
  node20: {
    isThere: () => node20Directory() !== undefined,
    advice: 'Set HOLDFAST_NODE20_BIN to the directory of a Node 20.',
  },
  actionlint: conda('actionlint=1.7.12', 'actionlint'),
  asyncpg: debianPython('python3-asyncpg', 'asyncpg'),
  cc: debian('gcc libc6-dev', 'cc'),
  celery: debianPython('python3-celery', 'celery'),
  ceph: debian('radosgw ceph-mon ceph-osd', 'radosgw', 'ceph-mon', 'ceph-osd'),
  chromium: debian('chromium', 'chromium'),
  compose: conda('docker-cli=29.5.2 docker-compose=5.5.1', 'docker', 'docker-compose'),
  containerd: debian(
    'containerd containernetworking-plugins conntrack',
    'containerd',
    'ctr',
    'conntrack',
  ),
  curl: debian('curl uuid-runtime', 'curl', 'uuidgen'),
  dotnet: conda('dotnet-sdk=8.0.408 dotnet-aspnetcore=8.0.15 dotnet-runtime=8.0.15', 'dotnet'),
  eventlet: debianPython('python3-eventlet', 'eventlet'),
  flock: debian('util-linux bsdutils make procps', 'flock', 'script', 'make', 'ps'),
  gevent: debianPython('python3-gevent', 'gevent'),
  go: {
    apt: `golang-${OLDEST_GO}-go`,
    isThere: () => goVersionIn(withOldestGo(process.env)) !== undefined,
    isRightVersion: () => goVersionIn(withOldestGo(process.env)) === OLDEST_GO,
  },
  'go-newest': conda('go-nocgo=1.26.3', 'go'),
  'go-pgx': goLibrary('golang-github-jackc-pgx-v4-dev', 'github.com/jackc/pgx/v4'),
  'go-pq': goLibrary('golang-github-lib-pq-dev', 'github.com/lib/pq'),
  gpg: debian('gnupg', 'gpg', 'gpgconf'),
  gunicorn: debianPython('gunicorn', 'gunicorn'),
  helm: conda('kubernetes-helm=4.2.0', 'helm'),
  hosts: debian('iproute2 util-linux mount passwd', 'ip', 'nsenter', 'mount', 'useradd'),
  java: { apt: `openjdk-${OLDEST_JAVA}-jdk-headless`, isThere: () => findJdk() !== undefined },
  java21: {
    ...condaApart('openjdk=21.0.10', 'javac21', 'javac'),
    isThere: () => findJdk(PINNING_JAVA) !== undefined,
  },
  'java-newest': {
    ...condaApart('openjdk=25.0.2', 'javac'),
    isThere: () => findJdk(NEWEST_JAVA) !== undefined,
  },
  kubernetes: conda(
    'kubernetes-server=1.34.3 kubernetes-node=1.34.3 kubernetes-client=1.34.3 ' +
      'etcd=3.4.16 coredns=1.8.4',
    'kube-apiserver',
    'kubelet',
    'coredns',
    'kubectl',
    'etcd',
  ),
  mariadb: debian('mariadb-server-core mariadb-client-core', 'mariadbd', 'mariadb'),
  maven: debian('maven', 'mvn'),
  mount: debian('mount', 'mount'),
  msgpack: {
    apt: 'python3-msgpack',
    isThere: () => found(systemDirectories(), 'python3').some((each) => imports(each, 'msgpack')),
  },
  mypy: conda('mypy=2.3.0', 'mypy'),
  // The link has another name because MariaDB also installs a mysqld.
  mysql: condaApart('mysql-server=8.4.2', 'mysql-server', 'mysqld'),
  node22: condaApart('nodejs=22.22.3', 'node22', 'node'),
  node24: condaApart('nodejs=24.16.0', 'node24', 'node'),
  node26: condaApart('nodejs=26.10.0', 'node26', 'node'),
  openssl: debian('openssl', 'openssl'),
  pgbouncer: debian('pgbouncer', 'pgbouncer'),
  podman: debian(
    'podman runc netavark aardvark-dns iptables mmdebstrap',
    'podman',
    'runc',
    'iptables',
    'mmdebstrap',
  ),
  postgres: debian('postgresql', 'postgres'),
  promtool: debian('prometheus', 'promtool'),
  proxies: debian('nginx-light haproxy', 'nginx', 'haproxy'),
  psycopg: debianPython('python3-psycopg python3-psycopg2', 'psycopg, psycopg2'),
  python: debian('python3', 'python3'),
  // conda-forge's build of this mypy needs Python 3.11.
  'python-newest': condaApart('python=3.14.8', 'python3.14'),
  redis: debian('redis-server', 'redis-server'),
  ruff: conda('ruff=0.16.9', 'ruff'),
  shellcheck: debian('shellcheck', 'shellcheck'),
  qemu: debian(
    'qemu-system-x86 mmdebstrap e2fsprogs',
    'qemu-system-x86_64',
    'mmdebstrap',
    'mke2fs',
  ),
  shells: debian('zsh fish', 'zsh', 'fish'),
  sqlalchemy: debianPython('python3-sqlalchemy python3-greenlet', 'sqlalchemy, greenlet'),
  sqlite: debian('sqlite3', 'sqlite3'),
  systemd: debian('systemd', 'systemd-analyze'),
  uwsgi: debian('uwsgi-core uwsgi-plugin-python3', 'uwsgi-core', 'uwsgi_python3'),
  valkey: condaApart('valkey-server=9.1.0', 'valkey-server'),
  venv: debianPython('python3-venv', 'ensurepip'),
  zookeeper: { apt: 'zookeeper', isThere: () => fs.existsSync('/usr/share/java/zookeeper.jar') },
};

/** Those of these programs that this machine lacks. Another version will do unless `isExact`. */
export function missingOf(names, isExact = false) {
  return [...new Set(names)].filter((name) => {
    const { isThere, isRightVersion = isThere } = PROGRAMS[name];
    return !(isExact ? isRightVersion() : isThere());
  });
}

/** The packages of these programs from one source, `apt` or `conda`. */
export function packagesOf(names, source) {
  return [...new Set(names.flatMap((name) => PROGRAMS[name][source]?.split(' ') ?? []))];
}

/** The package and the program of each that needs a conda environment of its own. */
export function apartOf(names) {
  return [...new Set(names)].flatMap((name) => PROGRAMS[name].apart ?? []);
}

/** How to get these programs, a line for each source. */
export function adviceFor(names) {
  const [apt, forge] = ['apt', 'conda'].map((source) => packagesOf(names, source).join(' '));
  return [
    apt && `On Debian: apt-get install ${apt}`,
    forge && `From conda-forge, with its bin/ in HOLDFAST_TEST_TOOLS_BIN: ${forge}`,
    ...apartOf(names).map(({ spec, name, program }) => {
      const link = name === program ? 'a link' : `the link ${name}`;
      return `From conda-forge, with ${link} to ${program} in HOLDFAST_TEST_TOOLS_BIN: ${spec}`;
    }),
    ...names.map((name) => PROGRAMS[name].advice),
  ].filter(Boolean);
}
