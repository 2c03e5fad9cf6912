/** Two equal deployments get the same operations: one in batches, and the other alone. */
import t, { type Test } from 'tap';
import { fc } from '../../repo/fast-check.js';
import { loneShards } from '../client/shards/lone-shards.js';
import { loneGateways, serve } from './lone-gateways.js';

const ROUNDS = 60;
const LONG_MS = 600_000;
const UNKNOWN_ID = 'ab'.repeat(16);
const sometimes = <Value>(value: fc.Arbitrary<Value>) =>
  fc.oneof({ weight: 5, arbitrary: fc.constant(undefined) }, { weight: 1, arbitrary: value });
const NAME = fc.constantFrom('x', 'y/é', 'z%2F"\\', 'a b', 'p', 'q', 'r', 's', 'x\u0001');

/** Without further terms, these take the fast path if the batch has the secret. */
const NO_SECRET = ['no secret', 'no secret', 'no secret'];

const ACQUIRE = fc.record({
  name: NAME,
  /** Few enough that some are repeated, with the same terms or with others. */
  request: fc.nat(400),
  session: fc.constantFrom('none', 'none', 'first', 'second', 'wrong secret', ...NO_SECRET),
  /** How a free-form id begins. The last makes it too long. */
  id: fc.constantFrom('r', 'r', 'r', 'r', '"\\', 'é ', 'r'.repeat(61), 'r'.repeat(64)),
  waits: fc.boolean(),
  hasSequence: fc.boolean(),
  terms: fc.record({
    ttl_ms: sometimes(fc.constantFrom<unknown>(5_000, 1, -1, '5')),
    mode: sometimes(fc.constantFrom('shared', 'shared', 'sole')),
    metadata: sometimes(fc.string()),
    accepts_hold_max: fc.constantFrom<unknown>(undefined, true, true, false, 1),
    lock_delay_ms: sometimes(fc.constant(0)),
    hold_ms_max: sometimes(fc.constant(LONG_MS)),
    more_names: sometimes(fc.uniqueArray(NAME, { maxLength: 2 })),
  }),
});
const RELEASE = fc.record({
  release: fc.nat(),
  flags: fc.record({ unfinished: sometimes(fc.boolean()), unused: sometimes(fc.boolean()) }),
});
const REPEAT = fc.record({ repeat: fc.nat() });
const ROUND = fc.array(fc.oneof(ACQUIRE, ACQUIRE, RELEASE, RELEASE, REPEAT), {
  minLength: 1,
  maxLength: 12,
});

type Steps = typeof ROUND extends fc.Arbitrary<infer Value> ? Value : never;

interface Item {
  readonly acquire?: { readonly name: string; readonly [member: string]: unknown };
  readonly release?: { readonly lease_id: string; readonly [flag: string]: unknown };
  readonly session_secret?: string | undefined;
}

async function ask(url: string, method: string, body?: object, secret?: string) {
  const headers = {
    'content-type': 'application/json',
    ...(secret && { 'holdfast-session-secret': secret }),
  };
  const response = await fetch(url, { method, headers, body: JSON.stringify(body) ?? null });
  return { status: response.status, body: JSON.parse(await response.text()) };
}

function askAlone(base: string, { acquire, release, session_secret }: Item) {
  if (acquire !== undefined) {
    const { name, ...terms } = acquire;
    const path = `/v1/locks/${encodeURIComponent(name)}/acquire`;
    return ask(base + path, 'POST', terms, session_secret);
  }
  const { lease_id, ...flags } = JSON.parse(JSON.stringify(release));
  return ask(`${base}/v1/leases/${lease_id}?${new URLSearchParams(flags)}`, 'DELETE');
}

interface Side {
  readonly base: string;
  readonly answered: string[];
  /** The query of each shard's audit stream. */
  readonly audits: readonly string[];
}

async function directSide(t: Test): Promise<Side> {
  const answered: string[] = [];
  const count = (route: string, status: number) => answered.push(`${route} ${status}`);
  return { base: `http://${await serve(t, loneShards().main, count)}`, answered, audits: [''] };
}

/** The node that is asked is of `main`, and `a` owns the names under `a/`. */
async function shardedSide(t: Test): Promise<Side> {
  const { main, a, urlOf, answered } = await loneGateways(t);
  main.move('a/', a);
  return { base: urlOf(main, ''), answered, audits: ['&shard=main', '&shard=a'] };
}

/** Turns generated steps into items. It knows the leases and items of the earlier rounds. */
class Script {
  readonly leases = [UNKNOWN_ID, 'no id'];
  private readonly acquires: Item[] = [];
  private sequence = 0;

  constructor(private readonly sessions: readonly { session_id: string; secret: string }[]) {}

  itemsOf(steps: Steps): Item[] {
    const items = steps.flatMap((step): Item[] => {
      if ('repeat' in step)
        return this.acquires.slice(step.repeat % (this.acquires.length || 1)).slice(0, 1);
      if ('release' in step) {
        const lease_id = this.leases.at(-1 - (step.release % Math.min(6, this.leases.length)))!;
        return [{ release: { lease_id, ...step.flags } }];
      }
      const { name, request, id, session, waits, hasSequence, terms } = step;
      const acquire = { name, request_id: id + request, ...terms };
      if (session === 'none') return [{ acquire }];
      const { session_id, secret } = this.sessions[session === 'second' ? 1 : 0]!;
      const wait = waits && { wait_ms: LONG_MS, answer_queued: true };
      if (hasSequence && session === 'first') {
        // These take the fast path if the batch has the secret.
        this.sequence += 1;
        const acknowledged = request % 4 === 0 ? [request % 8] : undefined;
        const own = { name, ttl_ms: terms.ttl_ms, sequence: this.sequence, acknowledged };
        return [{ acquire: { ...own, session_id, ...wait } }];
      }
      const given = session === 'wrong secret' ? UNKNOWN_ID : secret;
      const session_secret = session === 'no secret' ? undefined : given;
      return [{ acquire: { ...acquire, session_id, ...wait }, session_secret }];
    });
    this.acquires.push(...items.filter(({ acquire }) => acquire));
    return items;
  }
}

