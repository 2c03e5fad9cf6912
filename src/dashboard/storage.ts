/** What the page keeps in sessionStorage, so that it survives a reload and ends with the tab. */
import { browser } from './browser.js';

const NAMES = ['token', 'samples'] as const;
type Name = (typeof NAMES)[number];

/** Pages of several clusters may share an origin below a proxy's path prefixes. */
function keyOf(name: Name): string {
  return `holdfast-${name} ${new URL('.', browser.location.href).pathname}`;
}

/** Returns '' if there is no such value, or if the browser blocks storage. */
export function stored(name: Name): string {
  try {
    return browser.sessionStorage.getItem(keyOf(name)) ?? '';
  } catch {
    return '';
  }
}

/** '' removes the value. */
export function store(name: Name, value: string): void {
  try {
    if (value === '') browser.sessionStorage.removeItem(keyOf(name));
    else browser.sessionStorage.setItem(keyOf(name), value);
  } catch {
    // The browser blocks storage, or it is full. The value then lasts until the next reload.
  }
}

export function forgetAll(): void {
  for (const name of NAMES) store(name, '');
}
