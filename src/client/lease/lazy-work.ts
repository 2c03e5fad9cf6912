/**
 * Finds results of withLock's work that run only when somebody reads them. That would be after the
 * release. Holding the lock until then is no remedy, because the reader may never come.
 */
import { ErrorCode, HoldfastError } from '../errors.js';

const LAZY_TAGS: readonly unknown[] = ['Generator', 'Iterator Helper'];

function lazyKindOf(value: object): string | undefined {
  // Writable streams pass: most methods of a socket return it, so work may return it by accident.
  if (Symbol.asyncIterator in value && !('write' in value)) return 'an async iterable or a stream';
  if (Symbol.toStringTag in value && LAZY_TAGS.includes(value[Symbol.toStringTag])) {
    return 'a generator';
  }
  const key = (Symbol as { observable?: symbol }).observable ?? '@@observable';
  return key in value ? 'an observable' : undefined;
}

/** The refusal of `value` as the result of the work under `name`, if it is lazy. */
export function lazyRefusal(name: string, value: unknown): HoldfastError | undefined {
  const kind = typeof value === 'object' && value !== null ? lazyKindOf(value) : undefined;
  if (kind === undefined) return undefined;
  const what = `the work under ${name} returned ${kind}, which would run after the release`;
  const message = `${what}; read it inside the work, or return { value } if it needs no lock`;
  const details = { field: 'work', value, workReturned: true };
  return new HoldfastError(ErrorCode.BadRequest, { message, outcome: 'applied', details });
}
