/**
 * Random queries, in small pages, of members with different snapshots, beginnings and damage. Each
 * answer has exactly the spans of the log, except where it names a gap.
 */
import path from 'node:path';
import t from 'tap';
import { Prng } from '../../../src/collections/prng.js';
import { sized } from '../../repo/size.js';
import { type PairedSpan, pairEvents, tokenOf } from '../../sim/checkers/spans.js';
import { ask, Member, type Query } from './history-members.js';
import { NAMES, randomPast } from './random-past.js';

function overlaps({ first, last }: PairedSpan, sinceMs: number, untilMs: number): boolean {
  return first.stampMs <= untilMs && (last?.stampMs ?? Infinity) >= sinceMs;
}

/** What is wrong with an answer. A downgraded lease may show from its grant on, as an estimate. */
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
        span['is_estimated'] &&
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
      (isWhole && (isUnknown || (span['is_estimated'] && left[at]?.first.kind !== 19))) ||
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
    const member = (name: string, parts: number) => {
      const every = Math.ceil(log.length / parts);
      const snapshots = Array.from({ length: parts - 1 }, (_, at) => (at + 1) * every);
      return new Member(path.join(root, name), log).write(t, snapshots);
    };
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
