/** The callers of very many waits are visited in parts, and none is missed. */
import t from 'tap';
import { Attachments } from '../../../src/replica/connections/attachments.js';
import type { Connection } from '../../../src/replica/connections/connection.js';
import { KEEP_WAITS_VISITS_MAX } from '../../../src/replica/limits.js';
import { FORWARDER_NAME } from '../../../src/wire/client/handshake.js';

t.test('keep-alives reach every implicit wait, a bounded number at a time', async (t) => {
  const [attachments, connection] = [new Attachments(), { closed: false } as Connection];
  const count = 2.5 * KEEP_WAITS_VISITS_MAX;
  for (let place = 1; place <= count; place += 1) attachments.listen(place, connection, 1, true);
  const parts = [attachments.implicitPlaces()];
  for (const place of [1, count]) t.equal(attachments.takeListeners(place)?.length, 1);
  while (attachments.hasMorePlaces) parts.push(attachments.implicitPlaces());
  t.strictSame(
    parts.map((part) => part.length),
    [KEEP_WAITS_VISITS_MAX, KEEP_WAITS_VISITS_MAX, KEEP_WAITS_VISITS_MAX / 2 - 1],
  );
  t.equal(new Set(parts.flat()).size, count - 1);
  t.equal(attachments.implicitPlaces()[0], 2, 'the next round begins at the start');
});

t.test('the callers of one wait keep their order, and closed ones are dropped', async (t) => {
  const attachments = new Attachments();
  const [open, closed] = [{ closed: false }, { closed: true }] as [Connection, Connection];
  const far = 2 ** 32 + 7;
  attachments.listen(7, closed, 1, true);
  attachments.listen(far, closed, 9, true);
  for (const correlation of [2, 3, 4, 2 ** 32 - 1]) attachments.listen(7, open, correlation, true);
  t.strictSame([attachments.unlisten(7, open, 3), attachments.unlisten(7, open, 3)], [true, false]);
  t.strictSame(attachments.implicitPlaces(), [7]);
  t.equal(attachments.takeListeners(far), undefined);
  const correlations = attachments.takeListeners(7)?.map(({ correlation }) => correlation);
  t.strictSame(correlations, [1, 2, 4, 2 ** 32 - 1]);
  t.equal(attachments.takeListeners(7), undefined);
});

t.test('only a gateway keeps a session that another connection attaches', async (t) => {
  const attachments = new Attachments();
  const named = (id: number, name: string) =>
    ({ id, clientName: new TextEncoder().encode(name) }) as Connection;
  const local = named(0, '');
  const all = [local, named(1, FORWARDER_NAME), named(2, 'old'), named(3, 'new')];
  const attached = (number: number) => all.map((each) => attachments.isAttached(5, number, each));
  t.strictSame(attached(70), [false, false, false, false]);
  for (const each of all) attachments.attach(5, 70, each);
  t.strictSame(attached(70), [true, true, false, true]);
  t.strictSame(attached(71), [false, false, false, false], 'a later session in the same slot');
  attachments.detach(local);
  t.strictSame(attached(70), [false, true, false, true]);
});
