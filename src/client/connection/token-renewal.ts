/**
 * Presents a new token on an open connection before the old one expires, so that its requests,
 * waits and watches go on. It asks for one whenever half of the remaining time has passed.
 *
 * If no valid token comes, the node closes the connection at the expiry, and the client reconnects.
 */
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import { FRAME_VERSION } from '../../wire/client/frame.js';
import { decodeHandshake } from '../../wire/client/handshake.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { TokenSource } from '../../wire/client/transport.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import type { ClientContext } from '../context.js';
import type { Timer } from '../time/clock.js';

const PAUSE_MS_MIN = 100;
const PAUSE_MS_MAX = 3_600_000;

export class TokenRenewal {
  #accepted: Uint8Array | undefined;
  readonly #context: ClientContext;
  readonly #source: TokenSource;
  readonly #send: (hello: PackValue[]) => Promise<Reply>;
  #expiryMs = 0;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(
    context: ClientContext,
    source: TokenSource,
    send: (hello: PackValue[]) => Promise<Reply>,
  ) {
    this.#context = context;
    this.#source = source;
    this.#send = send;
  }

  /** @param expiresInMs as the node has said, so the two wall clocks need not agree */
  start(expiresInMs: number | undefined): void {
    this.#timer?.cancel();
    if (this.#isStopped) return;
    this.#expiryMs = this.#context.clock.nowMs() + (expiresInMs ?? Number.POSITIVE_INFINITY);
    this.#context.token.expiryMs = this.#expiryMs;
    if (expiresInMs !== undefined) this.#schedule();
  }

  /** The token of the last successful renewal. */
  get accepted(): Uint8Array | undefined {
    return this.#accepted;
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    const pauseMs = Math.min((this.#expiryMs - this.#context.clock.nowMs()) / 2, PAUSE_MS_MAX);
    if (pauseMs < PAUSE_MS_MIN) return;
    this.#timer = this.#context.after(pauseMs, () => {
      // The next attempt does not wait for this one, which may fail or hang.
      this.#schedule();
      this.#renew().catch(() => undefined);
    });
  }

  async #renew(): Promise<void> {
    const credential = await this.#source();
    if (this.#isStopped) return;
    const fields = { versionMax: FRAME_VERSION, credential, renews: true };
    const reply = await this.#send(operationOf(Commands.Hello, fields));
    this.#accepted = credential;
    this.start(decodeHandshake(reply)?.expiresInMs);
  }
}
