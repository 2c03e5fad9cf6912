/**
 * Authenticates HTTP requests, and authorizes those that the gateway answers itself. A request that
 * becomes a command is authorized by the replica that runs it.
 */
import { REQUEST_DEADLINE_DEFAULT_MS } from '../../../limits.js';
import { hasVerb } from '../../../replica/access/authorize.js';
import type { AccessGate } from '../../../replica/access/gate.js';
import { type Identity, NOBODY } from '../../../replica/connections/identity.js';
import { isBeyondShare } from '../../../replica/quotas/share.js';
import { Commands } from '../../../schema/commands.js';
import { ErrorCode } from '../../../schema/errors.js';
import type { Verb } from '../../../schema/verbs.js';
import { operationOf } from '../../../wire/client/encode.js';
import { FORWARD_SLACK_MS, HTTP_CONFIRMING_MAX } from '../../limits.js';
import { tenantKeyOf } from '../../upstream/caller-pools.js';
import { type LocalReplica, LocalUpstream } from '../../upstream/local-upstream.js';
import { forwardable, NODE_CALLER, type UpstreamCaller } from '../../upstream/upstream-caller.js';
import { answerError, answerOverloaded, type NodeInfo } from './answer.js';
import type { HttpCall } from './http-call.js';
import { deadlineOf, tokenOf } from './request-head.js';

export interface HttpCaller extends UpstreamCaller {
  readonly identity: Identity;
  readonly isPrincipal: boolean;
}

/** What a request needs beyond being authenticated. */
export interface Need {
  readonly verb: Verb;
  /** The id of the route. */
  readonly subject: string;
  /** A lock, or a prefix of which the caller needs some part; absent for the whole cluster. */
  readonly name?: string;
  readonly isPrefix?: boolean;
}

export interface GatedReplica extends LocalReplica {
  readonly access: AccessGate;
}

function meets(identity: Identity, { verb, name, isPrefix }: Need): boolean {
  if (name === undefined) return hasVerb(identity, verb);
  const { rights } = identity;
  const bytes = Buffer.from(name);
  return isPrefix === true ? rights.within(verb, bytes).length > 0 : rights.allows(verb, bytes);
}

export class Authentication {
  private upstream: LocalUpstream | null = null;
  /** The number of calls that wait for a linearizable read. */
  private confirming = 0;
  /** The same calls, counted by tenant. All callers without valid credentials count as one. */
  private readonly confirmingOf = new Map<string, number>();

  constructor(
    private readonly replica: GatedReplica,
    private readonly nodeInfo: () => NodeInfo,
    /** Handles a call again from its beginning. */
    private readonly retry: (call: HttpCall) => void,
  ) {}

  /** Returns null if the call was refused, or will be retried. */
  authenticate(call: HttpCall): HttpCaller | null {
    const caller = this.callerOf(call);
    const { signed } = caller.credential;
    if (signed?.isPending) {
      if (call.head.method === 'POST' || call.head.method === 'DELETE') call.holdBody();
      signed.onSettled(() => call.isOver || call.guard(() => this.retry(call)));
      return null;
    }
    if (caller.identity !== NOBODY) return caller;
    this.refuse(call, caller, { verb: 'self', subject: '' });
    return null;
  }

  /** As authenticate, for a call that has waited since. It is not retried. */
  recheck(call: HttpCall, given: HttpCaller): HttpCaller | null {
    const identity = this.replica.access.identify(given.credential);
    if (identity === given.identity) return given;
    call.mayWait = false;
    return this.authenticate(call);
  }

  /** Calls `then` once `authenticate` need not wait for a signature check; at once if possible. */
  prepare(call: HttpCall, then: () => void): void {
    const { signed } = this.callerOf(call).credential;
    if (signed?.isPending) signed.onSettled(() => call.isOver || call.guard(then));
    else then();
  }

