/**
 * Keeps client errors from becoming unhandled rejections; a program that awaits the promise still
 * sees them. Errors thrown by the program's own work are not marked.
 */
import { HoldfastError } from './errors.js';

/** For promises whose rejection reaches its caller by another way too. */
export function ignore(): void {
  // Nothing to do: see where it is passed.
}

/** Returns the promise of `call`, turning a synchronous throw into a handled rejection. */
export function checked<Value>(call: () => Promise<Value>): Promise<Value> {
  try {
    return call();
  } catch (error) {
    return markHandled(Promise.reject(error));
  }
}

/** Receives one result. The hot path passes these on, because a promise per layer is too slow. */
export interface Resolver<Value> {
  resolve(value: Value): void;
  reject(error: unknown): void;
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

/** The same result; a rejection with a HoldfastError counts as handled. */
export function markHandled<Value>(promise: Promise<Value>): Promise<Value> {
  const result = new Deferred<Value>();
  promise.then(result.resolve, (error: unknown) => result.reject(error));
  return result.promise;
}
