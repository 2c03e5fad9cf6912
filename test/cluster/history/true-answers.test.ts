/**
 * Through failovers, a restart, crashed holders, a move between shards and replaced nodes, each
 * answer of the command, HTTP and the client equals the record of what happened, or names the gap.
 */
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { Prng } from '../../../src/collections/prng.js';
import type { PageJson } from '../../../src/views/history/page.js';
import type { SpanJson } from '../../../src/views/json-types.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { sized } from '../../repo/size.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { compact, NO_LOG_TAIL } from '../harness/compact.js';
import { HttpClient } from '../harness/http-client.js';
import { joiningWords } from '../harness/member-cli.js';
import { Sharded } from '../shards/sharded.js';
import { type Player, Record, type Recorded } from './record.js';

const NAMES = ['eu/a', 'eu/ab', 'us/a'];
const SUBJECTS = [{ name: 'eu/a' }, { name: 'us/a' }, { prefix: 'eu/' }, { prefix: '' }];
const PATIENT = ['--timeout', '60s'];

type Query = { readonly name?: string; readonly prefix?: string; since: number; until: number };
type Told = Pick<
  SpanJson,
  | 'kind'
  | 'name'
  | 'fencing_token'
  | 'client'
  | 'metadata'
  | 'start_ms'
  | 'end_ms'
  | 'cause'
  | 'is_estimated'
>;
type Answer = { spans: Told[]; gaps: { since_ms: number; until_ms: number; reason: string }[] };

function joined(pages: readonly PageJson<SpanJson>[]): Answer {
  return { spans: pages.flatMap(({ spans }) => spans), gaps: pages.flatMap(({ gaps }) => gaps) };
}

/** What is wrong with an answer. */
function faultsOf(record: Record, { name, prefix = '', since, until }: Query, answer: Answer) {
  const isWithin = (ms: number | null, between: Recorded['end']) =>
    between === null ? ms === null : ms !== null && between[0] <= ms && ms <= between[1];
  const left = record.spans
    .filter((span) => (name === undefined ? span.name.startsWith(prefix) : span.name === name))
    .filter(({ start, end }) => start[1] <= until && (end?.[0] ?? Infinity) >= since);
  const faults = answer.spans.flatMap((told) => {
    const at = left.findIndex(
      ({ kind, metadata }) => kind === told.kind && metadata === told.metadata,
    );
    const [span] = at < 0 ? [] : left.splice(at, 1);
    const isSame =
      span?.name === told.name && span.token === told.fencing_token && span.client === told.client;
    const isStart = told.is_estimated
      ? answer.gaps.length > 0 || told.start_ms < since
      : isWithin(told.start_ms, span?.start ?? null);
    const isEnd =
      isWithin(told.end_ms, span?.end ?? null) &&
      (span?.cause?.test(`${told.cause}`) ?? told.cause === null);
    return isSame && isStart && isEnd ? [] : `wrong: ${JSON.stringify([told, span])}`;
  });
  const isInGap = ({ start, end }: Recorded): boolean =>
    answer.gaps.some(
      (gap) =>
        Math.max(since, start[1]) >= gap.since_ms &&
        Math.min(until, end?.[0] ?? Infinity) <= gap.until_ms,
    );
  return [
    ...faults,
    ...left.filter((span) => !isInGap(span)).map((span) => `missing: ${JSON.stringify(span)}`),
  ];
}

class Play {
  readonly record = new Record();
  readonly players: Player[] = [];
  private readonly http = new HttpClient();
  private readonly random: Prng;

  constructor(
    private readonly t: Test,
    readonly shards: Sharded,
    seed: number,
  ) {
    this.random = new Prng(seed);
    t.teardown(() => this.http.close());
  }

