/** The guide's debit in Redis, with the defaults of both drivers, is stopped at every message. */
import { mkdirSync, symlinkSync } from 'node:fs';
import t, { type Test } from 'tap';
import { Teardown } from '../../clients/teardown.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { projectFile, projectRoot } from '../../repo/paths.js';
import { examplesIn } from '../guide.js';
import { HoldingRelay } from '../holding-relay.js';
import { connectRedis, RedisServer } from '../servers/redis-server.js';
import { SHORT_TTL_MS, setTtl, stopEverywhere } from './every-point.js';
import { FRAMINGS } from './message-proxy.js';
import { commandFor, startHolder } from './programs.js';

const [forNodeRedis = '', forIoredis = '', debit = ''] = examplesIn('Redis', 'ts');
const IOREDIS = `import { Redis } from 'ioredis'; const redis = new Redis(url); ${forIoredis}`;
const NODE_REDIS = `import { createClient } from '@redis/client';
  const redis = await createClient({ url }).on('error', () => {}).connect();
  ${forNodeRedis.replace(/await guard.*/, '')}`;

t.setTimeout(0);
const teardown = new Teardown();
t.teardown(() => teardown[Symbol.asyncDispose]());
const server = await RedisServer.start(teardown.directory());
teardown.teardown(() => server.close());
const redis = await connectRedis(server.port);
teardown.teardown(() => redis.destroy());
const cluster = await Cluster.start({ test: t, nodes: 1 });
await setTtl(cluster, SHORT_TTL_MS);
const project = teardown.directory();
mkdirSync(`${project}/node_modules`);
symlinkSync(projectRoot, `${project}/node_modules/holdfast`);
for (const name of ['ioredis', '@redis']) {
  symlinkSync(projectFile(`node_modules/${name}`), `${project}/node_modules/${name}`);
}

function start(t: Test, driver: string, role: string, port: number) {
  const source = `
    import { connect } from 'holdfast';
    import { fenceOf, RedisGuard } from 'holdfast/guards';
    const client = await connect({ endpoints: '${cluster.endpointList}' });
    const url = 'redis://127.0.0.1:${port}';
    ${driver} ${debit}
    const once = (id) => debit(id, '${role}' + id);
    export { once as debit };`;
  return startHolder(t, commandFor(project, source));
}

function faultsOf(t: Test, driver: string): Promise<string[]> {
  return stopEverywhere(t, {
    cluster,
    port: server.port,
    framing: FRAMINGS.redis,
    begin: 'EXISTS',
    lanes: 2,
    start: (role, port) => start(t, driver, role, port),
    stored: async (id) => -Number(await redis.get(`accounts:${id}`)) / 10,
  });
}

for (const [name, driver] of Object.entries({ ioredis: IOREDIS, 'node-redis': NODE_REDIS })) {
  t.test(`each debit is stored once with ${name}`, { timeout: 0 }, async (t) => {
    t.strictSame(await faultsOf(t, driver), []);
  });

  t.test(`a call without a reply ends with ${name}`, { timeout: 0 }, async (t) => {
    const relay = await HoldingRelay.start(server.port);
    t.teardown(() => relay.close());
    relay.holdFrom('EXISTS');
    const holder = await start(t, driver, 'holder', relay.port);
    t.match(await holder.debit(7), /^failed: UNKNOWN_OUTCOME/);
  });
}
