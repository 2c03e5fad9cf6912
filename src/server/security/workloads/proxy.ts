/**
 * Chooses the proxy for a URL from HTTPS_PROXY, HTTP_PROXY and NO_PROXY. proxy-from-env would
 * silently change a node's route: it ignores HTTP_PROXY for HTTPS, and in NO_PROXY it matches
 * neither `10.0.0.0/8` nor the subdomains of `corp.example`.
 *
 * The first variable that is set counts. NO_PROXY has entries between commas or spaces, and no name
 * is resolved to compare it with them.
 */
import { BlockList, isIP } from 'node:net';
import { isLoopback } from '../../../net/dial.js';
import { unquoted } from '../../../views/shell-quote.js';

const PROXY_VARIABLES = ['https_proxy', 'HTTPS_PROXY', 'http_proxy', 'HTTP_PROXY'];
const EXEMPTION_VARIABLES = ['no_proxy', 'NO_PROXY'];

export interface ProxyChoice {
  /** Messages name the variable, because the URL may have a password. */
  readonly variable: string;
  readonly url: URL;
}

export function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$|\.$/g, '');
}

function firstSet(names: readonly string[], environment: NodeJS.ProcessEnv): [string, string] {
  const all = names.map((name): [string, string] => [name, unquoted(environment[name] ?? '')]);
  return all.find(([, value]) => value !== '') ?? ['', ''];
}

function isInRange(host: string, range: string): boolean {
  const [base = '', bits] = range.split('/');
  const [family, bitsMax] = isIP(host) === 6 ? (['ipv6', 128] as const) : (['ipv4', 32] as const);
  if (isIP(base) !== isIP(host) || !/^\d+$/.test(bits ?? '0') || Number(bits) > bitsMax)
    return false;
  const list = new BlockList();
  list.addSubnet(base, Number(bits ?? bitsMax), family);
  return list.check(host, family);
}

/** An entry is `*`, a domain, an address or a range of addresses, and may end with a port. */
function isExempt(url: URL, entry: string): boolean {
  const [, name = entry, port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? [];
  if (port !== undefined && port !== (url.port || '443')) return false;
  if (name === '*') return true;
  const host = hostOf(url);
  if (isIP(host) !== 0) return isInRange(host, name.replace(/[[\]]/g, ''));
  return `.${host}`.endsWith(`.${name.replace(/^\*?\.|\.$/g, '')}`);
}

/**
 * Null for a direct connection. A proxy could not reach this machine's loopback, and plain HTTP is
 * allowed only there. Throws if the variable has no usable URL.
 */
export function proxyFor(url: URL, environment: NodeJS.ProcessEnv): ProxyChoice | null {
  const [variable, value] = firstSet(PROXY_VARIABLES, environment);
  if (value === '' || url.protocol !== 'https:' || isLoopback(hostOf(url))) return null;
  const [, exemptions] = firstSet(EXEMPTION_VARIABLES, environment);
  const entries = exemptions.toLowerCase().match(/[^\s,]+/g) ?? [];
  if (entries.some((entry) => isExempt(url, entry))) return null;
  const text = value.includes('://') ? value : `http://${value}`;
  if (/^https?:/i.test(text) && URL.canParse(text)) return { variable, url: new URL(text) };
  throw new Error(`${variable} must be an http:// or https:// URL`);
}
