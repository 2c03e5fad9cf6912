/** The queue of calls that wait for a leader, at its bound. */
import t from 'tap';
import { WAITING_REQUESTS_MAX } from '../../../src/client/bounds.js';
import { WaitingCalls } from '../../../src/client/calls/waiting-calls.js';
import { Call } from '../../../src/client/connection/call.js';
import { ClientContext } from '../../../src/client/context.js';
import { clientClosed } from '../../../src/client/errors.js';
import { FakeClock } from './fake-clock.js';

const context = new ClientContext(new FakeClock());
const newCall = (isEssential = false) =>
  new Call(context, { operation: [], deadlineMs: 1_000, isLogged: false, isEssential });

const waiting = new WaitingCalls();
const calls = Array.from({ length: WAITING_REQUESTS_MAX }, () => newCall());
t.ok(calls.every((call) => waiting.tryAdd(call)));

t.test('a refusal looks at none of the calls that wait', async (t) => {
  const looks = t.intercept(calls[100]!, 'isSettled', { value: false });
  for (let count = 0; count < 100; count += 1) waiting.tryAdd(newCall());
  t.notOk(waiting.tryAdd(newCall()));
  t.equal(looks().length, 0);
});

t.test('a call that ends frees its place at once, and the order stays', async (t) => {
  const [late, urgent] = [newCall(), newCall(true)];
  calls[1]!.fail(clientClosed('none'));
  t.strictSame(
    [late, newCall(), urgent].map((call) => waiting.tryAdd(call)),
    [true, false, true],
  );
  t.equal(waiting.take(false), urgent);
  t.equal(waiting.take(false), undefined);
  t.equal(waiting.take(true), calls[0]);
  t.equal(waiting.take(true), calls[2]);
  t.equal(waiting.takeAll().at(-1), late);
  t.equal(waiting.take(true), undefined);
});