  async begin(): Promise<void> {
    const { main } = this.shards;
    await this.http.learn(main.httpUrl(1));
    for (const label of ['billing-1', 'reports-2']) {
      const client = await connect({
        endpoints: main.endpoints,
        clientName: label,
        deadlineMs: 60_000,
      });
      this.t.teardown(() => client.close({ releaseAll: true }));
      this.players.push({ label, client });
    }
    await this.record.mark();
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.random.below(items.length)]!;
  }

  /** A scene on some lock, and then a contended one during which `fault` happens. */
  async act(fault: () => Promise<unknown>, name = this.pick(NAMES)): Promise<void> {
    const { record, players } = this;
    const [first, second] = this.pick([players, [...players].reverse()]) as [Player, Player];
    const other = this.pick(NAMES);
    await this.pick([
      async () => (await record.hold(first, other)).end(),
      () => record.timeOutAndForce(first, second, other),
    ])();
    await record.mark();
    await record.contend(first, second, name, fault);
    await record.mark();
  }

  /** Resolves with what the command says. */
  async replace(nodeId: number, by: number): Promise<string> {
    const { main } = this.shards;
    await compact(main);
    const words = [
      'member',
      'replace',
      `${nodeId}`,
      '--by',
      `${by}`,
      ...joiningWords(await main.join(by)),
    ];
    const { status, err } = await this.shards.run(...words, '--reason', 'a test', ...PATIENT);
    this.t.equal(status, 0, err);
    await main.forget(nodeId);
    await this.shards.json('shard', 'sync', ...PATIENT);
    return err;
  }

  /** Asks about random ranges through each interface. Resolves with the reasons of the gaps. */
  async check(what: string): Promise<string[]> {
    const { record } = this;
    await record.mark();
    const [faults, reasons] = [[] as string[], new Set<string>()];
    for (let round = 0; round < 12; round += 1) {
      const marks =
        round < 3
          ? [record.marks[0]!, record.marks.at(-1)!]
          : [this.pick(record.marks), this.pick(record.marks)];
      const subject = round < 3 ? { prefix: '' } : this.pick(SUBJECTS);
      const query = { ...subject, since: Math.min(...marks), until: Math.max(...marks) };
      const answer = await [this.viaCommand, this.viaHttp, this.viaClient][round % 3]!.call(
        this,
        query,
      );
      faults.push(...faultsOf(record, query, answer).map((fault) => `${round}: ${fault}`));
      for (const { reason } of answer.gaps) reasons.add(reason);
    }
    this.t.strictSame(faults, [], what);
    return [...reasons];
  }

  private async viaCommand({ name, prefix, since, until }: Query): Promise<Answer> {
    const range = ['--since', new Date(since).toJSON(), '--until', new Date(until).toJSON()];
    const subject = name === undefined ? [`--prefix=${prefix}`] : [name];
    const { status, out, err } = await this.shards.run(
      'history',
      ...subject,
      ...range,
      '--json',
      ...PATIENT,
    );
    const answer = joined(
      out
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line)),
    );
    this.t.equal(status, Number(answer.gaps.length > 0), err);
    return answer;
  }

  private async viaHttp(query: Query): Promise<Answer> {
    const { main } = this.shards;
    const url = `${main.httpUrl(this.pick(main.runningIds))}/v1/history`;
    const pages: PageJson<SpanJson>[] = [];
    for (let more: object | null = {}; more !== null; ) {
      const parameters = new URLSearchParams({ ...query, limit: 3, ...more } as never);
      const headers = { 'holdfast-deadline-ms': '60000' };
      const { status, json, text } = await this.http.get(`${url}?${parameters}`, { headers });
      if (status !== 200) throw new Error(text);
      pages.push(json);
      more = json.next_cursor && { cursor: json.next_cursor };
    }
    return joined(pages);
  }

  private async viaClient(query: Query): Promise<Answer> {
    const answer: Answer = { spans: [], gaps: [] };
    let after: string | null = null;
    do {
      const page = await this.pick(this.players).client.history({ ...query, limit: 5, after });
      for (const { token, startMs, endMs, isEstimated, metadata, ...rest } of page.spans) {
        const times = { start_ms: startMs, end_ms: endMs, is_estimated: isEstimated };
        answer.spans.push({
          ...rest,
          ...times,
          fencing_token: token,
          metadata: `${Buffer.from(metadata!)}`,
        });
      }
      for (const { sinceMs, untilMs, reason } of page.gaps)
        answer.gaps.push({ since_ms: sinceMs, until_ms: untilMs, reason });
      after = page.nextCursor as string | null;
    } while (after !== null);
    return answer;
  }
}

