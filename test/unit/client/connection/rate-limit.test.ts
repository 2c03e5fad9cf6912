import t from 'tap';
import { RETRIES_KEPT_MAX } from '../../../../src/client/bounds.js';
import { CommandKind } from '../../../../src/schema/commands.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
import { refusal } from '../fake-cluster.js';
import { advanced, connected } from '../fixture.js';

t.test('more calls than the retry budget holds wait for a rate limit', async (t) => {
  const { clock, cluster, client } = await connected();
  const count = 2 * RETRIES_KEPT_MAX;
  let refusals = count;
  cluster.interfere = ({ command }) =>
    command === CommandKind.Acquire && refusals-- > 0
      ? { reply: refusal(ErrorCode.Limit, ['rate']) }
      : undefined;
  const calls = Array.from({ length: count }, (_, at) => client.acquire(`lock-${at}`));
  const results = await advanced(clock, Promise.allSettled(calls));
  t.equal(results.filter(({ status }) => status === 'fulfilled').length, count);
  await advanced(clock, client.close());
});