  callerOf(call: HttpCall): HttpCaller {
    const { head } = call;
    const { access } = this.replica;
    const token = tokenOf(head);
    const credential = call.credential ?? access.credentialOf(head.peer, token);
    if (credential.signed !== undefined) call.credential = credential;
    const identity = access.identify(credential);
    // The leader may have turned authentication on already, so a principal's token is passed on.
    const isPrincipal = access.knows(credential);
    return { token, credential: forwardable(credential, identity), identity, isPrincipal };
  }

  /** Returns false if the call was refused, or will be retried. */
  authorize(call: HttpCall, caller: HttpCaller, need: Need): boolean {
    const { identity } = caller;
    if (!meets(identity, need)) {
      this.refuse(call, caller, need);
      return false;
    }
    this.replica.access.noteAllowed({
      name: '',
      ...need,
      identity,
      address: call.head.peer.address,
    });
    return true;
  }

  /** Returns false after it has refused a call that exceeds the rate of its source address. */
  isWithinRate(call: HttpCall, isHighPriority: boolean): boolean {
    const { address } = call.head.peer;
    const retryMs = this.replica.access.addressRetryMs(address, isHighPriority);
    if (retryMs > 0) this.answerOverRate(call, retryMs);
    return retryMs === 0;
  }

  /** False if isWithinRate is always true for this caller. */
  hasRate({ address }: { readonly address: string }): boolean {
    return this.replica.access.hasAddressRate(address);
  }

  private answerOverRate(call: HttpCall, retryMs: number): void {
    const { address } = call.head.peer;
    const message = `the address ${address} has reached its limit of requests a second`;
    const detail = { field: 'rate', retry_after_ms: retryMs };
    answerError(call, this.nodeInfo(), ErrorCode.Limit, message, detail);
  }

  close(): void {
    this.upstream?.close();
  }

  private refuse(call: HttpCall, { identity, credential }: HttpCaller, need: Need): void {
    const { access } = this.replica;
    const { peer, method } = call.head;
    if (!call.mayWait || !access.mayBeBehind) {
      const attempt = { name: '', ...need, identity, address: peer.address };
      const { code, message, reason } = access.deny(attempt, credential, peer);
      const retryMs = identity === NOBODY ? access.failedLoginRetryMs(peer) : 0;
      if (retryMs > 0) this.answerOverRate(call, retryMs);
      else answerError(call, this.nodeInfo(), code, message, reason ? { reason } : {});
    } else if (this.isFull(tenantKeyOf(identity))) {
      answerOverloaded(call, this.nodeInfo());
    } else {
      call.mayWait = false;
      call.credential = null;
      if (method === 'POST' || method === 'DELETE') call.holdBody();
      this.confirm(call, tenantKeyOf(identity));
    }
  }

  private isFull(tenant: string): boolean {
    const own = this.confirmingOf.get(tenant) ?? 0;
    const { confirming } = this;
    return confirming >= HTTP_CONFIRMING_MAX || isBeyondShare(own, confirming, HTTP_CONFIRMING_MAX);
  }

  private count(tenant: string, change: 1 | -1): void {
    this.confirming += change;
    const own = (this.confirmingOf.get(tenant) ?? 0) + change;
    if (own === 0) this.confirmingOf.delete(tenant);
    else this.confirmingOf.set(tenant, own);
  }

  /** This node may not yet have applied the token or the grant that the caller was just given. */
  private confirm(call: HttpCall, tenant: string): void {
    this.count(tenant, 1);
    const finish = (isConfirmed: boolean): void => {
      this.count(tenant, -1);
      const fail = (): number =>
        answerError(call, this.nodeInfo(), ErrorCode.NoQuorum, 'credentials cannot be checked now');
      if (!call.isOver) call.guard(() => (isConfirmed ? this.retry(call) : fail()));
    };
    const deadlineMs = deadlineOf(call.head) || REQUEST_DEADLINE_DEFAULT_MS;
    this.upstream ??= new LocalUpstream(this.replica, NODE_CALLER);
    this.upstream.send(operationOf(Commands.SettingsGet, {}), deadlineMs, 0, FORWARD_SLACK_MS, {
      onReply: ({ code }) => finish(code === ErrorCode.Ok),
      onLost: () => finish(false),
    });
  }
}
