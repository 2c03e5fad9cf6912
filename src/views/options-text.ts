/** A short text for the options of a holder, waiter or event. */

import type { OptionsJson } from './json-types.js';
import { printableJson } from './shell-quote.js';

/** `shared, set of 3, owner "job-7"`; '' for an ordinary exclusive lease or wait. */
export function optionsText(options: OptionsJson): string {
  const { mode, permits, capacity, set_size: size, owner } = options;
  const parts = [
    mode === 'shared' && mode,
    mode === 'semaphore' && `${permits} of ${capacity} permits`,
    size !== undefined && `set of ${size}`,
    owner !== undefined && `owner ${printableJson(owner)}`,
  ];
  return parts.filter(Boolean).join(', ');
}
