/**
 * Types for the few browser APIs that the dashboard uses. The project compiles without the DOM
 * types, so that server code cannot use them by mistake.
 */

/** The members of a DOM element that the dashboard uses. */
export interface Element {
  readonly clientWidth: number;
  textContent: string | null;
  getAttribute(name: string): string | null;
}

export interface Typed {
  readonly currentTarget: { readonly value: string };
}

export interface Submitted {
  preventDefault(): void;
}

interface Storage {
  getItem(key: string): string | null;
  setItem(key: string, value: string): void;
  removeItem(key: string): void;
}

export interface Socket {
  onopen: (() => void) | null;
  onmessage: ((message: { readonly data: string }) => void) | null;
  onclose: (() => void) | null;
  close(): void;
}

interface Media {
  readonly matches: boolean;
  addEventListener(event: 'change', call: () => void): void;
}

interface BrowserScope {
  readonly document: { getElementById(id: string): Element | null };
  readonly location: { readonly href: string };
  readonly WebSocket: new (url: string, protocols: readonly string[]) => Socket;
  readonly sessionStorage: Storage;
  /** True with TLS, and on loopback. */
  readonly isSecureContext: boolean;
  matchMedia(query: string): Media;
  addEventListener(event: 'resize', call: () => void): void;
}

/** The page's global object. */
export const browser = globalThis as unknown as BrowserScope;
