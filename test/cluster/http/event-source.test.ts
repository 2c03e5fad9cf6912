/** An error status ends an EventSource for good, so a temporary error must reach it without one. */

import t, { type Test } from 'tap';
import { ShardState } from '../../../src/core/locks/shards/shard-state.js';
import { chooseEngine } from '../../../src/gateway/http/engines/choose-engine.js';
import { HttpGateway, type HttpGatewayOptions } from '../../../src/gateway/http/http-gateway.js';
import { OPEN_POLICY } from '../../../src/net/port-policy.js';
import { NO_CREDENTIAL, NOBODY } from '../../../src/replica/connections/identity.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { StartupPort } from '../../../src/server/startup-port.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { uwsSkip } from './engines.js';

const host = '127.0.0.1';
const EVENTS = { accept: 'text/event-stream' };
const STREAMS = ['watch', 'locks/a/watch', 'locks/a?revision=1', 'elections/a/observe'];
const TEMPORARY = [
  [ErrorCode.Limit, 429, 'LIMIT'],
  [ErrorCode.Overloaded, 429, 'OVERLOADED'],
  [ErrorCode.NotLeader, 503, 'NOT_LEADER'],
  [ErrorCode.NoQuorum, 503, 'NO_QUORUM'],
  [ErrorCode.ShuttingDown, 503, 'SHUTTING_DOWN'],
  [ErrorCode.DeadlinePassed, 408, 'DEADLINE_PASSED'],
] as const;

async function ask(url: string, headers: Record<string, string> = {}, method = 'GET') {
  const response = await fetch(url, { headers, method });
  const type = response.headers.get('content-type');
  return { status: response.status, type, text: await response.text() };
}

function retried(code: string) {
  const text = new RegExp(`^retry: 1000\nevent: error\ndata: {"error":{"code":"${code}".*\n\n$`);
  return { status: 200, type: 'text/event-stream', text };
}

/** A gateway on a port that was starting, whose replica refuses every caller with `refuse()`. */
async function refusing(t: Test, wanted: 'node' | 'uws', refuse: () => number) {
  const engine = chooseEngine(wanted);
  const port = new StartupPort(engine, { host, port: 0 }, { nodeId: 1, httpPrefix: '' });
  const url = `http://${host}:${await port.listen()}`;
  await t.rejects(
    ask(`${url}/v1/watch`, EVENTS),
    /fetch failed/,
    'a starting node closes the connection',
  );
  matchExactly(t, await ask(`${url}/v1/watch`), { status: 503 });
  const access = {
    credentialOf: () => NO_CREDENTIAL,
    identify: () => NOBODY,
    knows: () => false,
    failedLoginRetryMs: () => 0,
    deny: () => ({ code: refuse(), message: '' }),
  };
  const gateway = new HttpGateway({
    ...{
      host,
      port: 0,
      names: [],
      prefix: '',
      nodeId: 1,
      assets: new Map(),
      shards: () => new ShardState(),
    },
    engine: port.engine,
    replica: { leaderId: 0, access },
    memberPoll: { close: () => undefined },
    logger: { error: () => undefined },
  } as unknown as HttpGatewayOptions);
  await gateway.listen();
  t.teardown(() => gateway.close());
  return url;
}

for (const engine of ['node', 'uws'] as const) {
  const skip = engine === 'uws' && uwsSkip();
  t.test(
    `only an EventSource gets a temporary error as an event: ${engine}`,
    { skip },
    async (t) => {
      let refuse = (): number => 0;
      const url = await refusing(t, engine, () => refuse());
      for (const [code, status, name] of TEMPORARY) {
        refuse = () => code;
        for (const path of STREAMS)
          matchExactly(t, await ask(`${url}/v1/${path}`, EVENTS), retried(name));
        matchExactly(t, await ask(`${url}/v1/watch`), { status }, 'curl');
        matchExactly(t, await ask(`${url}/v1/watch`, EVENTS, 'HEAD'), { status }, 'HEAD');
        matchExactly(
          t,
          await ask(`${url}/v1/locks/a`, EVENTS),
          { status },
          'a route without a stream',
        );
      }
      refuse = () => ErrorCode.Forbidden;
      matchExactly(
        t,
        await ask(`${url}/v1/watch`, EVENTS),
        { status: 403 },
        'a final error ends it',
      );
      refuse = () => {
        throw new TypeError('a bug');
      };
      matchExactly(t, await ask(`${url}/v1/watch`, EVENTS), retried('UNKNOWN_OUTCOME'));
      matchExactly(t, await ask(`${url}/v1/watch`), { status: 500 });
    },
  );
}

t.test('an EventSource beyond --connections-per-address is told to retry', async (t) => {
  const engine = chooseEngine('node');
  const handlers = { onCall: () => t.fail('it was served'), onUpgrade: () => null };
  const server = engine.createServer(handlers, { ...OPEN_POLICY, connectionsPerAddress: 0 });
  const url = `http://${host}:${await server.listen(host, 0)}`;
  t.teardown(() => server.close());
  matchExactly(t, await ask(`${url}/v1/watch`, EVENTS), retried('OVERLOADED'));
  matchExactly(t, await ask(`${url}/v1/watch`), { status: 429, text: /OVERLOADED/ });
  matchExactly(t, await ask(`${url}/v1/locks/a/acquire`, EVENTS, 'POST'), { status: 429 });
});
