/**
 * Moves sessions off the client's connection. A take-over closes the connection to which its
 * session is attached, so a session that is left to others is first attached to a short-lived one.
 * If that fails, the take-over only costs this client a reconnect.
 */
import type { Endpoint } from '../../wire/client/transport.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import type { Connection } from '../connection/connection.js';
import type { ClientContext } from '../context.js';
import { ErrorCode } from '../errors.js';
import { NodeSearch, type SearchTarget } from '../failover/node-search.js';
import { ignore } from '../mark-handled.js';
import { Deferred } from '../results.js';
import { withinDeadline } from '../time/within-deadline.js';

/** A ticket waits at most this long for its session to be moved. */
const PARK_MS_MAX = 2_000;

export class Parking {
  /** The attaches that share the next connection. */
  #next: { readonly attaches: PackValue[][]; readonly done: Promise<void> } | undefined;
  #previous = Promise.resolve();
  #abandon: (() => void) | undefined;
  #isClosed = false;

  constructor(
    private readonly context: ClientContext,
    private readonly target: SearchTarget,
    private readonly leader: { readonly candidates: Endpoint[] },
  ) {}

  /** Never rejects. */
  park(attach: PackValue[], deadlineMs: number): Promise<void> {
    if (this.#next === undefined) {
      this.#previous = this.#previous.then(() => this.#moveNext());
      this.#next = { attaches: [], done: this.#previous };
    }
    this.#next.attaches.push(attach);
    return this.#within(this.#next.done, deadlineMs);
  }

  close(): void {
    this.#isClosed = true;
    this.#abandon?.();
  }

  async #moveNext(): Promise<void> {
    const { attaches = [] } = this.#next ?? {};
    this.#next = undefined;
    if (this.#isClosed) return;
    const done = new Deferred<unknown>();
    let found: Connection | undefined;
    const plan = { ...this.target, wanted: 'leader', candidates: this.leader.candidates } as const;
    const search = new NodeSearch(this.context, plan, {
      onFound: (connection) => {
        found = connection;
        const replies = attaches.map((attach) => connection.request(attach, PARK_MS_MAX));
        void Promise.allSettled(replies).then(done.resolve);
      },
      onFailed: (_findings, other) => {
        found = other;
        done.resolve(undefined);
      },
    });
    this.#abandon = () => {
      search.abandon();
      found?.close('its sessions are left to others');
      done.resolve(undefined);
    };
    search.start();
    await this.#within(done.promise, PARK_MS_MAX);
    this.#abandon();
  }

  #within(step: Promise<unknown>, deadlineMs: number): Promise<void> {
    const codeAtDeadline = (): number => ErrorCode.DeadlinePassed;
    const limit = { what: 'the move of a session', deadlineMs, signal: undefined, codeAtDeadline };
    return withinDeadline(this.context, step, limit).then(ignore, ignore);
  }
}
