/**
 * The view of the database that the `work` callback of a guarded transaction gets. Invariant: the
 * view, and each statement or iterator that came from it, runs only while a `work` callback of its
 * connection is on the call stack. For example, a timer that `work` has set is refused when it uses
 * the view, but a statement that `work` has cached runs in the next transaction.
 */
import { badRequest } from '../../client/errors.js';

/** Methods whose result runs statements later. */
const DEFERRING: ReadonlySet<PropertyKey> = new Set(['prepare', 'iterate', 'createTagStore']);
/** Methods that only free something, and so are allowed at any time. */
const FREEING: ReadonlySet<PropertyKey> = new Set(['close', 'finalize', 'return', Symbol.dispose]);

const VIEWS = new WeakMap<object, WorkView<object>>();

export class WorkView<D extends object> {
  readonly #view: D;
  #isInWork = false;
  /** The iterators of the running work. An open one would fail COMMIT and keep the file locked. */
  readonly #iterators: Iterator<unknown>[] = [];

  private constructor(database: D) {
    this.#view = this.#wrap(database);
  }

  /** All guards of a connection share one view, so that they can share cached statements. */
  static of<D extends object>(database: D): WorkView<D> {
    const view = VIEWS.get(database) ?? new WorkView(database);
    VIEWS.set(database, view);
    return view as WorkView<D>;
  }

  run<T>(work: (database: D) => T): T {
    const wasInWork = this.#isInWork;
    this.#isInWork = true;
    try {
      return work(this.#view);
    } finally {
      this.#isInWork = wasInWork;
      if (!wasInWork) for (const iterator of this.#iterators.splice(0)) iterator.return?.();
    }
  }

  #wrap<O extends object>(real: O): O {
    // The proxy's target is an empty object, because a proxy may not wrap a frozen one's methods.
    const view: O = new Proxy(Object.create(Object.getPrototypeOf(real)), {
      has: (_blank, key) => key in real,
      set: (_blank, key, value) => Reflect.set(real, key, value),
      get: (_blank, key) => {
        const member: unknown = Reflect.get(real, key);
        if (typeof member !== 'function' || key in Object.prototype) return member;
        return (...values: unknown[]): unknown => {
          if (!this.#isInWork && !FREEING.has(key)) throw refusalOfLateCall(key);
          const result: unknown = Reflect.apply(member, real, values);
          if (result === real) return view;
          // A helper such as map() makes another iterator.
          const isIterator =
            typeof (result as Partial<Iterator<unknown>> | undefined)?.next === 'function';
          if (key === 'iterate') this.#iterators.push(result as Iterator<unknown>);
          return DEFERRING.has(key) || isIterator ? this.#wrap(result as object) : result;
        };
      },
    });
    return view;
  }
}

function refusalOfLateCall(method: PropertyKey): Error {
  const given = `${String(method)}() was called after the guarded transaction had ended`;
  const advice = 'run each statement before the work returns, and not in an async callback';
  return badRequest('work', `${given}, so it did not run; ${advice}`);
}
