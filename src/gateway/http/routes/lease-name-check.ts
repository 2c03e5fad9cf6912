/**
 * Checks that the lease in a request's body holds the name in its path, for routes whose command
 * takes no name. The names of a lease never change, so the check need not be in the log.
 */

import type { AccessGate } from '../../../replica/access/gate.js';
import { Commands } from '../../../schema/commands.js';
import { ErrorCode } from '../../../schema/errors.js';
import { operationOf } from '../../../wire/client/encode.js';
import { FORWARD_SLACK_MS } from '../../limits.js';
import type { Upstream } from '../../upstream/upstream.js';
import type { Route } from '../api/route.js';
import { answerError, answerRefusal, type NodeInfo } from '../requests/answer.js';
import type { HttpCaller } from '../requests/authentication.js';
import { guarded } from '../requests/guarded-caller.js';
import type { HttpCall } from '../requests/http-call.js';

export interface NamedLease {
  readonly route: Route;
  readonly caller: HttpCaller;
  readonly name: string;
  readonly lease: Uint8Array;
}

export class LeaseNameCheck {
  constructor(
    private readonly call: HttpCall,
    private readonly access: AccessGate,
    private readonly asked: NamedLease,
    private readonly nodeInfo: () => NodeInfo,
    /** Called with the status if the call is refused, or 0 if the client disconnected. */
    private readonly onDone: (status: number) => void,
  ) {}

  /**
   * Calls `proceed` unless it refuses the call. A lease that has ended or never existed passes,
   * because its command changes nothing and reports that.
   */
  start(local: Upstream, deadlineMs: number, proceed: () => void): void {
    const { call, access, asked } = this;
    // Skip the read for a `holder`: it may not read, and its leases predate this node's state.
    const isDecided =
      asked.caller.identity.kind === 'holder' ||
      access.namesOfLease(asked.caller.identity, asked.lease) !== null;
    if (isDecided) {
      this.decide(proceed);
      return;
    }
    // The grant may not be applied here yet. Any linearizable read waits for it, and this one needs
    // no verb.
    const read = operationOf(Commands.Lookup, { request: asked.route.id });
    const caller = guarded(call, {
      onReply: (reply) => {
        if (call.isOver) this.onDone(0);
        else if (reply.code === ErrorCode.Ok) this.decide(proceed);
        else this.onDone(answerRefusal(call, this.nodeInfo(), reply, {}));
      },
      onLost: () => this.refuse(ErrorCode.NoQuorum, 'the lease cannot be checked now'),
    });
    local.send(read, deadlineMs, 0, FORWARD_SLACK_MS, caller);
  }

  private decide(proceed: () => void): void {
    const { call, access } = this;
    const { route, caller, name, lease } = this.asked;
    const identity = access.identify(caller.credential);
    const names = access.namesOfLease(identity, lease) ?? [];
    const bytes = Buffer.from(name);
    if (names.length === 0 || names.some((each) => bytes.equals(each))) {
      proceed();
    } else if (route.verb === 'lock' && !identity.rights.allows('lock', bytes)) {
      const { peer } = call.head;
      const attempt = {
        identity,
        verb: route.verb,
        subject: route.id,
        name,
        address: peer.address,
      };
      const { code, message } = access.deny(attempt, caller.credential, peer);
      this.refuse(code, message);
    } else {
      const message = `lease_id is not a lease of ${JSON.stringify(name)}; check the path`;
      this.refuse(ErrorCode.Conflict, message);
    }
  }

  private refuse(code: number, message: string): void {
    this.onDone(answerError(this.call, this.nodeInfo(), code, message));
  }
}
