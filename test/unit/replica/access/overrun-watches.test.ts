/** I9: a watch goes on when the events of another tenant overrun the event ring. */
import t from 'tap';
import { Commands } from '../../../../src/schema/commands.js';
import { Mode } from '../../../../src/schema/primitives.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { type Caller, LoneLeader, outcomeOf, times } from './lone-leader.js';
import { ReplayedHistory } from './replayed-history.js';

const history = new ReplayedHistory();
const node = new LoneLeader({ leaseTtlMsDefault: 600_000 }, undefined, history).enable();
const token = node.principal('quiet');
const [quiet, noisy] = [node.connect(token), node.connect(node.principal('noisy'))];

function watch(fields: object): Caller {
  const caller = node.connect(token);
  caller.call(operationOf(Commands.Watch, fields));
  return caller;
}

const stateOf = ({ replies }: Caller): string => outcomeOf(replies.get(2)!);

const { session, secret } = noisy.openSession();
const first = Number(quiet.call(node.acquire('other')).fields[1]);
const [live, slow] = [watch({ prefix: 'q/' }), watch({ prefix: 'q/' })];
Object.assign(slow.connection.transport, { backlogBytes: 2 << 20 });
quiet.burst(times(600, (at) => node.acquire(`q/é${at}`)));
quiet.call(node.acquire('q/shared', { mode: Mode.Shared, owner: 'o' }));
node.ask(Commands.ForceRelease, { name: 'q/shared' }, noisy);
node.pass(1_100);
const member = node.connect(null, { isMember: true }, { asNode: true });
const noted = member.burst(node.submitted.splice(0));
// These names do not fit into the ring, so one take-over overruns it.
for (let set = 0; set < 280; set += 1) {
  const [name = '', ...moreNames] = times(60, (at) => `n/${set}/${at}`.padEnd(512, '.'));
  noisy.call(operationOf(Commands.Acquire, { name, moreNames }, { request: node.id(), session }));
}
quiet.send([node.acquire('q/before')]);
noisy.call(operationOf(Commands.SessionTakeOver, { secret }, { request: node.id(), session }));
quiet.call(node.acquire('q/after'));

t.test('a live watch gets every event without the history', async (t) => {
  t.strictSame([live.events.length, history.requests.length], [603, 0]);
});

t.test('watches that are behind get the same events, from reads that they share', async (t) => {
  t.strictSame(noted.map(outcomeOf), ['OK'], 'there is an event that they may not see');
  Object.assign(slow.connection.transport, { backlogBytes: 0 });
  const resumed = times(10, (at) => watch({ prefix: 'q/', revision: first + 1 + at }));
  const exact = watch({ name: 'q/é1', revision: 1 });
  t.ok(history.answer(node) <= 4);
  quiet.call(node.acquire('q/live-again'));
  t.equal(live.events.length, 604);
  t.equal(JSON.stringify(slow.events), JSON.stringify(live.events));
  t.ok(resumed.every(({ events }, at) => `${events}` === `${live.events.slice(at)}`));
  t.strictSame(exact.events, [live.events[1]]);
});

t.test('a watch that waits for the history is not silent, and skips nothing', async (t) => {
  const waiting = watch({ prefix: 'q/', revision: first });
  waiting.replies.clear();
  node.pass(7_000);
  t.strictSame(waiting.replies.get(2)?.fields, [[], first - 1]);
  node.replica.onHistory(history.requests.pop()!.readId, null);
  node.settle();
  t.equal(stateOf(waiting), 'COMPACTED', 'the history could not be read');
});

t.test('COMPACTED names the oldest revision of the history', async (t) => {
  history.oldestRevision = first + 5;
  const late = watch({ prefix: 'q/', revision: first });
  t.strictSame([stateOf(late), late.replies.get(2)?.fields[0]], ['COMPACTED', first + 5]);
});

t.test('catching up is paced by the rate, and causes no refusal', async (t) => {
  node.change(Commands.QuotaSet, { scope: 'principal', subject: 'quiet', rateMax: 10 });
  const revision = Number(live.events.at(-2)?.[0]) - 12_000;
  const { events } = watch({ prefix: 'n/', revision });
  for (let turn = 0; turn < 100; turn += 1) node.step();
  t.ok(events.length < 12_000, `${events.length} events at once`);
  t.equal(outcomeOf(quiet.call(node.acquire('q/meanwhile'))), 'OK');
  node.pass(3_000);
  t.equal(events.length, 12_000);
});
