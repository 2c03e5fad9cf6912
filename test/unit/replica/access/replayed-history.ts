/** The history of a LoneLeader. It replays the log, and answers when the test tells it to. */
import { LockMachine } from '../../../../src/core/locks/lock-machine.js';
import { hasPrefix } from '../../../../src/replica/connections/rights.js';
import type { HistoryPort, HistoryRequest, SpanRequest } from '../../../../src/replica/ports.js';
import { Replayer } from '../../../../src/replica/snapshot/replay.js';
import { defaultSettings } from '../../../../src/schema/settings.js';
import type { AuditRow } from '../../../../src/wire/client/audit.js';
import { AuditRows } from '../../../../src/wire/client/audit-rows.js';
import { spansIn } from '../../../sim/checkers/memory-bases.js';
import type { LoneLeader } from './lone-leader.js';

export class ReplayedHistory implements HistoryPort {
  oldestRevision = 1;
  readonly requests: HistoryRequest[] = [];
  readonly queries: SpanRequest[] = [];
  private readonly machine = LockMachine.forWorker(defaultSettings(), new Uint32Array(4));
  private readonly events: { revision: number; name: Uint8Array; row: AuditRow }[] = [];

  read(request: HistoryRequest): void {
    this.requests.push(request);
  }

  findSpans(request: SpanRequest): void {
    this.queries.push(request);
  }

  /** Answers the query that is under way, if there is one. */
  answerQuery({ log, replica }: LoneLeader): void {
    const request = this.queries.shift();
    const entries = request && log.map(({ data }) => data);
    if (request && entries) replica.onSpans(spansIn(entries, request));
  }

  /** Answers requests until the node makes no more. Returns their number. */
  answer(node: LoneLeader): number {
    for (let count = 0; ; count += 1) {
      node.settle();
      const request = this.requests.shift();
      if (request === undefined) return count;
      const { readId, from, prefix, within = [prefix], limit } = request;
      this.replay(node, request.appliedIndex);
      const found = this.events.filter(({ revision, name }) => {
        const isNamed = hasPrefix(name, prefix) && within.some((each) => hasPrefix(name, each));
        return revision >= from && isNamed;
      });
      const rows = found.slice(0, limit).map(({ row }) => row);
      const next = found[limit]?.revision ?? this.machine.revision + 1;
      node.replica.onHistory(readId, { rows, next });
    }
  }

  private replay({ log }: LoneLeader, toIndex: number): void {
    const { machine } = this;
    const [replayer, rows] = [new Replayer(machine), new AuditRows()];
    for (const { index, data } of log.slice(machine.appliedIndex, toIndex)) {
      replayer.apply(index, data);
      rows.open(index, data);
      for (let at = 0; at < machine.events.count; at += 1) {
        const event = machine.events.at(at);
        const name = machine.eventName(event);
        this.events.push({ revision: event.revision, name, row: rows.row(event, name) });
      }
    }
  }
}
