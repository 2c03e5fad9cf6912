/** Contains a caller's exceptions, which must not break a turn or a shared connection. */
import type { Reply } from '../../../wire/client/reply-decoder.js';
import type { Caller } from '../../upstream/upstream.js';
import type { HttpCall } from './http-call.js';

export function guarded(call: HttpCall, caller: Caller): Caller {
  return new GuardedCaller(call, caller);
}

class GuardedCaller implements Caller {
  constructor(
    private readonly call: HttpCall,
    private readonly caller: Caller,
  ) {}

  onReply(reply: Reply): void {
    // This runs for every operation, so it makes no closure for `guard`.
    try {
      this.caller.onReply(reply);
    } catch (error) {
      this.call.onError(error);
    }
  }

  onLost(mayHaveTakenEffect: boolean): void {
    this.call.guard(() => this.caller.onLost(mayHaveTakenEffect));
  }
}
