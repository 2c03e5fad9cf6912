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

/** The same result; a rejection with a HoldfastError counts as handled. */
export function markHandled<Value>(promise: Promise<Value>): Promise<Value> {
  const result = new Promise<Value>((resolve, reject) => {
    promise.then(resolve, (error: unknown) => {
      if (error instanceof HoldfastError) result.catch(ignore);
      reject(error);
    });
  });
  return result;
}
