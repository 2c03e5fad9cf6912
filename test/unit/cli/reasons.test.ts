/** The client's messages and the CLI's hints follow from a reason, not from a message's wording. */
import t from 'tap';
import { explainRefusal } from '../../../src/cli/lock/lock-refusals.js';
import { errorOf, withWait } from '../../../src/client/connection/reply.js';
import type { HoldfastError } from '../../../src/client/errors.js';
import { messageWithHint } from '../../../src/ops/terminal/error-hints.js';
import type { Reply } from '../../../src/wire/client/reply-decoder.js';
import { LoneLeader } from '../replica/access/lone-leader.js';
import { REFUSALS, reworded, timedOut } from '../replica/real-refusals.js';

const errorFrom = (reply: Reply): HoldfastError => errorOf(reworded(reply), false);

t.test('a missing verb and a feature level get their hints', async (t) => {
  t.match(messageWithHint(errorFrom(REFUSALS.missing_verb())), /holdfast auth whoami/);
  t.match(messageWithHint(errorFrom(REFUSALS.feature_level())), /The level rises/);
});

t.test('a token is advised only if it could help', async (t) => {
  const unknown = new LoneLeader().enable().connect('hf_unknown').hello;
  t.match(messageWithHint(errorFrom(unknown)), /HOLDFAST_AUTH_TOKEN/);
  const plain = {
    ...unknown,
    message: 'this node accepts only TLS',
    fields: [null, 'tls_required'],
  };
  for (const reply of [REFUSALS.awaiting_auth(), REFUSALS.token_refused(), plain]) {
    t.equal(messageWithHint(errorFrom(reply)), reworded(reply).message);
  }
});

t.test('a value out of range is named by its option', async (t) => {
  t.match(errorFrom(REFUSALS.out_of_range()).message, /ttlMs/);
  t.match(errorFrom(REFUSALS.policy()).message, /lockDelayMs/);
});

t.test('holdfast lock passes on what a policy allows', async (t) => {
  const error = errorFrom(REFUSALS.policy());
  const [lock, input] = [{ names: ['p/a'] }, { text: () => '2s' }];
  const explained = await explainRefusal(error, lock as never, input as never, null, 0);
  t.equal((explained as Error).message, `--lock-delay: ${error.message}`);
});

t.test('a wait that timed out keeps the explanation of the node, in any words', async (t) => {
  const reply = timedOut();
  const shown = (message: string) =>
    (withWait(errorOf({ ...reply, message }, false), { name: 'a' }, 100) as Error).message;
  const own = 'the wait for a timed out after 100 ms';
  t.match(shown(reply.message), new RegExp(`^${own}: "a" is held by "job 7" with token \\d+$`));
  t.equal(shown('too late: somebody has it'), `${own}: somebody has it`);
  t.equal(shown(''), own);
});
