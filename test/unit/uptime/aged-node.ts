/** A replica in this process, behind real ports, whose counters and time are about to pass 2^32. */
import type { Test } from 'tap';
import { PRINCIPAL_BUILT_IN } from '../../../src/core/locks/command.js';
import { TcpServer } from '../../../src/net/tcp-server.js';
import { serve } from '../gateway/lone-gateways.js';
import { LoneLeader } from '../replica/access/lone-leader.js';
import { agedMachine } from './aged.js';

export const EDGE = 2 ** 32;
const HOST = '127.0.0.1';

/** The first token is EDGE - 1. Cluster time passes EDGE at the first call of `passEdge`. */
export async function agedNode(t: Test) {
  const node = new LoneLeader();
  const age = { appliedIndex: EDGE - 6, revision: EDGE - 2, now: EDGE - 3_000 };
  node.startFrom(agedMachine(new Uint8Array(16).fill(node.idByte), age));
  const { replica } = node;
  const server = new TcpServer({
    ...{ host: HOST, port: 0, principal: PRINCIPAL_BUILT_IN },
    handlers: {
      onOpen: (connection) => replica.connectionOpened(connection),
      onFrame: (connection, bytes, start, end) => replica.receive(connection, bytes, start, end),
      onClose: (connection) => replica.connectionClosed(connection),
    },
  });
  t.teardown(() => server.close());
  const endpoints = `${HOST}:${await server.listen()}`;
  const url = `http://${await serve(t, { node, clusterId: '01'.repeat(16) })}`;
  return { node, endpoints, url, passEdge: () => node.pass(3_001) };
}
