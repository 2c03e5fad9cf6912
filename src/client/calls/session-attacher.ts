/**
 * Attaches the client's sessions to each new connection to the leader. A session's calls are parked
 * until its attach has succeeded, because the node would reject them.
 */
import { REQUEST_DEADLINE_DEFAULT_MS } from '../../limits.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import { type Binding, Call, type Carrier } from '../connection/call.js';
import type { Connection } from '../connection/connection.js';
import type { ClientContext } from '../context.js';
import { asHoldfastError, ErrorCode, HoldfastError } from '../errors.js';

/** Upper bound of the random pause before a failed attach is retried. */
const ATTACH_BACKOFF_MS_MAX = 200;

export class SessionAttacher {
  readonly #context: ClientContext;
  readonly #dispatch: (call: Call) => void;
  readonly #bindings = new Map<string, Binding>();
  /** By session key. A session has an entry while its attach is in progress. */
  readonly #parked = new Map<string, Call[]>();
  #connection: Connection | undefined;

  /** @param dispatch sends a parked call after its session was attached */
  constructor(context: ClientContext, dispatch: (call: Call) => void) {
    this.#context = context;
    this.#dispatch = dispatch;
  }

  get hasSessions(): boolean {
    return this.#bindings.size > 0;
  }

  bind(binding: Binding, openedOn: Carrier | undefined): void {
    this.#bindings.set(binding.key, binding);
    const connection = this.#connection;
    if (connection === undefined) return;
    if (connection === openedOn) connection.attached.add(binding.key);
    else this.#attach(binding, connection);
  }

  unbind(binding: Binding): void {
    this.#bindings.delete(binding.key);
    this.#connection?.attached.delete(binding.key);
  }

  /** Attaches all sessions to `connection`, or to none. Returns the calls that were parked. */
  moveTo(connection: Connection | undefined): Call[] {
    const calls = this.takeParked();
    this.#connection = connection;
    if (connection === undefined) return calls;
    for (const binding of [...this.#bindings.values()]) this.#attach(binding, connection);
    return calls;
  }

  takeParked(): Call[] {
    const calls = [...this.#parked.values()].flat();
    this.#parked.clear();
    return calls;
  }

  /** Fails the call if no attach is in progress, since its session has then ended. */
  park(call: Call, binding: Binding): void {
    const parked = this.#parked.get(binding.key);
    if (parked !== undefined) parked.push(call);
    else call.fail(new HoldfastError(ErrorCode.SessionExpired));
  }

  /** The node reports the session as detached. Returns true if an attach is now in progress. */
  reattach(binding: Binding, connection: Connection): boolean {
    if (connection.attached.delete(binding.key)) this.#attach(binding, connection);
    return this.#parked.has(binding.key);
  }

  #attach(binding: Binding, connection: Connection): void {
    if (!this.#parked.has(binding.key)) this.#parked.set(binding.key, []);
    const attach = new Call(this.#context, {
      operation: binding.attachOperation(),
      deadlineMs: REQUEST_DEADLINE_DEFAULT_MS,
      isLogged: false,
      isPinned: true,
      isEssential: true,
    });
    connection.send(attach);
    attach.result.then(
      (reply) => this.#onAttached(binding, connection, reply),
      (error: unknown) => this.#onFailed(binding, connection, asHoldfastError(error)),
    );
  }

  #onAttached(binding: Binding, connection: Connection, reply: Reply): void {
    if (connection !== this.#connection || !this.#bindings.has(binding.key)) return;
    connection.attached.add(binding.key);
    const parked = this.#unpark(binding);
    binding.onAttached(reply);
    for (const call of parked) this.#dispatch(call);
  }

  #onFailed(binding: Binding, connection: Connection, error: HoldfastError): void {
    if (connection !== this.#connection || !this.#bindings.has(binding.key)) return;
    if (error.number === ErrorCode.SessionExpired || !error.retryable) {
      const parked = this.#unpark(binding);
      this.#bindings.delete(binding.key);
      binding.onGone(error);
      for (const call of parked) call.fail(error);
      return;
    }
    this.#context.after(this.#context.clock.random() * ATTACH_BACKOFF_MS_MAX, () => {
      if (connection === this.#connection) this.#attach(binding, connection);
    });
  }

  #unpark({ key }: Binding): Call[] {
    const parked = this.#parked.get(key) ?? [];
    this.#parked.delete(key);
    return parked;
  }
}
