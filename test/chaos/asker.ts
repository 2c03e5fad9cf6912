/**
 * Retries one operation with the same request id, on any node and sometimes twice at once, until
 * one cluster decides it. Every decided reply is recorded, including that of a duplicate, and so
 * is the number of requests whose outcome nobody learned.
 */
import type { Prng } from '../../src/collections/prng.js';
import { CommandKind } from '../../src/schema/commands.js';
import { ErrorCode, OutcomeCode } from '../../src/schema/errors.js';
import { Reply } from '../../src/wire/client/reply-decoder.js';
import type { PackValue } from '../../src/wire/msgpack/writer.js';
import {
  type Login,
  RawConnection,
  type RawRequest,
} from '../cluster/acceptance/raw-connection.js';
import type { Operation } from '../sim/history.js';
import { answerOf, type SessionKey } from '../sim/sim-call.js';
import type { Reply as WireReply } from '../sim/sim-client.js';

const US_PER_MS = 1_000;
const TRY_MS = 3_000;
const CONNECT_MS = 1_000;
const RETRY_MS = 30;
/** One sending in so many carries the request twice. */
const TWICE_IN = 15;
/** Every so manyth sending ends within its frame; the first early, for short runs. */
const CUT_IN = 100;
const CUT_FIRST = 3;

