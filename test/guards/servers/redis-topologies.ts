/**
 * Redis as a cluster and under Sentinel, each with a replica, and both drivers with their defaults.
 * The drivers' only option maps the primary's address to a relay.
 */
import { createCluster, createSentinel } from '@redis/client';
import { Cluster, Redis } from 'ioredis';
import type { Teardown } from '../../clients/teardown.js';
import { reservePorts } from '../../cluster/harness/ports.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { ReplyRelay } from '../reply-relay.js';
import { type RedisDriver, SLOT_TAG } from '../resources/redis-resource.js';
import { RedisServer } from './redis-server.js';

const host = '127.0.0.1';
const REPLICATION = ['--repl-diskless-sync-delay', '0', '--appendonly', 'no'];
const ignore = () => undefined;

export interface Topology {
  readonly primary: RedisServer;
  readonly replica: RedisServer;
  /** Between the drivers and the primary. */
  readonly relay: ReplyRelay;
  readonly drivers: Readonly<Record<string, () => Promise<RedisDriver>>>;
  /** Promotes the replica, and then kills the primary. */
  failOver(): Promise<void>;
}

const shows = (server: RedisServer, text: RegExp, ...command: (string | number)[]) =>
  waitFor(`${text}`, async () => text.test(JSON.stringify(await server.send(...command))));

async function startServer(teardown: Teardown, ...words: string[]): Promise<RedisServer> {
  const server = await RedisServer.start(teardown.directory(), [...REPLICATION, ...words]);
  teardown.teardown(() => server.close());
  return server;
}

async function relayTo(teardown: Teardown, primary: RedisServer) {
  const relay = await ReplyRelay.start(primary.port);
  teardown.teardown(() => relay.close());
  return { relay, map: { [`${host}:${primary.port}`]: { host, port: relay.port } } };
}

function ofIoredis(redis: Redis | Cluster): RedisDriver {
  redis.on('error', ignore);
  return {
    call: ([name = '', ...args]) => redis.call(name, ...args),
    close: () => redis.disconnect(),
  };
}

/** Two primaries. The one with the replica has all slots but one. */
export async function startCluster(teardown: Teardown): Promise<Topology> {
  const buses = await reservePorts(3);
  const nodes = (await Promise.all(
    buses.map((bus) =>
      startServer(teardown, '--cluster-enabled', 'yes', '--cluster-port', `${bus}`),
    ),
  )) as [RedisServer, RedisServer, RedisServer];
  const [primary, other, replica] = nodes;
  await primary.send('CLUSTER', 'ADDSLOTSRANGE', 1, 16_383);
  await other.send('CLUSTER', 'ADDSLOTS', 0);
  for (const [at, node] of nodes.entries()) {
    const next = (at + 1) % nodes.length;
    await node.send('CLUSTER', 'MEET', host, nodes[next]?.port ?? 0, buses[next] ?? 0);
  }
  for (const node of nodes) await shows(node, /cluster_state:ok/, 'CLUSTER', 'INFO');
  await replica.send('CLUSTER', 'REPLICATE', String(await primary.send('CLUSTER', 'MYID')));
  await shows(replica, /master_link_status:up/, 'INFO');
  const { relay, map } = await relayTo(teardown, primary);
  const seed = { host, port: other.port };
  const drivers = {
    ioredis: async () => ofIoredis(new Cluster([seed], { natMap: map })),
    'node-redis': async (): Promise<RedisDriver> => {
      const cluster = createCluster({ rootNodes: [{ socket: seed }], nodeAddressMap: map });
      await cluster.on('error', ignore).connect();
      const call = (args: string[]) => cluster.sendCommand(SLOT_TAG, false, args);
      return { call, close: () => cluster.destroy() };
    },
  };
  const failOver = async () => {
    await replica.send('CLUSTER', 'FAILOVER', 'TAKEOVER');
    await shows(
      other,
      new RegExp(`:${replica.port}@\\d+\\S* master[^\\\\]*1-16383`),
      'CLUSTER',
      'NODES',
    );
    await primary.close();
  };
  return { primary, replica, relay, drivers, failOver };
}

export async function startSentinel(teardown: Teardown): Promise<Topology> {
  const primary = await startServer(teardown);
  const replica = await startServer(teardown, '--replicaof', host, String(primary.port));
  await shows(replica, /master_link_status:up/, 'INFO');
  const sentinel = await RedisServer.startSentinel(teardown.directory(), primary.port);
  teardown.teardown(() => sentinel.close());
  const { relay, map } = await relayTo(teardown, primary);
  const sentinels = [{ host, port: sentinel.port }];
  const drivers = {
    ioredis: async () => ofIoredis(new Redis({ name: 'main', sentinels, natMap: map })),
    'node-redis': async (): Promise<RedisDriver> => {
      const redis = createSentinel({
        name: 'main',
        sentinelRootNodes: sentinels,
        nodeAddressMap: map,
      });
      await redis.on('error', ignore).connect();
      return { call: (args) => redis.sendCommand(false, args), close: () => redis.destroy() };
    },
  };
  const failOver = async () => {
    await waitFor('a replica to promote', () => sentinel.send('SENTINEL', 'FAILOVER', 'main'));
    await shows(sentinel, new RegExp(`"${replica.port}"`), 'SENTINEL', 'MASTER', 'main');
    await primary.close();
  };
  return { primary, replica, relay, drivers, failOver };
}
