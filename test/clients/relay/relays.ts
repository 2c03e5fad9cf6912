/** Starts one relay for each node of a cluster. */
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import type { Server, Socket } from 'node:net';
import type { Cluster } from '../../cluster/harness/cluster.js';
import { reservePorts } from '../../cluster/harness/ports.js';
import type { Protocol } from '../adapter.js';
import { binaryRelay } from './binary-relay.js';
import { httpRelay } from './http-relay.js';
import type { Traffic } from './traffic.js';

/** The endpoint that the relay of a node leads to. With null, it refuses connections. */
export type Route = (own: string, nodeId: number) => string | null;

export function endpointAt(protocol: Protocol, port: number): string {
  return `${protocol === 'http' ? 'http://' : ''}127.0.0.1:${port}`;
}

/** The nodes' own endpoints, in the order of their ids. */
export function endpointsOf(protocol: Protocol, cluster: Cluster): string[] {
  return protocol === 'http' ? cluster.nodeIds.map((id) => cluster.httpUrl(id)) : cluster.endpoints;
}

export async function startRelays(protocol: Protocol, cluster: Cluster, traffic: Traffic) {
  const targets = endpointsOf(protocol, cluster);
  const ports = await reservePorts(targets.length);
  const endpoints = ports.map((port) => endpointAt(protocol, port));
  const addresses = new Map(targets.map((target, at) => [target, endpoints[at]!]));
  const sockets = new Set<Socket>();
  /** These have carried more than pings, whose number depends on the speed of the machine. */
  const used = new WeakSet<Socket>();
  const count = (): void => {
    const open = [...sockets].filter((socket) => socket.readable && used.has(socket)).length;
    traffic.connectionsMax = Math.max(traffic.connectionsMax, open);
  };
  const onUse = (socket: Socket): void => {
    if (used.has(socket)) return;
    used.add(socket);
    // One more turn of the event loop reads the ends of the connections that this one replaces.
    setImmediate(() => setImmediate(count));
  };
  const onConnection = (socket: Socket): void => {
    sockets.add(socket.on('close', () => sockets.delete(socket)));
    if (protocol !== 'http') onUse(socket);
  };
  let servers: Server[] = [];
  let isClosed = false;
  const stop = (): void => {
    for (const server of servers) server.close();
    for (const socket of sockets) socket.destroy();
  };
  const reroute = async (route: Route): Promise<void> => {
    stop();
    servers = targets.flatMap((own, at) => {
      const target = route(own, at + 1);
      if (target === null || isClosed) return [];
      const relay = protocol === 'http' ? httpRelay : binaryRelay;
      const server = relay(traffic, at + 1, Number(target.split(':').at(-1)), addresses);
      server.on('connection', onConnection);
      server.on(
        'request',
        ({ url, socket }: IncomingMessage) => url === '/readyz' || onUse(socket),
      );
      return server.listen(ports[at], '127.0.0.1');
    });
    await Promise.all(servers.map((server) => once(server, 'listening')));
  };
  const close = (): void => {
    isClosed = true;
    stop();
  };
  await reroute((own) => own);
  return { endpoints, reroute, close };
}
