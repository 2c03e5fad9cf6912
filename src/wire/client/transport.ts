/** Node addresses, and the interface of the byte stream that a protocol connection runs on. */

/** A TCP address. */
export interface Endpoint {
  /** An IPv6 address has no brackets here. */
  readonly host: string;
  /** 1 to 65535. */
  readonly port: number;
  /** Dial only this address of the host name. */
  readonly ip?: string;
}

export type TokenSource = () => Promise<Uint8Array>;

/** A transport never calls these from inside dial, write or close. */
export interface TransportEvents {
  /**
   * @param credential the bearer token to send in Hello on this connection
   * @param source where a later token comes from; absent if there will be none
   */
  onOpen(credential?: Uint8Array, source?: TokenSource): void;
  /** The host name has these further addresses, besides the one that has accepted. */
  onOtherAddresses?(ips: readonly string[]): void;
  /** The connection uses a credential whose source wants to know if the node refuses it. */
  onCredential?(source: { isRefused: boolean }, isStandIn: boolean): void;
  /** The callee may keep `bytes`. */
  onBytes(bytes: Uint8Array): void;
  /** The transport accepts writes again, after write returned false. */
  onDrain(): void;
  /** Called exactly once, also after close(). */
  onClose(error: Error | undefined): void;
}

/** An open or opening byte stream. */
export interface Transport {
  /**
   * Bytes that were written but not yet handed to the kernel. At 0 the writer may reuse its
   * buffers. A transport without this property owns every buffer that it is given.
   */
  readonly unsentBytes?: number;
  /** Returns false when the writer should wait for onDrain. */
  write(bytes: Uint8Array): boolean;
  /** Ends the stream without waiting for the other side. Idempotent. */
  close(): void;
}

/** Opens a stream. The outcome is reported by onOpen or onClose. */
export interface Dial {
  (endpoint: Endpoint, events: TransportEvents): Transport;
  /** Absent in a network without DNS. */
  readonly names?: HostNames;
}

export interface HostNames {
  /** Resolves a host name that may have to be dialled while DNS is down. */
  learn(host: string): void;
  /** Adds the state of DNS to the reason why `host` was not reached, if DNS may be the cause. */
  explain(host: string, reason: string): string;
}

/** `host:port`, with brackets around an IPv6 address. */
export function formatEndpoint(endpoint: Endpoint): string {
  const host = endpoint.host.includes(':') ? `[${endpoint.host}]` : endpoint.host;
  return `${host}:${endpoint.port}`;
}

/** The inverse of formatEndpoint, for an address that has been checked before. */
export function splitAddress(address: string): Endpoint {
  const at = address.lastIndexOf(':');
  const host = address.slice(0, at).replace(/^\[|\]$/g, '');
  return { host, port: Number(address.slice(at + 1)) };
}

export const PORT_MAX = 65_535;
/** An IPv6 address may name its interface, as in `[fe80::1%eth0]`. */
const PATTERN = /^(\[[0-9A-Fa-z:.%]+\]|[^:[\]\s\p{Cc}]+):\d{1,5}$/u;

/** Parses `host:port` or `[ipv6]:port`. Returns null for any other text. */
export function parseEndpoint(text: string): Endpoint | null {
  const endpoint = splitAddress(text);
  return PATTERN.test(text) && endpoint.port >= 1 && endpoint.port <= PORT_MAX ? endpoint : null;
}
