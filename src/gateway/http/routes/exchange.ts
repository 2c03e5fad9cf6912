/**
 * One HTTP request to the shard: attaches its session, sends the operation, and handles timeouts
 * and disconnects. The operation is resent only if the leader has dropped the attachment, in which
 * case it was rejected before it reached the log.
 */

import { Commands, mayNarrow } from '../../../schema/commands.js';
import { ErrorCode } from '../../../schema/errors.js';
import { hexOf, type Json } from '../../../views/event-json.js';
import { otherPartsOf, sessionLeasesOf } from '../../../views/inventory-json.js';
import { listAt, listedLockJson } from '../../../views/lock-json.js';
import { pendingText, unconfirmedText } from '../../../views/sync-status.js';
import { operationOf } from '../../../wire/client/encode.js';
import type { Reply } from '../../../wire/client/reply-decoder.js';
import type { PackValue } from '../../../wire/msgpack/writer.js';
import { FORWARD_SLACK_MS } from '../../limits.js';
import type { Caller, Upstream } from '../../upstream/upstream.js';
import { fastResponse } from '../api/fast-response.js';
import { type Asked, answerOf } from '../api/responses.js';
import type { Route } from '../api/route.js';
import {
  answerError,
  answerJson,
  answerJsonText,
  answerRefusal,
  type NodeInfo,
} from '../requests/answer.js';
import { guarded } from '../requests/guarded-caller.js';
import type { Headers, HttpCall } from '../requests/http-call.js';
import type { Lacking } from './await-shards.js';

/** The answer of a take-over asks for no further page of leases once it has this many. */
const TAKE_OVER_LEASES_MAX = 10_000;
const ACCEPTED = 202;

/** A session and its secret, as bytes and in lower-case hexadecimal. */
export interface NamedSession {
  readonly id: Uint8Array;
  readonly secret: Uint8Array;
  readonly idText: string;
  readonly secretText: string;
}

/** The operation that an exchange forwards. */
export interface ForwardedRequest {
  readonly route: Route;
  readonly operation: readonly PackValue[];
  readonly asked: Asked;
  readonly deadlineMs: number;
  readonly waitMs: number;
  /** True if a wait is answered at once, because its result goes to the session's stream. */
  readonly answersQueued: boolean;
  /** The session that the operation names, with its secret; null for none. */
  readonly session: NamedSession | null;
  /** Further headers of a successful answer. */
  readonly headers?: Headers | undefined;
  /** For a change that shards pass on: resolves with those that do not have it yet. */
  readonly awaitShards?: ((reply: Reply) => Promise<Lacking>) | undefined;
}

/** The members of a grant that an explanation of its lease brings up to date. */
function leaseNowOf({ code, fields, clusterTimeMs }: Reply): Json {
  // WRONG_SHARD means that the lease has ended, since only a lock without holders moves (I13).
  if (code !== ErrorCode.Ok) return { held: code === ErrorCode.WrongShard ? false : null };
  const [state, , token, deadline] = listAt(fields, 3);
  if (state !== 'held') return { held: false };
  return {
    held: true,
    fencing_token: token,
    // The read follows the retry's log entry, so the caller may count this from sending the retry.
    expires_in_ms: Math.max(0, Number(deadline) - clusterTimeMs),
    mode: listedLockJson(fields[0], clusterTimeMs)['mode'],
  };
}

export class Exchange implements Caller {
  private correlation = 0;
  /** The queue ticket; 0 while not queued. */
  private ticket = 0;
  private hasAttachedAgain = false;

  constructor(
    private readonly call: HttpCall,
    private readonly upstream: Upstream,
    private readonly forwarded: ForwardedRequest,
    /** Returns the current node and leader ids. */
    private readonly nodeInfo: () => NodeInfo,
    /** Called once with the status, or 0 if the client disconnected. */
    private readonly onDone: (status: number) => void,
  ) {}

  start(): void {
    this.call.onGone = () => this.onGone();
    const { session } = this.forwarded;
    if (session === null || this.upstream.isAttached(session.idText, session.secretText)) {
      this.send();
    } else {
      this.attach();
    }
  }

  /** Takes the place of `start` for an operation that has been sent already. */
  adopt(correlation: number): void {
    this.correlation = correlation;
  }

