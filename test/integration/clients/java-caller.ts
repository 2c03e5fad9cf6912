/** A Java client, and a TCP forwarder that a test points at one cluster or another. */
import { once } from 'node:events';
import net, { type AddressInfo } from 'node:net';
import { pipeline } from 'node:stream';
import type { Test } from 'tap';
import { splitAddress } from '../../../src/wire/client/transport.js';
import { Adapter } from '../../clients/adapter.js';
import type { Cluster } from '../../cluster/harness/cluster.js';
import { LONG } from '../../cluster/shards/sharded.js';

/** `command` starts the adapter, and `more` has further fields of its `connect`. */
export async function connectJava(t: Test, command: string[], endpoints: string[], more = {}) {
  const adapter = new Adapter(command);
  t.teardown(() => adapter.signal('SIGKILL'));
  await adapter.call('connect', { endpoints, deadline_ms: LONG.deadlineMs, ...more });
  const acquire = async (name: string) => {
    const terms = { names: [name], ttl_ms: LONG.ttlMs, wait_ms: LONG.waitMs };
    const { id, result } = adapter.start('acquire', terms);
    return { lease: id, token: (await result).token };
  };
  return { adapter, acquire };
}

/** Passes each connection to `target`, and records what the client sends on it. */
export async function forward(t: Test, target: Cluster) {
  const connections: { sent: string }[] = [];
  const server = net.createServer((socket) => {
    const connection = { sent: '' };
    connections.push(connection);
    const { host, port } = splitAddress(forwarder.target.endpoint(1));
    pipeline(socket, net.connect(port, host), socket, () => undefined);
    socket.on('data', (bytes) => {
      connection.sent += bytes.toString('latin1');
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close());
  const endpoints = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  const forwarder = { target, connections, endpoints };
  return forwarder;
}
