/**
 * The Host and Origin checks, which keep other sites' web pages from sending requests to a node.
 *
 * The Origin check stops cross-site requests, and the Host check stops DNS rebinding. Neither is
 * authentication.
 */
import net from 'node:net';

const AUTHORITY = /^(?:\[([^\]]+)\]|([^:]*))(?::\d{1,5})?$/;
/** Flag values that are safe to show in a command, because a shell expands nothing in them. */
const FLAG_VALUE = /^[a-z0-9_][a-z0-9._-]{0,252}(:\d{1,5})?$/;

/** The host of `host:port`, without brackets, in lower case. */
function hostOf(authority: string): string {
  const match = AUTHORITY.exec(authority);
  return (match?.[1] ?? match?.[2] ?? '').toLowerCase();
}

function advice(value: string): string {
  return `--http-name ${FLAG_VALUE.test(value) ? value : 'NAME'}`;
}

export class OriginPolicy {
  private readonly hosts: ReadonlySet<string>;
  private readonly origins: ReadonlySet<string>;
  /** Most requests repeat the Host of the one before, which then needs no parsing. */
  private lastAllowedHost = '';

  /** @param names the values of --http-name: `NAME` or `NAME:PORT` */
  constructor(listenHost: string, names: readonly string[]) {
    this.hosts = new Set(['localhost', listenHost.toLowerCase(), ...names.map(hostOf)]);
    this.origins = new Set(names.map((name) => name.toLowerCase().replace(/:(80|443)$/, '')));
  }

  /** Why a Host header is refused, or ''. Browsers always send one, so its absence is allowed. */
  hostRefusal(header: string): string {
    if (header === '' || header === this.lastAllowedHost) return '';
    const host = hostOf(header);
    if (net.isIP(host) !== 0 || this.hosts.has(host)) {
      this.lastAllowedHost = header;
      return '';
    }
    return `Host ${JSON.stringify(header)} is not allowed. Add it with ${advice(host)}`;
  }

  /**
   * Why an Origin header is refused, or ''. A proxy may have rewritten Host, so an origin that the
   * operator has named is allowed beside that of the request itself.
   */
  originRefusal(origin: string, host: string): string {
    if (origin === '' || origin === `http://${host}` || origin === `https://${host}`) return '';
    const authority = /^https?:\/\/(.+)$/.exec(origin)?.[1]?.toLowerCase() ?? '';
    if (this.origins.has(authority)) return '';
    return (
      `Origin ${JSON.stringify(origin)} is not allowed. If that is the address of a proxy in ` +
      `front of this node, add it with ${advice(authority)}`
    );
  }
}
