/** The three clients, the command and the nodes, with real resolvers on a network that fails. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { Cli, runCli } from '../../cluster/harness/cli.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { projectFile } from '../../repo/paths.js';
import { NameServer } from '../../unit/net/name-server.js';
import { isIsolated } from '../isolated.js';
import { scratchDirectory } from '../package/project.js';
import { GO_ENVIRONMENT } from './go-environment.js';
import { GO, PYTHON, TYPESCRIPT } from './holder-programs.js';

const IDS = [1, 2, 3];
const PORTS = { client: 21_401, http: 21_501, peer: 21_601 };
const HUNG = ['127.0.2.1', '127.0.2.2'];
const NAT = '127.0.3.1';
const ipOf = (id: number): string => `127.0.1.${id}`;
const hostOf = (id: number): string => `db-${id}.test`;
const ALL_THREE = ['held', 'held', 'held'];

async function useNameServers(scratch: string): Promise<NameServer[]> {
  const records = Object.fromEntries(IDS.map((id) => [hostOf(id), [ipOf(id)]]));
  records['locks.test'] = [...HUNG, ipOf(1)];
  const hosts = ['127.0.0.53', '127.0.0.54'];
  const files = {
    'resolv.conf': hosts.map((host) => `nameserver ${host}\n`).join(''),
    'nsswitch.conf': 'passwd: files\ngroup: files\nhosts: files dns\n',
  };
  for (const [name, text] of Object.entries(files)) {
    fs.writeFileSync(`${scratch}/${name}`, text);
    execFileSync('mount', ['--bind', `${scratch}/${name}`, `/etc/${name}`]);
  }
  const servers = await Promise.all(hosts.map((host) => NameServer.start(records, host, 53)));
  for (const server of servers) t.teardown(() => server.close());
  return servers;
}

function startNode(scratch: string, id: number): Cli {
  const list = (port: number) => IDS.map((each) => `${each}=${hostOf(each)}:${port}`).join(',');
  return new Cli(t, [
    ...[
      'serve',
      '--node-id',
      `${id}`,
      '--data',
      `${scratch}/${id}`,
      '--no-ballast',
      '--unsafe-storage',
    ],
    ...['--peers', list(PORTS.peer), '--clients', list(PORTS.client)],
    ...Object.entries(PORTS).flatMap(([kind, port]) => [`--${kind}`, `${ipOf(id)}:${port}`]),
    ...[hostOf(id), 'locks.test', NAT].flatMap((name) => ['--http-name', name]),
    ...['--election-timeout-ms', '1000'],
    ...(id === 1 ? ['--bootstrap'] : []),
  ]);
}

async function healthOf(id: number): Promise<{ ready?: boolean; leader_id?: number }> {
  const signal = AbortSignal.timeout(1_000);
  const answer = await fetch(`http://${ipOf(id)}:${PORTS.http}/readyz`, { signal }).catch(
    () => null,
  );
  return ((await answer?.json()) ?? {}) as object;
}

/** Resolves with the leader's id. */
function ready(ids = IDS): Promise<number> {
  return waitFor('the nodes', async () => {
    const all = await Promise.all(ids.map(healthOf));
    return all.every((health) => health.ready === true) ? all[0]?.leader_id : undefined;
  });
}

function listen(t: Test, host: string, port: number, onSocket: (socket: net.Socket) => void) {
  const server = net.createServer((socket) => {
    t.teardown(() => socket.destroy());
    onSocket(socket.on('error', () => undefined));
  });
  t.teardown(() => void server.close());
  return once(server.listen(port, host), 'listening');
}

/** Starts the three programs. The result gives the next line of each, or else its error. */
function startHolders(t: Test, scratch: string, hosts: readonly string[], ttlSeconds: number) {
  const programs = [
    [PORTS.client, process.execPath, '--input-type=module', '-e', TYPESCRIPT],
    [PORTS.http, '/usr/bin/python3', '-B', '-c', PYTHON],
    [PORTS.http, `${scratch}/holder`],
  ] as const;
  const env = { ...process.env, PYTHONPATH: projectFile('src/clients/python') };
  const holders = programs.map(([port, program, ...words], at) => {
    const endpoints = hosts.map((host) => `${host}:${port}`).join();
    const name = `${at}/${t.name}`;
    const child = spawn(program, [...words, name, endpoints, `${ttlSeconds}`], { env });
    t.teardown(() => child.kill('SIGKILL'));
    child.stdin.on('error', () => undefined);
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    return { child, lines, errors: text(child.stderr) };
  });
  return (isAsked = false) =>
    Promise.all(
      holders.map(async ({ child, lines, errors }) => {
        if (isAsked) child.stdin.write('\n');
        return (await lines.next()).value ?? errors;
      }),
    );
}

