/** The shards main, a and b in this process. Each is one real replica behind a real gateway. */
import type { Test } from 'tap';
import type { HttpEngine } from '../../../src/gateway/http/engines/engine.js';
import { NodeServer } from '../../../src/gateway/http/engines/node-server.js';
import { HttpGateway, type HttpGatewayOptions } from '../../../src/gateway/http/http-gateway.js';
import { Commands } from '../../../src/schema/commands.js';
import { shardNumbered } from '../../../src/schema/shards/layout.js';
import { type LoneShard, loneShards } from '../client/shards/lone-shards.js';

/** Resolves with the address. The replica's clock stands still. */
export async function serve(
  t: Test,
  shard: Pick<LoneShard, 'node' | 'clusterId'>,
  onAnswered: (route: string, status: number) => void = () => undefined,
): Promise<string> {
  const { node, clusterId } = shard;
  const { replica } = node;
  let server!: NodeServer;
  const engine: HttpEngine = {
    name: 'node',
    createServer: (handlers) => (server = new NodeServer(handlers)),
  };
  const gateway = new HttpGateway({
    ...{ nodeId: 1, clusterId, host: '127.0.0.1', names: [], prefix: '', assets: new Map() },
    ...{ engine, replica, shards: () => replica.shards },
    meter: { onAnswered, onBatch: () => undefined, onSequence: () => undefined },
    memberPoll: { close: () => undefined },
    logger: { error: (...details: unknown[]) => t.fail('the gateway threw', { details }) },
  } as unknown as HttpGatewayOptions);
  const turns = setInterval(() => node.settle(), 1);
  t.teardown(() => {
    gateway.close();
    clearInterval(turns);
  });
  return `127.0.0.1:${await server.listen('127.0.0.1', 0)}`;
}

/** The shards in `unlisted` have no HTTP address in the layout. */
export async function loneGateways(t: Test, unlisted: readonly string[] = []) {
  const shards = loneShards();
  const addresses = new Map<LoneShard, string>();
  /** The route and status of each operation, as the metrics count them. */
  const answered: string[] = [];
  shards.join();
  for (const shard of shards.all) {
    const address = await serve(t, shard, (route, status) => answered.push(`${route} ${status}`));
    addresses.set(shard, address);
    if (unlisted.includes(shard.name)) continue;
    const record = shardNumbered(shard.node.replica.shards, shard.number);
    const shardRecord = JSON.stringify({ ...record, version: 1, http: [address] });
    for (const { node } of shards.all) node.change(Commands.ShardLayout, { shardRecord });
  }
  const urlOf = (shard: LoneShard, path: string): string => `http://${addresses.get(shard)}${path}`;
  /** Resolves with the body of the response. */
  const ask = async (shard: LoneShard, line: string, body?: object, headers = {}) => {
    const [method = '', path = ''] = line.split(' ');
    const response = await fetch(urlOf(shard, path), {
      method,
      headers: { 'content-type': 'application/json', connection: 'close', ...headers },
      body: body === undefined ? null : JSON.stringify(body),
    });
    return JSON.parse(await response.text());
  };
  return { ...shards, ask, urlOf, answered };
}
