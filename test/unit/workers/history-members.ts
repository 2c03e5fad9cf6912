/** Members that answer history queries from real files, without a node around them. */
import fs from 'node:fs';
import path from 'node:path';
import type { Test } from 'tap';
import type { Prng } from '../../../src/collections/prng.js';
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
import { compactTo, flipAt } from '../storage/scrub/scrub-fixture.js';
import { CLUSTER_ID } from '../storage/snapshots/snapshot-maker.js';

const UTF8 = new TextEncoder();

/** A data directory with snapshots at some indexes, and what a node would answer from it. */
export class Member {
  private readonly runner: QueryRunner;
  private jobKey = '';

  constructor(
    readonly directory: string,
    private readonly log: readonly Entry[],
  ) {
    const source = { dataDirectory: directory, clusterId: CLUSTER_ID, settings: defaultSettings() };
    this.runner = new QueryRunner(new HistoryBases(source), 0);
  }

  async write(t: Test, snapshots: readonly number[]): Promise<this> {
    const { directory: dataDirectory } = this;
    const { log, state } = await openLog({ directory: dataDirectory, nodeId: 1, onFatal: t.fail });
    const driver = new LogDriver({ log, state, setEvents: log.setEvents.bind(log) });
    let at = 0;
    for (const index of new Set([...snapshots, this.log.length])) {
      await driver.append({ entries: this.log.slice(at, index) });
      await log.seal();
      if (snapshots.includes(index))
        await compactTo(log, { dataDirectory, index, baseIndex: at }, -1, 2 ** 40);
      at = index;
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
    [, name, prefix, sinceMs, untilMs, revision, isOpen, skip, after, scope, job, limit]: never[],
    forgets: boolean,
  ) {
    const position = { revision, is_open: isOpen, skip, after, scope, job };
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

export interface Query {
  readonly subject: Subject;
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** Now and then another query has taken the place of a member's job. */
export async function ask(
  all: readonly Member[],
  query: Query,
  limit: number,
  random?: Pick<Prng, 'below'>,
) {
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
