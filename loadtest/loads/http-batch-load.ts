/**
 * Acquires and releases with `POST /v1/batch`, and checks every result. A connection sends a batch
 * of acquires and then a batch of their releases. Its meter counts operations, not requests.
 */
import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import { Meter } from '../meters/meter.js';
import { type HttpSession, openSession, post } from './http-callers.js';
import { type Connection, codeIn, type HttpLoad, type OpenConnection } from './http-load.js';
import { LEASE_TTL_MS } from './load.js';

interface Result {
  readonly lease_id?: string;
  readonly fencing_token?: number;
  readonly released?: boolean;
  readonly replay?: boolean;
}

class BatchConnection implements Connection {
  kind = 0;
  count = 0;
  private beganMs = 0;
  private lastToken = 0;
  private leases: string[] = [];
  private sequence = 0;

  constructor(
    private readonly load: HttpLoad,
    private readonly host: string,
    private readonly session: HttpSession,
    private readonly size: number,
    private readonly hasSequences: boolean,
  ) {}

  next(): string {
    const { load, leases, session } = this;
    this.beganMs = performance.now();
    this.kind = leases.length > 0 ? CommandKind.Release : CommandKind.Acquire;
    this.count = leases.length || this.size;
    let items = '';
    for (let at = 0; at < this.count; at += 1) {
      load.meter.onSent(this.kind);
      if (at > 0) items += ',';
      items +=
        leases.length > 0
          ? `{"release":{"lease_id":"${leases[at]}"}}`
          : `{"acquire":{"name":"${load.nextName()}","ttl_ms":${LEASE_TTL_MS},` +
            `"session_id":"${session.id}",${this.nextId(at === 0)}}}`;
    }
    return post(this.host, '/v1/batch', `{"requests":[${items}]}`, session.header);
  }

  answer(_status: number, text: string): void {
    const { kind, count, load } = this;
    const latencyMs = performance.now() - this.beganMs;
    const { results = [], statuses = [] } = JSON.parse(text) as {
      results?: Result[];
      statuses?: number[];
    };
    const earlierToken = this.lastToken;
    this.kind = 0;
    this.leases = [];
    for (let at = 0; at < count; at += 1) {
      const result = results[at];
      const isServed = statuses[at] === 200;
      const code = isServed ? OutcomeCode.Ok : codeIn(result ? JSON.stringify(result) : text);
      load.meter.onAnswer(kind, code, latencyMs);
      if (!isServed || this.take(kind, result ?? {}, earlierToken)) continue;
      load.meter.onWrong(`${Meter.kindName(kind)} was answered ${JSON.stringify(result)}`);
    }
  }

  close(): Promise<void> {
    return this.session.close();
  }

  /** The first item of a batch acknowledges all earlier batches. */
  private nextId(isFirst: boolean): string {
    if (!this.hasSequences) return `"request_id":"${this.session.nextKey()}"`;
    const acknowledged = isFirst ? `,"acknowledged":[${this.sequence}]` : '';
    this.sequence += 1;
    return `"sequence":${this.sequence}${acknowledged}`;
  }

  /** Returns false for a result that cannot be right. */
  private take(kind: number, result: Result, earlierToken: number): boolean {
    if (kind === CommandKind.Release) return result.released === true;
    const { lease_id: lease = '', fencing_token: token = 0, replay } = result;
    this.leases.push(lease);
    this.lastToken = Math.max(this.lastToken, token);
    return token > earlierToken && replay === false;
  }
}

/** Each connection has a session, and sends batches of `size` items. */
export function batchConnections(
  size: number,
  sessionTtlMs: number,
  hasSequences: boolean,
): OpenConnection {
  return async (host, load) => {
    const session = await openSession(host, load.meter, sessionTtlMs);
    return new BatchConnection(load, host, session, size, hasSequences);
  };
}
