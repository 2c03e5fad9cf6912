/**
 * The page's bearer token. It is kept in sessionStorage, so it survives a reload and ends with the
 * tab. It is never put in a URL or a cookie.
 */
import { browser } from './browser.js';

/** Pages of several clusters may share an origin below a proxy's path prefixes. */
const KEY = `holdfast-token ${new URL('.', browser.location.href).pathname}`;

/** Returns null if the browser blocks storage. The token then lasts until the next reload. */
function inStorage(work: (storage: typeof browser.sessionStorage) => unknown): unknown {
  try {
    return work(browser.sessionStorage);
  } catch {
    return null;
  }
}

let token = String(inStorage((storage) => storage.getItem(KEY)) ?? '');

/** '' for none. */
export function currentToken(): string {
  return token;
}

/** '' forgets the token. */
export function keepToken(given: string): void {
  token = given;
  inStorage((storage) => (given === '' ? storage.removeItem(KEY) : storage.setItem(KEY, given)));
}

/** Without a token no header is set, so that the browser's credentials for a proxy still pass. */
export function tokenHeaders(given = token): Record<string, string> {
  return given === '' ? {} : { authorization: `Bearer ${given}` };
}

/** A browser cannot set a header on a WebSocket, so the token is offered as a subprotocol. */
export function tokenProtocols(): string[] {
  return token === '' ? [] : ['holdfast', `bearer.${token}`];
}
