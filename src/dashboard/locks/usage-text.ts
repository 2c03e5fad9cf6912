/** Short texts for how a lock is in use, and for the options of a holder, waiter or event. */

import { counted } from '../../views/format.js';
import type { OptionsJson } from '../../views/json-types.js';
import { formatCount } from '../format.js';
import type { Lock } from './requests.js';

export const DELAYS = { lock_delay: 'lock delay', hold_ms_min: 'minimum hold' } as const;

/** `3 readers`, `7 of 10 permits`, or '' for an exclusive or free lock. */
export function usageText(lock: Lock): string {
  const { mode, holder_count: count, capacity, permits_taken: taken = 0 } = lock;
  if (capacity !== undefined) return `${formatCount(taken)} of ${counted(capacity, 'permit')}`;
  return mode === 'shared' && count > 0 ? counted(count, 'reader') : '';
}

/** `shared, set of 3`, or '' for an ordinary exclusive lease or wait. */
export function optionsText({ mode, permits, set_size: size }: OptionsJson): string {
  const parts = [
    mode === 'shared' && mode,
    permits !== undefined && counted(permits, 'permit'),
    size !== undefined && `set of ${size}`,
  ];
  return parts.filter(Boolean).join(', ');
}
