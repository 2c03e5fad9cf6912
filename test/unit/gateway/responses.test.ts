/** What HTTP makes of replies, where it is more than a name for each field. */
import t from 'tap';
import { detailOf, messageOf } from '../../../src/gateway/http/api/refusals.js';
import { answerOf } from '../../../src/gateway/http/api/responses.js';
import { ROUTES } from '../../../src/gateway/http/api/routes.js';
import { LeaderChanges } from '../../../src/gateway/http/streams/leader-changes.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import type { Reply } from '../../../src/wire/client/reply-decoder.js';
import { matchExactly } from '../../repo/match-exactly.js';

const ASKED = { subject: 'jobs/a', leaseId: '', nodeId: 0, key: 'nightly-7' };
const ID = new Uint8Array(16).fill(7);

function routeOf(id: string) {
  return ROUTES.find((route) => route.id === id)!;
}

function replyOf(fields: readonly unknown[], isReplay: boolean): Reply {
  const head = { correlation: 1, code: ErrorCode.Ok, clusterTimeMs: 1_000, isReplay };
  return { ...head, fields, message: '', retryAfterMs: -1 };
}

t.test('a replayed reply omits the time left, which would be out of date', async (t) => {
  const answers: readonly (readonly [string, readonly unknown[]])[] = [
    ['acquire', [ID, 5, 5, 31_000, 30_000]],
    ['campaign', [ID, 5, 5, 31_000, 30_000]],
    ['session-open', [ID, ID, 31_000, 30_000]],
    ['cancel', [ErrorCode.Ok, ID, 5, 5, 31_000, 30_000]],
  ];
  for (const [route, fields] of answers) {
    const first = answerOf(routeOf(route), replyOf(fields, false), ASKED);
    matchExactly(
      t,
      first,
      { expires_at: 31_000, expires_in_ms: 30_000, cluster_time: 1_000 },
      route,
    );
    const again = answerOf(routeOf(route), replyOf(fields, true), ASKED);
    matchExactly(t, again, { expires_at: 31_000, cluster_time: 1_000 }, route);
    t.notOk('expires_in_ms' in again, route);
  }
});

t.test('a lookup counts the time left from the time of the read', async (t) => {
  const stored = [ErrorCode.Ok, 400, true, ID, 5, 5, 31_000, 30_000];
  const found = answerOf(routeOf('lookup'), replyOf(['done', stored], false), ASKED);
  matchExactly(t, found, { code: 'OK', expires_in_ms: 30_000, cluster_time: 1_000 });
});

t.test('a busy lock in the grace period of a restore says so', async (t) => {
  const reply = { ...replyOf([0, 0, 9_000, 0, ''], false), code: ErrorCode.LockBusy };
  t.match(messageOf(reply), /restored.*another 8000 ms/);
  matchExactly(t, detailOf(reply, ['a']), { holder: null, name: 'a', unavailable_until: 9_000 });
});

t.test('a hand-over between sets does not report an election as leaderless', async (t) => {
  const changes = new LeaderChanges();
  changes.start({ fencing_token: 1 }, { revision: 4, cluster_time: 0 });
  const events = [
    { type: 'ended', revision: 5, fencing_token: 1, cluster_time: 9 },
    { type: 'granted', revision: 8, fencing_token: 7, place: 3, cluster_time: 9 },
  ];
  const leader = { fencing_token: 7, value: 'b' };
  const point = { revision: 8, cluster_time: 9 };
  t.strictSame(changes.after(events, leader, point), [{ leader, ...point }]);
});
