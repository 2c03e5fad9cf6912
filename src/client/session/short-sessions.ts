/**
 * The sessions for a client's further waits on a lock that it already holds or waits for.
 *
 * A wait lives as long as its session. In the shared session, the waits of a dead process would be
 * granted one after the other, and each would block the lock for its TTL. A session with the TTL
 * of its waits ends them all together.
 */
import { CLOSE_DEADLINE_DEFAULT_MS, SHORT_SESSION_IDLE_MS, SHORT_SESSIONS_MAX } from '../bounds.js';
import type { ClientContext } from '../context.js';
import type { SessionCore } from './session-core.js';

interface Entry {
  readonly askedMs: number;
  /** Resolves when the session is open or refused. It never rejects. */
  readonly opened: Promise<void>;
  sessionCore?: SessionCore;
  isRefused?: true;
  /** A caller asked for the session since the last check for idleness. */
  wasUsed: boolean;
}

/** A renewal with a longer TTL raises the TTL of the session. */
const ttlOf = (entry: Entry): number => entry.sessionCore?.ttlMs ?? entry.askedMs;

export class ShortSessions {
  readonly #context: ClientContext;
  readonly #open: (ttlMs: number) => Promise<SessionCore>;
  #entries: Entry[] = [];

  constructor(context: ClientContext, open: (ttlMs: number) => Promise<SessionCore>) {
    this.#context = context;
    this.#open = open;
  }

  /** The session with this TTL, the nearest longer one, or else the longest, if there is one. */
  async find(ttlMs: number): Promise<SessionCore | undefined> {
    this.#entries = this.#entries.filter(({ sessionCore }) => sessionCore?.isLive !== false);
    const isMissing = !this.#entries.some((entry) => ttlOf(entry) === ttlMs);
    if (isMissing && this.#entries.length < SHORT_SESSIONS_MAX) this.#add(ttlMs);
    const all = this.#entries.filter((entry) => !entry.isRefused);
    all.sort((one, other) => ttlOf(one) - ttlOf(other));
    const fitting = all.filter((entry) => ttlOf(entry) >= ttlMs);
    for (const entry of fitting.length > 0 ? fitting : all.slice(-1)) {
      entry.wasUsed = true;
      await entry.opened;
      if (entry.sessionCore?.isLive === true) return entry.sessionCore;
    }
    return undefined;
  }

  /** A failed opening keeps its entry for a while, so that not every wait repeats it. */
  #add(askedMs: number): void {
    const opened = this.#open(askedMs).then(
      (sessionCore) => {
        entry.sessionCore = sessionCore;
      },
      () => {
        entry.isRefused = true;
      },
    );
    const entry: Entry = { askedMs, opened, wasUsed: false };
    this.#entries.push(entry);
    void opened.then(() => this.#closeWhenIdle(entry));
  }

  #closeWhenIdle(entry: Entry): void {
    const { sessionCore } = entry;
    entry.wasUsed = false;
    this.#context.after(SHORT_SESSION_IDLE_MS, () => {
      if (sessionCore?.isLive === true && (entry.wasUsed || sessionCore.isInUse)) {
        this.#closeWhenIdle(entry);
        return;
      }
      this.#entries = this.#entries.filter((each) => each !== entry);
      void sessionCore?.close(CLOSE_DEADLINE_DEFAULT_MS);
    });
  }
}
