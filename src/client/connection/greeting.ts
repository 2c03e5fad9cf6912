/**
 * The hellos of one connection: the handshake, the renewals of its token, and the switch to a
 * relay, after which the leader is greeted in place of the follower.
 */
import { CommandKind } from '../../schema/commands.js';
import { decodeHandshake, type Handshake, helloOperation } from '../../wire/client/handshake.js';
import type { ConnectionOptions } from '../../wire/client/protocol-connection.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import { type Dial, formatEndpoint, type TokenSource } from '../../wire/client/transport.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { HELLO_TIMEOUT_MS_MAX, PATIENT_HELLO_MS_MAX } from '../bounds.js';
import type { ClientContext } from '../context.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import { afterPatiently } from '../time/patient-timer.js';
import { Call, settleWith } from './call.js';
import { TokenRenewal } from './token-renewal.js';
import { NO_ANSWER } from './unreachable.js';

/** The connection that carries the hellos. */
export interface Greeted {
  readonly isClosed: boolean;
  ask(operation: PackValue[], deadlineMs: number): Promise<Reply>;
  /** Resolves when the calls of ask() that are open now have settled. */
  afterAsks(): Promise<unknown>;
  close(reason: string): void;
}

export class Greeting {
  /**
   * Resolves with null when the node's reply is malformed. Rejects like a call when Hello is
   * rejected, times out or is lost.
   */
  readonly handshake: Promise<Handshake | null>;
  /** True once the node has accepted or rejected Hello. */
  hasReplied = false;
  /** The node that answers, once it has accepted Hello. Over a relay, that is the leader. */
  node: Handshake | null = null;
  isRelayed = false;
  /** True during relay(). Nothing else may be sent then. */
  isSwitching = false;

  /** Supplies the deadline and the errors of the handshake. It is never sent. */
  readonly #hello: Call;
  #renewal: TokenRenewal | undefined;
  #credential: Uint8Array | undefined;
  #tokenSource: TokenSource | undefined;
  readonly #sources: { isRefused: boolean }[] = [];
  #hasStandIn = false;

  /** @param isPatient lets the handshake outlast its time while this process is overloaded */
  constructor(
    private readonly context: ClientContext,
    private readonly options: ConnectionOptions,
    private readonly connection: Greeted,
    isPatient: boolean,
  ) {
    const deadlineMs = isPatient ? PATIENT_HELLO_MS_MAX : options.handshakeMs;
    this.#hello = new Call(context, { operation: [], deadlineMs, isLogged: false });
    this.handshake = this.#hello.result.then(() => this.node);
    if (!isPatient) return;
    const timer = afterPatiently(context.clock, options.handshakeMs, () => this.timeOut());
    this.#hello.result.then(timer.cancel, timer.cancel);
  }

  /** Dials, and notes the credentials with which the transport opens. */
  readonly dial: Dial = (to, events) =>
    this.options.dial(to, {
      ...events,
      onOpen: (credential, source) => {
        this.#credential = credential;
        this.#tokenSource = source;
        events.onOpen(credential, source);
      },
      onCredential: (source, isStandIn) => {
        this.#sources.push(source);
        this.#hasStandIn ||= isStandIn;
      },
    });

  /** The refusal of an earlier credential is not final, because the present one may be valid. */
  onHandshake(reply: Reply, node: Handshake | null): void {
    this.hasReplied = true;
    this.node = node;
    this.#startRenewal();
    const isRefused = reply.code === ErrorCode.Unauthenticated;
    for (const source of this.#sources) source.isRefused = isRefused;
    if (!isRefused || !this.#hasStandIn) {
      settleWith(this.#hello, reply);
      return;
    }
    const address = formatEndpoint(this.options.endpoint);
    const message = `${address} refused the last credentials, and no new ones have come`;
    this.#hello.fail(new HoldfastError(ErrorCode.NoQuorum, { message }));
  }

  onEnd(error: HoldfastError): void {
    this.#hello.fail(error);
    this.#renewal?.stop();
  }

  timeOut(): void {
    this.#hello.fail(new HoldfastError(ErrorCode.DeadlinePassed, { retryable: true }));
  }

  /**
   * Asks the node to pass this connection on to the leader, and then greets that one. Resolves with
   * the node's refusal, if any. After a rejection, nobody knows which node is at the other end.
   */
  async relay(deadlineMs: number): Promise<HoldfastError | undefined> {
    const { connection } = this;
    this.isSwitching = true;
    const silence = this.context.after(deadlineMs, () => connection.close(NO_ANSWER));
    await connection.afterAsks();
    silence.cancel();
    const refusal = await connection.ask([CommandKind.Relay], deadlineMs).then(
      () => undefined,
      (error: HoldfastError) => {
        if (connection.isClosed || error.number === ErrorCode.DeadlinePassed) throw error;
        return error;
      },
    );
    if (refusal === undefined) await this.#greetLeader(deadlineMs);
    this.isSwitching = false;
    return refusal;
  }

  async #greetLeader(deadlineMs: number): Promise<void> {
    this.#renewal?.stop();
    const credential = this.#renewal?.accepted ?? this.#credential;
    const hello = helloOperation(this.options.clientName, credential, this.options.replaces);
    const leader = decodeHandshake(await this.connection.ask(hello, deadlineMs));
    this.isRelayed = leader?.nodeId !== this.node?.nodeId;
    this.node = leader;
    if (!this.connection.isClosed) this.#startRenewal();
  }

  #startRenewal(): void {
    const expiresInMs = this.node?.expiresInMs;
    if (this.#tokenSource === undefined || expiresInMs === undefined) return;
    let renewing: Promise<Reply> | undefined;
    this.#renewal = new TokenRenewal(this.context, this.#tokenSource, (operation) => {
      if (this.isSwitching) return Promise.reject(new HoldfastError(ErrorCode.NotLeader));
      renewing ??= this.connection.ask(operation, HELLO_TIMEOUT_MS_MAX).finally(() => {
        renewing = undefined;
      });
      return renewing;
    });
    this.#renewal.start(expiresInMs);
  }
}