for (let seed = 1; seed <= sized(1, 5); seed += 1) {
  t.test(`seed ${seed}`, async (t) => {
    const shards = await Sharded.start({ test: t, nodes: 3, nodeArguments: () => NO_LOG_TAIL }, 1);
    await shards.add('s1', { nodes: 1 });
    const { main } = shards;
    const play = new Play(t, shards, seed);
    await play.begin();
    const { record } = play;
    const [billing] = play.players as [Player];
    await record.hold(billing, 'us/for-ever');
    await play.act(async () => {
      const leader = await main.leader();
      await main.kill(leader);
      await main.leaderOtherThan(leader);
      await main.restart(leader);
    }, 'eu/a');
    await record.crash(billing, main.endpointList, play.pick(NAMES));
    await record.mark();
    await play.act(async () => {
      await compact(main);
      for (const nodeId of main.runningIds) await main.kill(nodeId);
      await Promise.all(main.nodeIds.map((nodeId) => main.restart(nodeId)));
      await main.leader();
    });
    await shards.json('shard', 'move', 'eu/', '--to', 's1', ...PATIENT);
    await play.act(() => compact(shards.at('s1')), 'eu/a');
    await play.act(async () => t.notMatch(await play.replace(1, 4), 'warning'), 'us/a');
    t.strictSame(await play.check('a replaced node'), []);
    for (const _again of [1, 2, 3, 4]) {
      const { out, err } = await shards.run(
        'audit',
        '--shard',
        'main',
        '--prefix',
        'us/for',
        ...PATIENT,
      );
      matchExactly(
        t,
        [out, err],
        [/granted/, ''],
        'the audit stream begins with the oldest member’s',
      );
    }

    await main.kill(2);
    await main.kill(3);
    const alone = [
      'history',
      'us/a',
      '--shard',
      'main',
      '--endpoints',
      main.endpoint(4),
      ...PATIENT,
    ];
    const { status, out, err: failure } = await runInProcess(alone);
    t.equal(status, 1, failure);
    t.match(out, /unknown from .*: only members that did not answer may have it: node . \(/);
    await Promise.all([main.restart(2), main.restart(3)]);
    const ids = await Promise.all(
      [[], ['--shard', 's1']].map(async (words) => {
        const { out } = await shards.run('history', 'eu/a', '--json', ...words, ...PATIENT);
        return out.match(/"session_id":"\w{34}"/g);
      }),
    );
    t.ok(ids[0]);
    t.strictSame(ids[1], ids[0], 'an id names its shard, also with --shard');

    await play.replace(2, 5);
    await main.kill(3);
    const [to, checkpoint] = ['events', 'checkpoint'].map((name) => `${main.directory}/${name}`);
    const send = ['audit', 'send', '--once', '--to', to!, '--checkpoint', checkpoint!];
    const sent = await shards.run(...send, '--shard', 'main', ...PATIENT);
    matchExactly(t, sent, { status: 69, err: /may be on node 3.*--skip-lost/ });
    await main.restart(3);
    t.match(
      await play.replace(3, 6),
      /warning: only node 3 has the history from revision 1 \(20.*Z\) until/,
    );
    await play.act(async () => undefined);
    t.strictSame(await play.check('all nodes replaced'), ['not_retained']);
    const { err } = await shards.run('audit', '--shard', 'main', '--prefix', 'none', ...PATIENT);
    t.match(
      err,
      /the audit stream begins at revision \d+, at 20.*Z; older events are not retained/,
    );
  });
}