/** Whether a replayed grant is held is read a moment later, when later items may have ended it. */
function comparable({ status, body }: { status: number; body: { replay?: boolean } }) {
  return {
    status,
    body: body.replay ? { ...body, held: undefined, expires_in_ms: undefined } : body,
  };
}

/** A lease id depends on its log entry, so each has a twin in the other deployment. */
class Twins {
  private readonly ids = new Map<string, string>();

  learn(alone: string | undefined, batched: string): void {
    if (alone !== undefined && !this.ids.has(alone)) this.ids.set(alone, batched);
  }

  /** Replaces the ids of the side that gets requests alone. */
  translate<Value>(value: Value): Value {
    const text = JSON.stringify(value);
    return JSON.parse(text.replace(/\b[0-9a-f]{32,34}\b/g, (id) => this.ids.get(id) ?? id));
  }
}

/** The audit events, without the number of their log entry. */
async function eventsOf({ base }: Side, query: string): Promise<object[]> {
  const { body } = await ask(`${base}/v1/audit?revision=1&limit=512${query}`, 'GET');
  return body.events.map((event: object) => ({ ...event, log_index: 0 }));
}

async function compare(t: Test, alone: Side, batched: Side): Promise<void> {
  const sessions = [];
  const isSharded = alone.audits.length > 1;
  for (const [request_id, query] of Object.entries({
    first: '',
    second: '',
    far: isSharded ? '?shard=a' : '',
  })) {
    const open = ({ base }: Side) => ask(`${base}/v1/sessions${query}`, 'POST', { request_id });
    sessions.push((await open(alone)).body);
    t.strictSame((await open(batched)).body, sessions.at(-1), 'both sides draw the same ids');
  }
  const script = new Script(sessions);
  const twins = new Twins();
  const outcomes = new Set<string>();
  let far: Item = { release: { lease_id: `${UNKNOWN_ID}01` } };
  for (const [round, steps] of fc.sample(ROUND, ROUNDS).entries()) {
    // Items for another shard reach it in no fixed order, so a round has only one.
    const requests = [...script.itemsOf(steps), ...(isSharded ? [far] : [])];
    if (requests.length === 0) continue;
    const wanted = [];
    const secret = round % 4 === 0 ? undefined : sessions[0].secret;
    for (const item of requests) {
      wanted.push(
        await askAlone(alone.base, { ...item, session_secret: item.session_secret ?? secret }),
      );
    }
    const batch = twins.translate({ requests });
    const { results, statuses } = (await ask(`${batched.base}/v1/batch`, 'POST', batch, secret))
      .body;
    for (const [at, { body }] of wanted.entries()) twins.learn(body.lease_id, results[at].lease_id);
    const found = requests.map((_, at) => ({ status: statuses[at], body: results[at] }));
    const translated = twins.translate(wanted).map(comparable);
    for (const [at, { body }] of wanted.entries()) {
      const isEndedLater = requests
        .slice(at)
        .some(({ release }) => release?.lease_id === body.lease_id);
      const isRefused = body.replay && body.held && found[at]?.body.error?.code === 'STALE_LEASE';
      if (isEndedLater && isRefused) found[at] = translated[at]!;
    }
    if (!t.strictSame(found.map(comparable), translated, `round ${round}`)) return;
    const { session_id, secret: session_secret } = sessions[2];
    const wait = round % 4 < 2 && { session_id, wait_ms: LONG_MS, answer_queued: true };
    far = {
      acquire: { name: `a/${round % 5}`, request_id: `far${round}`, ...wait },
      session_secret,
    };
    for (const { status, body } of wanted) {
      outcomes.add(body.error?.code ?? `${status}${body.replay ? ' replay' : ''}`);
      if (body.held && body.shard === 'a' && round % 3 === 0)
        far = { release: { lease_id: body.lease_id } };
      else if (body.held && body.shard !== 'a') script.leases.push(body.lease_id);
    }
  }
  for (const query of alone.audits) {
    const events = await eventsOf(alone, query);
    t.ok(events.length >= ROUNDS / 2 && events.length < 512, 'one page has all events');
    t.strictSame(
      await eventsOf(batched, query),
      twins.translate(events),
      'the events are the same',
    );
  }
  // A replayed grant counts under either status.
  const counted = ({ answered }: Side) =>
    answered.map((each) => each.replace(/(acquire.*)410/, (_, route) => `${route}200`)).sort();
  t.strictSame(counted(batched), counted(alone), 'the metrics count the same');
  const usual = ['200', '200 replay', '202', 'LOCK_BUSY', 'BAD_REQUEST', 'UNAUTHENTICATED'];
  t.strictSame(
    usual.filter((each) => !outcomes.has(each)),
    [],
    'each usual outcome was compared',
  );
}

t.test('an item has the result, the events and the metric of the request alone', async (t) => {
  await compare(t, await directSide(t), await directSide(t));
});

t.test('with shards too', async (t) => {
  await compare(t, await shardedSide(t), await shardedSide(t));
});
