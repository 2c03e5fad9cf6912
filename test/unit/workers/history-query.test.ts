/**
 * Random queries, in small pages, of members with different snapshots, beginnings and damage. Each
 * answer has exactly the spans of the log, except where it names a gap.
 */
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { Prng } from '../../../src/collections/prng.js';
import type { Entry } from '../../../src/core/raft/message.js';
import type { SpanQuery } from '../../../src/replica/ports.js';
import { defaultSettings } from '../../../src/schema/settings.js';
import { historyDirectory } from '../../../src/storage/history/history-directory.js';
import { openLog } from '../../../src/storage/log/log.js';
import { listSegments, segmentDirectory } from '../../../src/storage/log/segment-files.js';
import { listSnapshots, snapshotPath } from '../../../src/storage/snapshots/snapshot-directory.js';
import {
  type Members,
  readFromMembers,
  type Subject,
} from '../../../src/views/history/member-pages.js';
import {
  type AnySpan,
  cursorText,
  firstCursor,
  type GapJson,
  readCursor,
} from '../../../src/views/history/page.js';
import { stampOf, wallTimeOf } from '../../../src/wire/disk/entry.js';
import { HistoryBases } from '../../../src/workers/history-bases.js';
import { QueryRunner } from '../../../src/workers/history-query/query-runner.js';
import { LogDriver } from '../../conformance/log-driver.js';
import { sized } from '../../repo/size.js';
import { type PairedSpan, pairEvents, tokenOf } from '../../sim/checkers/spans.js';
import { compactTo, flipAt } from '../storage/scrub/scrub-fixture.js';
import { CLUSTER_ID } from '../storage/snapshots/snapshot-maker.js';
import { NAMES, randomPast } from './random-past.js';

const UTF8 = new TextEncoder();

/** A data directory with a snapshot every `every` entries, and what a node would answer from it. */
class Member {
  private readonly runner: QueryRunner;
  private jobKey = '';

  constructor(
    readonly directory: string,
    private readonly log: readonly Entry[],
  ) {
    const source = { dataDirectory: directory, clusterId: CLUSTER_ID, settings: defaultSettings() };
    this.runner = new QueryRunner(new HistoryBases(source), 0);
  }

  async write(t: Test, every: number): Promise<this> {
    const { directory: dataDirectory } = this;
    const { log, state } = await openLog({ directory: dataDirectory, nodeId: 1, onFatal: t.fail });
    const driver = new LogDriver({ log, state, setEvents: log.setEvents.bind(log) });
    for (let at = 0; at < this.log.length; at += every) {
      await driver.append({ entries: this.log.slice(at, at + every) });
      await log.seal();
      const index = at + every;
      if (index < this.log.length)
        await compactTo(log, { dataDirectory, index, baseIndex: at }, -1, 2 ** 40);
    }
    await log.close();
    t.teardown(() => this.runner.forget());
    return this;
  }

  /** Removes segments of the history, by their positions. */
  lose(...positions: number[]): this {
    const history = historyDirectory(this.directory);
    const firsts = listSegments(history);
    for (const at of positions)
      fs.rmSync(segmentDirectory(history, firsts[at]!), { recursive: true });
    return this;
  }

  damageSnapshot(position: number): this {
    const history = historyDirectory(this.directory);
    const index = listSnapshots(history).reverse()[position]!;
    flipAt(path.join(snapshotPath(history, index), 'chunk-000000'), 20);
    return this;
  }

  answer(
    [, name, prefix, sinceMs, untilMs, revision, isOpen, skip, after, limit]: never[],
    forgets: boolean,
  ) {
    const position = { revision, is_open: isOpen, skip, after };
    const names = [UTF8.encode(name ?? prefix)];
    const query = {
      names,
      isPrefix: name === null,
      sinceMs,
      untilMs,
      position,
      shard: 0,
    } as unknown as SpanQuery;
    const { data, index } = this.log.at(-1)!;
    const end = {
      index,
      unsealed: [],
      offsetMs: wallTimeOf(data) - stampOf(data),
      isCurrent: true,
    };
    const head = !forgets && JSON.stringify(query) === this.jobKey ? null : end;
    const { part, goesOn } = this.runner.answer({ query, limit: Number(limit), head });
    this.jobKey = goesOn ? JSON.stringify({ ...query, position: part.next }) : '';
    return part;
  }
}