  onReply(reply: Reply): void {
    if (reply.code === ErrorCode.Queued) {
      this.onQueued(reply);
      return;
    }
    if (reply.code === ErrorCode.Forbidden && this.forwarded.session !== null) {
      this.upstream.forgetAttached(this.forwarded.session.idText);
      if (!this.hasAttachedAgain) {
        this.hasAttachedAgain = true;
        this.attach();
        return;
      }
    }
    this.answer(reply);
  }

  onLost(mayHaveTakenEffect: boolean): void {
    const { route, asked } = this.forwarded;
    const named = asked.key === '' ? {} : { request_id: asked.key };
    const isRead = route.kind === 'read';
    if (mayHaveTakenEffect && !isRead) {
      const message = 'the leader was lost before it answered: retry with the same request id';
      this.done(answerError(this.call, this.nodeInfo(), ErrorCode.UnknownOutcome, message, named));
      return;
    }
    const message = 'the leader cannot be reached';
    this.done(answerError(this.call, this.nodeInfo(), ErrorCode.NotLeader, message, named));
  }

  private onQueued({ fields: [place = 0, ahead = 0], clusterTimeMs }: Reply): void {
    const { call, forwarded } = this;
    if (this.ticket === 0 && !forwarded.answersQueued) call.beginWait();
    this.ticket = Number(place);
    if (call.isGone) this.abandon(0);
    else if (forwarded.answersQueued) {
      const named = {
        request_id: forwarded.asked.key,
        cluster_time: clusterTimeMs,
        ...call.sequenced,
      };
      answerJson(call, this.nodeInfo(), ACCEPTED, { queued: true, place, ahead, ...named });
      // The session keeps the wait alive.
      this.abandon(ACCEPTED);
    }
  }

  private send(): void {
    const { operation, deadlineMs, waitMs } = this.forwarded;
    this.correlation = this.upstream.send(
      operation,
      deadlineMs,
      waitMs,
      FORWARD_SLACK_MS,
      guarded(this.call, this),
    );
  }

  private attach(): void {
    const { session, deadlineMs } = this.forwarded;
    if (session === null) return;
    const { id, secret } = session;
    const operation = operationOf(Commands.SessionAttach, { session: id, secret });
    const caller: Caller = {
      onReply: (reply) => {
        if (this.call.isGone) {
          this.done(0);
        } else if (reply.code === ErrorCode.Ok) {
          this.upstream.noteAttached(session.idText, session.secretText);
          this.send();
        } else {
          this.answer(reply);
        }
      },
      // The operation itself was not sent yet, so it had no effect.
      onLost: () => this.onLost(false),
    };
    this.upstream.send(operation, deadlineMs, 0, FORWARD_SLACK_MS, guarded(this.call, caller));
  }

  private answer(reply: Reply): void {
    const { call, forwarded } = this;
    const { route, asked } = forwarded;
    this.noteSession(reply);
    if (call.isOver) {
      this.done(0);
      return;
    }
    if (reply.code !== ErrorCode.Ok) {
      const named = asked.key === '' ? {} : { request_id: asked.key };
      const names = asked.more?.['names'] as readonly string[] | undefined;
      this.done(answerRefusal(call, this.nodeInfo(), reply, named, names));
      return;
    }
    const text = fastResponse(route, reply, asked);
    if (text !== null) {
      answerJsonText(call, this.nodeInfo(), 200, text);
      this.done(200);
      return;
    }
    const body = answerOf(route, reply, asked);
    if (route.command === Commands.SessionTakeOver) this.readLeases(reply, body, [], 0);
    else if (forwarded.awaitShards) {
      forwarded
        .awaitShards(reply)
        .then((lacking) => this.concludeChange(body, lacking))
        .catch(call.onError);
    } else if (route.answer !== 'Grant') this.succeed(body);
    else if (reply.isReplay) this.checkHeld(body, reply.fields[0] as Uint8Array);
    else this.succeed({ ...body, held: true });
  }

  private succeed(body: Json): void {
    answerJson(this.call, this.nodeInfo(), 200, body, this.forwarded.headers);
    this.done(200);
  }