async function get(t: Test, hosts: readonly string[]): Promise<void> {
  const endpoints = hosts.map((host) => `${host}:${PORTS.client}`).join();
  const { status, err } = await runCli(t, ['get', 'a', '--endpoints', endpoints]);
  t.strictSame([status, err], [0, ''], 'the command');
}

if (isIsolated(import.meta.url)) {
  const scratch = scratchDirectory(t);
  fs.cpSync(projectFile('src/clients/go'), `${scratch}/src/holdfast`, { recursive: true });
  fs.writeFileSync(`${scratch}/holder.go`, GO);
  const env = { ...process.env, ...GO_ENVIRONMENT, GO111MODULE: 'off', GOPATH: scratch };
  execFileSync('go', ['build', 'holder.go'], { cwd: scratch, env });
  const nameServers = await useNameServers(scratch);
  const nodes = IDS.map((id) => startNode(scratch, id));
  const silence = (t: Test, servers: readonly NameServer[]): void => {
    for (const server of servers) server.isSilent = true;
    t.teardown(() => {
      for (const server of servers) server.isSilent = false;
    });
  };

  await t.test('the first name server is down', async (t) => {
    const leader = await ready();
    silence(t, nameServers.slice(0, 1));
    const follower = hostOf(IDS.find((id) => id !== leader)!);
    const both = [IDS.map(hostOf), [follower]].map((hosts) => startHolders(t, scratch, hosts, 0));
    for (const next of both) t.strictSame(await next(), ALL_THREE);
    await get(t, [follower]);
  });

  await t.test('two of a name’s three addresses hang', async (t) => {
    for (const host of HUNG) {
      for (const port of Object.values(PORTS)) await listen(t, host, port, () => undefined);
    }
    t.strictSame(await startHolders(t, scratch, ['locks.test'], 30)(), ALL_THREE);
    await get(t, ['locks.test']);
    const from = [
      '--endpoints',
      `locks.test:${PORTS.client}`,
      '--peers',
      `locks.test:${PORTS.peer}`,
    ];
    const backup = await runCli(t, ['backup', '--to', `${scratch}/backup`, ...from]);
    t.equal(backup.status, 0, backup.err);
  });

  await t.test('a NAT forgets idle connections', async (t) => {
    const leader = await ready();
    const open = new Set<net.Socket>();
    for (const port of Object.values(PORTS)) {
      await listen(t, NAT, port, (near) => {
        const far = net.connect(port, ipOf(leader)).on('error', () => undefined);
        t.teardown(() => far.destroy());
        open.add(near.pipe(far)).add(far.pipe(near));
      });
    }
    const next = startHolders(t, scratch, [NAT], 0);
    t.strictSame(await next(), ALL_THREE);
    for (const which of ['without a session', 'with a session']) {
      await delay(3_000);
      for (const socket of open) socket.unpipe().pause();
      t.strictSame(await next(true), ALL_THREE, which);
    }
  });

  await t.test('DNS is down, links break, and the leader stops', async (t) => {
    const next = startHolders(t, scratch, IDS.map(hostOf), 15);
    t.strictSame(await next(), ALL_THREE);
    silence(t, nameServers);
    const leader = await ready();
    const others = IDS.filter((id) => id !== leader);
    const paused = nodes[others[0]! - 1]!.child;
    paused.kill('SIGSTOP');
    await delay(5_000);
    paused.kill('SIGCONT');
    await ready();
    nodes[leader - 1]!.child.kill('SIGKILL');
    await delay(16_000);
    t.not(await ready(others), leader, 'the nodes have dialled each other again');
    t.strictSame(await next(true), ALL_THREE);
  });
}