interface Query {
  readonly subject: Subject;
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** Now and then another query has taken the place of a member's job. */
async function ask(all: readonly Member[], query: Query, limit: number, random?: Prng) {
  let isBusy = false;
  const members: Members = {
    ids: all.map((_, at) => at + 1),
    ask: async (nodeId, operation) => {
      const part = all[nodeId - 1]!.answer(operation as never[], !isBusy && random?.below(4) === 0);
      isBusy = part.state === 'busy';
      return part;
    },
    ...{ failureOf: () => null, nowMs: () => Infinity, isLate: () => false },
  };
  const [spans, gaps]: [AnySpan[], GapJson[]] = [[], []];
  for (let text: string | null = cursorText(firstCursor(query)); text !== null; ) {
    const page = await readFromMembers(members, query.subject, readCursor(text)!, limit);
    if (page.spans.length > limit) throw new Error('a page exceeds its limit');
    spans.push(...page.spans);
    gaps.push(...page.gaps);
    text = page.next_cursor;
  }
  return { spans, gaps };
}

function overlaps({ first, last }: PairedSpan, sinceMs: number, untilMs: number): boolean {
  return first.stampMs <= untilMs && (last?.stampMs ?? Infinity) >= sinceMs;
}

/** What is wrong with an answer. A downgraded lease may show from its grant on. */
function faultsOf(
  all: readonly PairedSpan[],
  query: Query,
  answer: Awaited<ReturnType<typeof ask>>,
  isWhole: boolean,
): string[] {
  const { subject, sinceMs, untilMs } = query;
  const isChosen = (lock: string) =>
    'name' in subject ? lock === subject.name : lock.startsWith(subject.prefix);
  const left = all.filter((span) => isChosen(span.first.lock) && overlaps(span, sinceMs, untilMs));
  const faults = isWhole && answer.gaps.length > 0 ? ['a gap'] : [];
  for (const span of answer.spans) {
    const isUnknown = span['cause'] === 'unknown';
    const at = left.findIndex((each) => {
      const { kind, first, last } = each;
      const isDowngraded =
        first.kind === 19 &&
        span['revision'] !== first.revision &&
        Number(span['revision']) - first.token < NAMES.length;
      const isStart =
        span['revision'] === first.revision &&
        (span['is_estimated'] || span['start_ms'] === first.stampMs);
      const isEnd =
        isUnknown ||
        (span['end_ms'] === (last?.stampMs ?? null) && span['fencing_token'] === tokenOf(each));
      const isMode = (span['mode'] === 'shared') === (first.options?.mode === 1);
      return (
        span['kind'] === kind &&
        span['name'] === first.lock &&
        isMode &&
        isEnd &&
        (isStart || isDowngraded)
      );
    });
    // A span that was open where a gap begins may have ended before the range.
    const mayOverlap = isUnknown && Number(span['start_ms']) < sinceMs;
    if (
      (at < 0 && !mayOverlap) ||
      (isWhole && (isUnknown || span['is_estimated'])) ||
      !span['metadata']
    )
      faults.push(`wrong: ${JSON.stringify(span)}`);
    if (at >= 0) left.splice(at, 1);
  }
  const isInGap = ({ first, last }: PairedSpan) =>
    answer.gaps.some(
      (gap) =>
        Math.max(sinceMs, first.stampMs) >= gap.since_ms &&
        Math.min(untilMs, last?.stampMs ?? Infinity) <= gap.until_ms,
    );
  return [
    ...faults,
    ...left.filter((span) => !isInGap(span)).map((span) => `missing: ${JSON.stringify(span)}`),
  ];
}

for (let seed = 1; seed <= sized(1, 20); seed += 1) {
  t.test(`seed ${seed}`, async (t) => {
    const { log, events } = randomPast(seed);
    const spans = pairEvents(events);
    t.strictSame([...new Set(spans.map(({ kind }) => kind))].sort(), ['delay', 'hold', 'wait']);
    const root = t.testdir({});
    const member = (name: string, parts: number) =>
      new Member(path.join(root, name), log).write(t, Math.ceil(log.length / parts));
    const whole = (await member('whole', 5)).damageSnapshot(1);
    const [late, holed] = [
      (await member('late', 8)).lose(0, 1, 5),
      (await member('holed', 8)).lose(2, 3),
    ];
    const random = new Prng(seed);
    const timeAt = (): number =>
      events[1 + random.below(events.length - 1)]!.stampMs + random.below(3) - 1;
    const faults: string[] = [];
    let gapCount = 0;
    for (let round = 0; round < 30; round += 1) {
      const [sinceMs = 0, endMs = 0] = [timeAt(), timeAt()].sort((one, other) => one - other);
      const subject = [{ prefix: 'a/' }, { prefix: '' }, { name: 'a/1' }][round % 3]!;
      const query = { subject, sinceMs, untilMs: round % 4 === 0 ? sinceMs : endMs };
      for (const members of [[whole], [late, whole], [late], [late, holed]]) {
        const answer = await ask(members, query, 1 + random.below(40), random);
        gapCount += answer.gaps.length;
        const found = faultsOf(spans, query, answer, members[0] === whole);
        if (members.includes(whole) && answer.gaps.length > 0)
          found.push('a gap that a member could fill');
        faults.push(
          ...found.map((fault) => `${JSON.stringify(query)}, ${members.length} members: ${fault}`),
        );
      }
    }
    t.strictSame(faults.slice(0, 3), []);
    t.ok(gapCount > 0);
  });
}
