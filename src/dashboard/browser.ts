/**
 * Types for the few browser APIs that the dashboard uses. The project compiles without the DOM
 * types, so that server code cannot use them by mistake.
 */

/** The members of a DOM element that the dashboard uses. */
export interface Element {
  readonly clientWidth: number;
  readonly tagName: string;
  getAttribute(name: string): string | null;
  closest(selector: string): Element | null;
  focus(options?: { readonly preventScroll: boolean }): void;
}

export interface Typed {
  readonly currentTarget: { readonly value: string };
}

export interface Submitted {
  preventDefault(): void;
}

export interface Pressed extends Submitted {
  readonly key: string;
  readonly target: Element;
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

export interface Observer {
  observe(element: Element): void;
  disconnect(): void;
}

interface Canvas {
  getContext(kind: '2d'): { font: string; measureText(text: string): { readonly width: number } };
}

interface BrowserScope {
  readonly document: {
    title: string;
    readonly hidden: boolean;
    readonly activeElement: Element | null;
    getElementById(id: string): Element | null;
  };
  readonly location: { readonly href: string; hash: string; replace(url: string): void };
  readonly WebSocket: new (url: string, protocols: readonly string[]) => Socket;
  readonly ResizeObserver: new (call: () => void) => Observer;
  readonly OffscreenCanvas: new (width: number, height: number) => Canvas;
  readonly sessionStorage: Storage;
  /** True with TLS, and on loopback. */
  readonly isSecureContext: boolean;
  getComputedStyle(element: Element): { getPropertyValue(name: string): string };
  getSelection(): { readonly isCollapsed: boolean } | null;
  matchMedia(query: string): { readonly matches: boolean };
  readonly scrollY: number;
  scrollTo(x: number, y: number): void;
  addEventListener(event: 'hashchange' | 'keydown', call: (event: Pressed) => void): void;
  removeEventListener(event: 'hashchange' | 'keydown', call: (event: Pressed) => void): void;
}

/** The page's global object. */
export const browser = globalThis as unknown as BrowserScope;
