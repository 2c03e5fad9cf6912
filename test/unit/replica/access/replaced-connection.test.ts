/** When a hello ends the connection that it names. */
import t from 'tap';
import { REPLACED_SILENCE_MS } from '../../../../src/replica/limits.js';
import { Commands } from '../../../../src/schema/commands.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { decodeHandshake } from '../../../../src/wire/client/handshake.js';
import { type Caller, LoneLeader } from './lone-leader.js';

function withQuota() {
  const node = new LoneLeader().enable({ roles: 'app' });
  node.change(Commands.QuotaSet, { scope: 'address', subject: '*', connectionsMax: 10 });
  const connect = (replaces?: string): Caller => node.connect(null, {}, { replaces });
  return { node, connect, old: connect() };
}

const keyOf = ({ hello }: Caller): string => decodeHandshake(hello)!.connectionKey!;

t.test('a silent connection ends for its key, which no other key reveals', async (t) => {
  const { node, connect, old } = withQuota();
  const [own, named] = [connect(), old].map((each) => keyOf(each).split('.').at(-1)!);
  t.ok([...own!].filter((digit, at) => digit !== named![at]).length >= 16);
  node.pass(2 * REPLACED_SILENCE_MS);
  connect(keyOf(old));
  t.equal(old.connection.closed, true);
});

t.test('a connection that has spoken since it was named stays', async (t) => {
  for (const speaks of [false, true]) {
    const { node, connect, old } = withQuota();
    connect(keyOf(old));
    node.pass(10);
    if (speaks) old.call(operationOf(Commands.Ping, {}));
    node.pass(2 * REPLACED_SILENCE_MS);
    connect();
    t.equal(old.connection.closed, !speaks);
  }
});
