/** Ways to pass on the result of a call. On the hot path, a promise for each layer is too slow. */
import { HoldfastError } from './errors.js';
import { ignore } from './mark-handled.js';

export interface Resolver<Value> {
  resolve(value: Value): void;
  reject(error: unknown): void;
}

/** A resolver of two functions, in place of an object literal (see `Call`). */
export class Callbacks<Value, Reject extends Resolver<Value>['reject']> implements Resolver<Value> {
  constructor(
    readonly resolve: (value: Value) => void,
    readonly reject: Reject,
  ) {}
}

/** A promise with its resolver. A rejection with a HoldfastError counts as handled. */
export class Deferred<Value> implements Resolver<Value> {
  readonly promise: Promise<Value>;
  resolve: (value: Value) => void = ignore;
  #reject: (error: unknown) => void = ignore;

  constructor() {
    this.promise = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.#reject = reject;
    });
  }

  reject(error: unknown): void {
    if (error instanceof HoldfastError) this.promise.catch(ignore);
    this.#reject(error);
  }
}

/** A result whose promise is created only if it is asked for. Settle it once. */
export class LazyResult<Value> {
  #outcome: Value | HoldfastError | undefined;
  #deferred: Deferred<Value> | undefined;
  #listener: ((failure?: HoldfastError) => void) | undefined;

  /** A rejection counts as handled. */
  get promise(): Promise<Value> {
    if (this.#deferred === undefined) {
      this.#deferred = new Deferred();
      this.#settlePromise();
    }
    return this.#deferred.promise;
  }

  settle(outcome: Value | HoldfastError): this {
    this.#outcome = outcome;
    this.#settlePromise();
    this.#listener?.(outcome instanceof HoldfastError ? outcome : undefined);
    return this;
  }

  /** Calls `listener` once it is settled. The first to come in time needs no promise. */
  whenSettled(listener: (failure?: HoldfastError) => void): void {
    if (this.#listener === undefined && this.#outcome === undefined) this.#listener = listener;
    else this.promise.then(() => listener(), listener);
  }

  #settlePromise(): void {
    const outcome = this.#outcome;
    if (outcome === undefined || this.#deferred === undefined) return;
    if (outcome instanceof HoldfastError) this.#deferred.reject(outcome);
    else this.#deferred.resolve(outcome);
  }
}