export function nowUs(): number {
  return Math.round(performance.now() * US_PER_MS);
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** One operation, as it is sent each time. */
export interface Question {
  readonly command: number;
  readonly sent: readonly PackValue[];
  readonly operation: Operation;
  /** The session that it names: it is attached wherever this is sent. */
  readonly session: SessionKey | null;
  /** The shard of its session or lease. Null: whichever owns the name. */
  readonly shard: number | null;
  /** True: the caller abandons it at the first unknown outcome. */
  readonly isImpatient: boolean;
}

/** One cluster. */
export interface Destination {
  readonly shard: number;
  readonly endpoints: readonly string[];
  readonly login: Login | undefined;
}

/** What an impatient caller is left with. */
const UNKNOWN = new Reply(0, ErrorCode.UnknownOutcome, -1, false, [], '', -1);

/** The form in which the simulated clients read replies. */
function wireForm(reply: Reply): WireReply {
  const { correlation, code, clusterTimeMs, isReplay, fields } = reply;
  const time = clusterTimeMs < 0 ? null : clusterTimeMs;
  const isRefusal = code >= OutcomeCode.LockBusy;
  return [correlation, code, time, isReplay, ...(isRefusal ? [null, null] : []), ...fields];
}

export class Asker {
  /** Requests that were sent twice at once. */
  twice = 0;
  /** Requests that were cut within their frame. */
  cut = 0;
  /** True: it ignores redirections, and asks whichever node it reaches for a relay. */
  usesRelays = false;
  /** Results that came over a relay. */
  relayed = 0;
  private sendings = 0;
  private isGivenUp = false;
  private connection: RawConnection | null = null;
  private opening: Promise<RawConnection> | null = null;
  private endpoint: number;
  /** The sessions attached to the connection. */
  private readonly attached = new Set<SessionKey>();
  private readonly endpoints: readonly string[];

  constructor(
    private readonly destination: Destination,
    private readonly prng: Prng,
  ) {
    this.endpoints = destination.endpoints;
    this.endpoint = prng.below(this.endpoints.length);
  }

  /** Asks until it is decided; for ever undecided behind giveUp(). */
  async ask(question: Question): Promise<Reply> {
    while (!this.isGivenUp) {
      const reply = await this.attempt(question);
      if (reply !== null) return reply;
      if (question.isImpatient && (question.operation.unanswered ?? 0) > 0) {
        question.operation.isAbandoned = true;
        return UNKNOWN;
      }
      await pause(RETRY_MS);
    }
    return new Promise(() => undefined);
  }

  /** The cluster is gone: nothing is asked any more. */
  giveUp(): void {
    this.isGivenUp = true;
    this.breakConnection();
  }

  /** The next connection leads to another node than `other` is at. */
  turnAwayFrom(other: Asker): void {
    this.breakConnection();
    const { length } = this.endpoints;
    this.endpoint = (other.endpoint + 1 + this.prng.below(length - 1)) % length;
  }

  /** Breaks the connection, whatever is on its way. */
  breakConnection(): void {
    this.connection?.close();
    this.connection = null;
  }

  /** One sending. Null: not decided. */
  private async attempt(question: Question): Promise<Reply | null> {
    const { operation, session } = question;
    let connection: RawConnection | null = null;
    try {
      connection = await this.connected();
      if (session !== null && !this.attached.has(session)) await this.attach(connection, session);
      this.sendings += 1;
      if (this.sendings % CUT_IN === CUT_FIRST && connection.isOpen) {
        this.cut += 1;
        connection.cut(question.sent, (frameBytes) => 1 + this.prng.below(frameBytes - 1));
        return null;
      }
      const isTwice = operation.id !== '' && this.prng.below(TWICE_IN) === 0;
      const requests = [this.send(connection, question)];
      if (isTwice) {
        this.twice += 1;
        requests.push(this.send(connection, question));
      }
      const firsts = Promise.any(requests.map(({ first }) => first));
      const first = await withTimeout(firsts, TRY_MS + 1_000);
      if (first.code !== OutcomeCode.Queued) return this.judged(first, connection);
      const finals = Promise.any(requests.map(({ final }) => final));
      const final = await withTimeout(finals, operation.waitMs + TRY_MS);
      return this.judged(final, connection);
    } catch {
      // Broken, refused or silent: the next attempt goes elsewhere, by the same id.
      if (connection === this.connection) this.goTo(this.prng.below(this.endpoints.length));
      return null;
    }
  }

  private send(connection: RawConnection, question: Question): RawRequest {
    const { command, sent, operation } = question;
    const { shard } = this.destination;
    let noted: Reply | null = null;
    const note = (reply: Reply): void => {
      const isNews = reply !== noted; // a final reply is the first one too where nobody waits
      noted = reply;
      if (!isNews || reply.clusterTimeMs < 0) return;
      // A redirection is no result, unless it is stored under a sequence.
      if (reply.code === OutcomeCode.WrongShard && question.shard === null) return;
      operation.answers.push({ ...answerOf(command, wireForm(reply), nowUs()), shard });
    };
    const countOpen = (change: number): void => {
      operation.unanswered = (operation.unanswered ?? 0) + change;
    };
    countOpen(1);
    const request = connection.request(sent, TRY_MS);
    const isLost = (): void => undefined; // whoever awaits it asks again
    request.first.then(note, isLost);
    request.final.then((reply) => {
      note(reply);
      if (reply.code !== ErrorCode.UnknownOutcome) countOpen(-1);
    }, isLost);
    return request;
  }

  private async attach(connection: RawConnection, session: SessionKey): Promise<void> {
    const { id, secret } = session;
    const attach = connection.call([CommandKind.SessionAttach, id, secret], TRY_MS);
    const reply = await withTimeout(attach, TRY_MS + 1_000);
    const { code } = reply;
    // Of a session that is over it is told by whoever names it.
    const isDone = code === OutcomeCode.Ok || code === OutcomeCode.SessionExpired;
    if (!isDone) {
      this.judged(reply, connection);
      throw new Error(`attach was answered ${code}`);
    }
    if (connection === this.connection) this.attached.add(session);
  }

  private judged(reply: Reply, connection: RawConnection): Reply | null {
    if (reply.clusterTimeMs >= 0 && connection.isRelayed) this.relayed += 1;
    if (reply.clusterTimeMs >= 0 || reply.code === OutcomeCode.WrongShard) return reply;
    if (reply.code === OutcomeCode.Forbidden) this.attached.clear();
    if (reply.code === ErrorCode.NotLeader && connection === this.connection) {
      const at = this.endpoints.indexOf(String(reply.fields[1]));
      this.goTo(at >= 0 && !this.usesRelays ? at : this.prng.below(this.endpoints.length));
    }
    return null;
  }

  private goTo(endpoint: number): void {
    this.breakConnection();
    this.endpoint = endpoint;
  }

  private connected(): Promise<RawConnection> {
    if (this.connection?.isOpen === true) return Promise.resolve(this.connection);
    this.opening ??= this.open().finally(() => {
      this.opening = null;
    });
    return this.opening;
  }

  private async open(): Promise<RawConnection> {
    this.connection = null;
    const endpoint = this.endpoints[this.endpoint] as string;
    const opening = RawConnection.open(endpoint, this.destination.login, this.usesRelays);
    const connection = await withTimeout(opening, CONNECT_MS).catch((error: unknown) => {
      opening.then((late) => late.close()).catch(() => undefined);
      throw error;
    });
    this.attached.clear();
    this.connection = connection;
    return connection;
  }
}

async function withTimeout<T>(promise: Promise<T>, ms: number): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`no answer in ${ms} ms`)), ms);
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}
