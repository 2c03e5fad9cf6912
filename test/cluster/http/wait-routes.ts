/** Drives the early answer to a wait, the stream of a session, and the cancel of several waits. */
import assert from 'node:assert/strict';
import type { Test } from 'tap';
import { SESSION_WATCHERS_MAX } from '../../../src/replica/limits.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { type HttpClient, SseClient } from '../harness/http-client.js';
import { waitFor } from '../harness/wait-for.js';

const LONG_MS = 600_000;

/** A session whose requests go to the node at `base`. */
export class HttpSession {
  private constructor(
    private readonly http: HttpClient,
    readonly base: string,
    readonly id: string,
    readonly headers: Record<string, string>,
  ) {}

  static async open(http: HttpClient, base: string, query = '', login = {}) {
    const { json } = await http.post(`${base}/v1/sessions${query}`, { ttl_ms: LONG_MS }, login);
    const headers = { ...login, 'holdfast-session-secret': json.secret };
    return new HttpSession(http, base, json.session_id, headers);
  }

  acquire(name: string, request_id: string | null, more = {}) {
    const terms = { session_id: this.id, ttl_ms: LONG_MS, wait_ms: LONG_MS, answer_queued: true };
    const url = `${this.base}/v1/locks/${encodeURIComponent(name)}/acquire`;
    return this.http.post(url, { ...terms, request_id, ...more }, this.headers);
  }

  /** Resolves with the stream once it has sent its first message. */
  async watch(base = this.base, headers = {}): Promise<SseClient> {
    const url = `${base}/v1/sessions/${this.id}/watch`;
    const stream = new SseClient(url, { ...this.headers, ...headers });
    await waitFor('the first message', () => stream.messages.length > 0);
    return stream;
  }
}

/** Waits for the stream's event number `at`, not counting progress, and returns its data. */
export async function eventOf(stream: SseClient, at: number) {
  return (await waitFor('an event of the session', () => stream.events[at])).data;
}

/** The writes go to `base`, and the stream comes from `other`. */
export async function driveWaitRoutes(t: Test, http: HttpClient, base: string, other: string) {
  const name = `waits/${new URL(base).port}`;
  const id = (word: string) => `${name}/${word}`;
  const [session, stranger] = [
    await HttpSession.open(http, base),
    await HttpSession.open(http, base),
  ];
  const [stream, strangers] = [await session.watch(other), await stranger.watch(other)];
  const held = await stranger.acquire(name, id('held'));
  t.equal(held.status, 200, 'a free lock is granted in the answer');

  const queued = await session.acquire(name, id('é'));
  t.equal(queued.status, 202);
  const { place } = queued.json;
  matchExactly(t, queued.json, { queued: true, ahead: 0, request_id: id('é') });
  matchExactly(t, (await session.acquire(name, id('é'))).json, { queued: true, place });

  t.equal((await session.acquire(name, id('late'), { wait_ms: 1 })).status, 202);
  const late = await eventOf(stream, 0);
  matchExactly(t, late, { request_id: id('late'), error: { code: 'WAIT_TIMEOUT' } });
  t.match(late.error.message, `with token ${held.json.fencing_token}`);

  await http.delete(`${base}/v1/leases/${held.json.lease_id}`);
  const grant = await eventOf(stream, 1);
  matchExactly(t, grant, { place, request_id: id('é'), ttl_ms: LONG_MS, fencing: 'required' });
  const { lease_id, fencing_token, expires_at, cluster_time } = grant;
  const replay = await session.acquire(name, id('é'), { answer_queued: false });
  matchExactly(t, replay.json, { lease_id, fencing_token, expires_at, cluster_time, held: true });

  await session.acquire(name, id('second'));
  const request_ids = [id('second'), id('é'), 'x'.repeat(65), '..'];
  const { results } = (await http.post(`${other}/v1/requests/cancel`, { request_ids })).json;
  matchExactly(t, results[0], { request_id: id('second'), cancelled: true });
  matchExactly(t, results[1], { cancelled: false, lease_id });
  t.equal(results[2].error.code, 'BAD_REQUEST');
  matchExactly(t, results[3], { request_id: '..', cancelled: true });
  t.equal((await eventOf(stream, 2)).error.code, 'CANCELLED');
  t.strictSame(strangers.events, [], 'a stream has only the waits of its session');
  await checkRefusals(t, http, session, name);

  matchExactly(t, (await session.acquire(name, null, { sequence: 1 })).json, { sequence: 1 });
  const cancel = `${other}/v1/sessions/${session.id}/cancel`;
  const bySequence = await http.post(cancel, { sequences: [1] }, session.headers);
  matchExactly(t, bySequence.json.results, [{ sequence: 1, cancelled: true }]);
  matchExactly(t, await eventOf(stream, 3), { sequence: 1, error: { code: 'CANCELLED' } });
  const own = { sequence: 2, acknowledged: [1] };
  matchExactly(t, (await session.acquire(id('free'), null, own)).json, { sequence: 2, held: true });

  const newer = [];
  while (newer.length < SESSION_WATCHERS_MAX) newer.push(await stranger.watch(other));
  t.equal((await eventOf(strangers, 0)).error.code, 'LIMIT', 'the oldest stream gives way');
  for (const each of newer) each.close();

  await http.get(`${base}/v1/sessions/${session.id}/watch`, { headers: session.headers });
  await http.delete(`${base}/v1/sessions/${session.id}`, session.headers);
  t.equal((await eventOf(stream, 4)).error.code, 'SESSION_EXPIRED');
  assert.ok(await waitFor('the end of the stream', () => stream.isEnded));
}

async function checkRefusals(t: Test, http: HttpClient, session: HttpSession, name: string) {
  const { base, id } = session;
  const alone = await session.acquire(name, 'alone', { session_id: null });
  matchExactly(t, alone.json.error, { code: 'BAD_REQUEST', field: 'session_id' });
  t.equal((await http.get(`${base}/v1/sessions/${id}/watch`)).status, 401);
  t.equal((await http.get(`${base}/v1/sessions/7/watch`)).status, 400);
  const guessed = await session.watch(base, { 'holdfast-session-secret': '0'.repeat(32) });
  t.equal(guessed.messages[0]?.data.error.code, 'SESSION_EXPIRED', 'a wrong secret');
  for (const request_ids of [[], 'a', [7], Array.from({ length: 257 }, (_, at) => `${at}`)]) {
    const { json } = await http.post(`${base}/v1/requests/cancel`, { request_ids });
    matchExactly(t, json.error, { code: 'BAD_REQUEST', field: 'request_ids' });
  }
}
