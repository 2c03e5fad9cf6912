/**
 * The request line and the headers that the gateway reads, copied out of an engine's request.
 *
 * An absent header is the empty string. Of a repeated header the first value counts.
 * Other headers, such as cookies, are not kept.
 */

import {
  CREDENTIAL_BYTES_MAX,
  REQUEST_DEADLINE_DEFAULT_MS,
  REQUEST_DEADLINE_MAX_MS,
} from '../../../limits.js';
import { type Origin, UNKNOWN_ORIGIN } from '../../../replica/base/origin.js';
import type { Identity } from '../../../replica/connections/identity.js';
import { HttpHeader } from '../api/route.js';

/**
 * The absolute form of a target is meant for proxies, but servers must accept it (RFC 9112 §3.2.2).
 */
const ABSOLUTE_FORM = /^https?:\/\/([^/]*)(.*)$/i;

export class RequestHead {
  /** The caller, once the gateway has authenticated it. */
  identity: Identity | null = null;
  /** True if the port is full, so that the connection may be closed to make room. */
  lacksPlace = false;
  /** Still percent-encoded. */
  readonly path: string;
  host = '';
  origin = '';
  contentType = '';
  /** 0 when the header is absent. */
  contentLength = 0;
  /** True when the headers give the body two lengths (RFC 9112 §6.3). */
  hasTwoLengths = false;
  private firstLength = '';
  accept = '';
  key = '';
  /** True when two Idempotency-Key headers differ. */
  hasTwoKeys = false;
  secret = '';
  deadline = '';
  /** All Holdfast-Cluster headers, joined by commas. */
  clusters = '';
  trace = '';
  lastEventId = '';
  websocketVersion = '';
  /** All Sec-WebSocket-Protocol headers, joined by commas. */
  websocketProtocols = '';
  authorization = '';
  userAgent = '';

  /**
   * @param target the request target up to the question mark
   * @param query what follows the question mark
   * @param peer the other end of the connection; `origin` is the Origin header
   */
  constructor(
    readonly method: string,
    target: string,
    readonly query: string,
    readonly peer: Origin = UNKNOWN_ORIGIN,
  ) {
    const absolute = target.startsWith('/') ? null : ABSOLUTE_FORM.exec(target);
    this.path = absolute === null ? target : absolute[2] || '/';
    if (absolute !== null) this.host = absolute[1] ?? '';
  }

  /** @param name in lower case */
  addHeader(name: string, value: string): void {
    switch (name) {
      case 'host':
        this.host ||= value;
        break;
      case 'origin':
        this.origin ||= value;
        break;
      case 'content-type':
        this.contentType ||= value;
        break;
      case 'content-length':
        this.contentLength = Number(value);
        this.noteLength(value);
        break;
      case 'transfer-encoding':
        this.noteLength('chunked');
        break;
      case 'accept':
        this.accept = this.accept === '' ? value : `${this.accept},${value}`;
        break;
      case HttpHeader.Key:
        this.key ||= value;
        this.hasTwoKeys ||= value !== this.key;
        break;
      case HttpHeader.Secret:
        this.secret ||= value;
        break;
      case HttpHeader.Deadline:
        this.deadline ||= value;
        break;
      case HttpHeader.Cluster:
        this.clusters += this.clusters === '' ? value : `,${value}`;
        break;
      case HttpHeader.Trace:
        this.trace ||= value;
        break;
      case 'last-event-id':
        this.lastEventId ||= value;
        break;
      case 'sec-websocket-version':
        this.websocketVersion ||= value;
        break;
      case 'sec-websocket-protocol':
        this.websocketProtocols += this.websocketProtocols === '' ? value : `,${value}`;
        break;
      case 'user-agent':
        this.userAgent ||= value;
        break;
      case 'authorization':
        this.authorization ||= value;
        break;
    }
  }

  private noteLength(length: string): void {
    this.firstLength ||= length;
    this.hasTwoLengths ||= length !== this.firstLength;
  }
}

/** The deadline in ms, or 0 if the header is invalid. */
export function deadlineOf({ deadline }: RequestHead): number {
  if (deadline === '') return REQUEST_DEADLINE_DEFAULT_MS;
  const value = /^\d{1,6}$/.test(deadline) ? Number(deadline) : 0;
  return value <= REQUEST_DEADLINE_MAX_MS ? value : 0;
}

const BEARER = /^bearer +(\S+) *$/i;
/** Browsers cannot set a header on a WebSocket, so the token may be offered as a subprotocol. */
const BEARER_PROTOCOL = /(?:^|,) *bearer\.([^ ,]+)/;

/** Other schemes of Authorization are meant for a proxy, and are ignored. */
export function tokenOf({ authorization, websocketProtocols }: RequestHead): Uint8Array | null {
  if (authorization === '' && websocketProtocols === '') return null;
  const text = BEARER.exec(authorization)?.[1] ?? BEARER_PROTOCOL.exec(websocketProtocols)?.[1];
  // Keep one byte beyond the limit, so that a token that is too long is still refused.
  return text === undefined ? null : Buffer.from(text.slice(0, CREDENTIAL_BYTES_MAX + 1), 'latin1');
}
