/** The options of an acquire that go beyond one exclusive lock: which of them go together. */

import {
  METADATA_BYTES_MAX,
  NAME_SET_MAX,
  OPERATION_BYTES_MAX,
  OWNER_BYTES_MAX,
} from '../../limits.js';
import { MODE_NAMES } from '../../schema/primitives.js';
import { shown } from '../arguments.js';
import { badRequest } from '../errors.js';
import type { LockMode } from '../row-views.js';

/** What a lease keeps of its acquire. A number is 0 where it does not apply. */
export interface KeptOptions {
  readonly mode: LockMode;
  readonly permits: number;
  readonly capacity: number;
  readonly lockDelayMs: number;
  readonly holdMsMin: number;
}

/** The options concerned, whose types and ranges have been checked. */
interface Given extends Partial<Omit<KeptOptions, 'mode'>> {
  readonly mode?: LockMode | undefined;
  readonly holdMsMax?: number;
  readonly askYield?: boolean;
}

const DEFAULTS: KeptOptions = {
  mode: 'exclusive',
  permits: 0,
  capacity: 0,
  lockDelayMs: 0,
  holdMsMin: 0,
};
/** What the names of a set may take of an operation, with 3 bytes of framing each. */
const NAMES_BYTES_MAX = OPERATION_BYTES_MAX - METADATA_BYTES_MAX - OWNER_BYTES_MAX - 1_024;

/** The number of a mode on the wire. Throws BAD_REQUEST `mode`. */
export function checkMode(mode: unknown): number {
  const number = MODE_NAMES.indexOf(mode as LockMode);
  if (number >= 0) return number;
  throw badRequest('mode', `mode is ${shown(mode)}, wanted 'exclusive', 'shared' or 'semaphore'`);
}

/** Throws BAD_REQUEST for options that contradict each other. */
export function checkCombination(given: Given, waitMs: number): KeptOptions {
  const { mode = 'exclusive', capacity, holdMsMax, holdMsMin = 0, lockDelayMs = 0 } = given;
  if (given.askYield === true && waitMs === 0) {
    throw badRequest('ask_yield', 'askYield needs a wait, because only a waiter can ask');
  }
  if (holdMsMax !== undefined && holdMsMin > holdMsMax) {
    const wanted = `wanted at most holdMsMax, ${holdMsMax}`;
    throw badRequest('hold_ms_min', `holdMsMin is ${holdMsMin}, ${wanted}`);
  }
  if (mode !== 'semaphore') {
    if (given.permits !== undefined || capacity !== undefined) {
      const field = given.permits === undefined ? 'capacity' : 'permits';
      throw badRequest(field, `${field} goes with mode 'semaphore' only`);
    }
    const hasDefaultOptions = mode === 'exclusive' && lockDelayMs === 0 && holdMsMin === 0;
    return hasDefaultOptions ? DEFAULTS : { ...DEFAULTS, mode, lockDelayMs, holdMsMin };
  }
  if (capacity === undefined) throw badRequest('capacity', "mode 'semaphore' needs a capacity");
  const { permits = 1 } = given;
  if (permits <= capacity) return { mode, permits, capacity, lockDelayMs, holdMsMin };
  throw badRequest('permits', `permits is ${permits}, wanted 1 to the capacity, ${capacity}`);
}

/** Throws BAD_REQUEST unless these distinct names can be acquired together. */
export function checkSet(names: readonly string[], mode: LockMode): void {
  if (mode === 'semaphore') throw badRequest('mode', 'a set of locks cannot be a semaphore');
  if (names.length > NAME_SET_MAX) {
    throw badRequest('names', `names has ${names.length} locks, wanted at most ${NAME_SET_MAX}`);
  }
  const bytes = names.reduce((sum, name) => sum + Buffer.byteLength(name) + 3, 0);
  if (bytes <= NAMES_BYTES_MAX) return;
  throw badRequest(
    'names',
    `names take ${bytes} bytes together, wanted at most ${NAMES_BYTES_MAX}`,
  );
}