  /** A change that can take access away is not complete while a shard lacks it. */
  private concludeChange(body: Json, { shards, isPending }: Lacking): void {
    const { call, forwarded } = this;
    const pending = shards.length > 0 && { pending_shards: shards };
    if (call.isOver) this.done(0);
    else if (pending && mayNarrow(forwarded.route.command?.number ?? 0)) {
      const detail = { ...pending, request_id: forwarded.asked.key };
      const code = ErrorCode.UnknownOutcome;
      const message = isPending ? pendingText(shards) : unconfirmedText(shards);
      this.done(answerError(call, this.nodeInfo(), code, message, detail));
    } else this.succeed({ ...body, ...pending });
  }

  /** A replayed grant's lease may have ended or changed its mode, so read it linearizably. */
  private checkHeld(grant: Json, lease: Uint8Array): void {
    const { asked, deadlineMs, session } = this.forwarded;
    const finish = (now: Json): void => {
      if (this.call.isOver) this.done(0);
      // A client with a session renews each replayed grant, and so finds out if the lease ended.
      else if (now['held'] === true || session !== null) this.succeed({ ...grant, ...now });
      else this.refuseReplay(now['held'] === false);
    };
    const caller: Caller = {
      onReply: (reply) => finish(leaseNowOf(reply)),
      onLost: () => finish({ held: null }),
    };
    this.ticket = 0;
    const operation = operationOf(Commands.Explain, { name: asked.subject, lease });
    this.upstream.send(operation, deadlineMs, 0, FORWARD_SLACK_MS, guarded(this.call, caller));
  }

  /** Refuses a replayed grant whose lease may have ended: callers take 200 to mean it is held. */
  private refuseReplay(hasEnded: boolean): void {
    const [code, what] = hasEnded
      ? [ErrorCode.StaleLease, 'has ended; acquire again with a new request id']
      : [ErrorCode.UnknownOutcome, 'could not be checked; retry with the same request id'];
    const message = `this request was granted before, but its lease ${what}`;
    const named = { request_id: this.forwarded.asked.key };
    this.done(answerError(this.call, this.nodeInfo(), code, message, named));
  }

  /**
   * Adds the new session's leases to the answer of a take-over. The answer has the only copy of the
   * new secret, so it is sent even if a read fails, with the token from which to continue.
   */
  private readLeases(taken: Reply, body: Json, leases: Json[], afterToken: number): void {
    const finish = (nextToken: number | null, known: Json = body): void => {
      if (this.call.isOver) this.done(0);
      else this.succeed({ ...known, leases, next_token: nextToken });
    };
    const onReply = (page: Reply): void => {
      if (page.code !== ErrorCode.Ok) {
        finish(page.code === ErrorCode.SessionExpired ? null : afterToken);
        return;
      }
      leases.push(...sessionLeasesOf(page));
      const [next, known] = [page.fields[1], { ...body, ...otherPartsOf(page) }];
      if (typeof next !== 'number') finish(null, known);
      else if (leases.length >= TAKE_OVER_LEASES_MAX || this.call.isOver) finish(next, known);
      else this.readLeases(taken, known, leases, next);
    };
    const [session, secret] = taken.fields as [Uint8Array, Uint8Array];
    const operation = operationOf(Commands.SessionLeases, { session, secret, afterToken });
    const caller = guarded(this.call, { onReply, onLost: () => finish(afterToken) });
    this.upstream.send(operation, this.forwarded.deadlineMs, 0, FORWARD_SLACK_MS, caller);
  }

  /** Records that a newly opened session is attached, and forgets a closed one. */
  private noteSession(reply: Reply): void {
    if (reply.code !== ErrorCode.Ok) return;
    const { route, session } = this.forwarded;
    if (route.id === 'session-open' && !reply.isReplay) {
      const [id, secret] = reply.fields;
      this.upstream.noteAttached(hexOf(id), hexOf(secret));
    }
    if (route.id === 'session-close' && session !== null) {
      this.upstream.forgetAttached(session.idText);
    }
  }

  /** The caller disconnected. Its wait is left to lapse (I7); nothing is logged. */
  private onGone(): void {
    if (this.ticket > 0) this.abandon(0);
  }

  private abandon(status: number): void {
    this.upstream.abandon(this.correlation, this.ticket);
    this.done(status);
  }

  private done(status: number): void {
    this.onDone(status);
  }
}
