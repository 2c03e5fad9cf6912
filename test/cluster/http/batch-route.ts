/** Drives `POST /v1/batch` on real nodes. */
import type { Test } from 'tap';
import { HTTP_BATCH_ITEMS_MAX } from '../../../src/gateway/limits.js';
import { matchExactly } from '../../repo/match-exactly.js';
import type { HttpClient } from '../harness/http-client.js';
import { eventOf, HttpSession } from './wait-routes.js';

const LONG_MS = 600_000;

/** The batches go to `base`, and a retry of one item to `other`. */
export async function driveBatchRoute(t: Test, http: HttpClient, base: string, other: string) {
  const name = `batch/${new URL(base).port}`;
  const send = async (requests: unknown[], headers = {}) =>
    (await http.post(`${base}/v1/batch`, { requests }, headers)).json;
  const first = await HttpSession.open(http, other);
  const second = await HttpSession.open(http, other);
  const stream = await second.watch();
  const terms = { ttl_ms: LONG_MS, session_id: first.id, request_id: `${name}/1` };
  const [held] = (await send([{ acquire: { name, ...terms } }], first.headers)).results;
  const url = `${other}/v1/locks/${encodeURIComponent(name)}/acquire`;
  const retried = await http.post(url, terms, first.headers);
  matchExactly(t, retried.json, { lease_id: held.lease_id, replay: true, held: true });

  const wait = { name, session_id: second.id, wait_ms: LONG_MS, request_id: `${name}/2` };
  const session_secret = second.headers['holdfast-session-secret'];
  const { results, statuses } = await send(
    [
      { acquire: wait, session_secret },
      { acquire: { ...wait, answer_queued: true }, session_secret, deadline_ms: 60_000 },
      { acquire: { ...wait, answer_queued: true, request_id: `${name}/3` } },
      { acquire: { name } },
    ],
    first.headers,
  );
  t.strictSame(statuses, [400, 202, 410, 409]);
  t.equal(results[0].error.field, 'answer_queued', 'a wait that would block is refused');
  t.equal(results[2].error.code, 'SESSION_EXPIRED', 'the header has another session’s secret');
  const released = await send([{ release: { lease_id: held.lease_id } }]);
  matchExactly(t, released.results[0], { released: true });
  matchExactly(t, await eventOf(stream, 0), { request_id: wait.request_id });
  stream.close();

  const most = Array.from({ length: HTTP_BATCH_ITEMS_MAX }, (_, at) => ({
    acquire: { name: `${name}/${at}`, metadata: 'x'.repeat(150) },
  }));
  const grants: { name: string; lease_id: string }[] = (await send(most)).results;
  t.strictSame(
    grants.map((grant) => grant.name),
    most.map(({ acquire }) => acquire.name),
  );
  const ends = await send(grants.map(({ lease_id }) => ({ release: { lease_id } })));
  t.strictSame(new Set(ends.statuses), new Set([200]));
  for (const { id, headers } of [first, second]) {
    await http.delete(`${base}/v1/sessions/${id}`, headers);
  }
}
