/**
 * The page's bearer token. It is kept in sessionStorage, so it survives a reload and ends with the
 * tab. It is never put in a URL or a cookie.
 */
import { forgetAll, store, stored } from './storage.js';

let token = stored('token');

/** '' for none. */
export function currentToken(): string {
  return token;
}

/** '' forgets the token. What the previous caller saw is forgotten in any case. */
export function keepToken(given: string): void {
  token = given;
  forgetAll();
  store('token', given);
}

/** Without a token no header is set, so that the browser's credentials for a proxy still pass. */
export function tokenHeaders(given = token): Record<string, string> {
  return given === '' ? {} : { authorization: `Bearer ${given}` };
}

/** A browser cannot set a header on a WebSocket, so the token is offered as a subprotocol. */
export function tokenProtocols(): string[] {
  return token === '' ? [] : ['holdfast', `bearer.${token}`];
}
