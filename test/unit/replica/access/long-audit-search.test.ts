/** A search of the history may take longer than any one request. */
import t from 'tap';
import { Commands } from '../../../../src/schema/commands.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { LoneLeader, outcomeOf } from './lone-leader.js';
import { ReplayedHistory } from './replayed-history.js';

for (const isLimited of [false, true]) {
  const name = `a search reports its position in time${isLimited ? ', beyond its rate' : ''}`;
  t.test(name, async (t) => {
    const history = new ReplayedHistory();
    const node = new LoneLeader({}, undefined, history).enable();
    const reader = node.connect(node.principal('reader', 'admin'));
    if (isLimited)
      node.change(Commands.QuotaSet, { scope: 'principal', subject: 'reader', rateMax: 5 });
    const { events, audits } = Reflect.get(node.replica, 'state');
    Object.defineProperty(events, 'oldest', { value: events.next - 1 });
    reader.send([
      operationOf(Commands.Audit, { prefix: 'rare', revision: 1, limit: 9, waitMs: 0 }),
    ]);
    node.settle();
    const [{ deadlineUs }] = audits.reading.values();
    const leftUs = deadlineUs - node.nowUs;
    const findNothing = (): void => {
      for (const { readId } of history.requests.splice(0)) {
        node.replica.onHistory(readId, { rows: [], next: 2, visits: 1e7 });
      }
      node.pass(50);
    };
    findNothing();
    t.notOk(reader.replies.has(2), 'it goes on while there is time');
    node.nowUs += 0.6 * leftUs;
    findNothing();
    const reply = reader.replies.get(2);
    t.strictSame(reply && [outcomeOf(reply), ...reply.fields.slice(0, 2)], ['OK', [], 2]);
  });
}
