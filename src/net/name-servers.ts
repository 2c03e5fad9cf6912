/**
 * Asks all of the machine's name servers at once, for a name that the C library is slow to resolve.
 *
 * That library asks them in turn and waits five seconds for a dead one, and libuv runs only two of
 * its lookups at a time. The queries here need no thread. They follow /etc/hosts and the search
 * list, so that they find what the library will find. Node's Resolver applies neither, so both
 * files are read here. Without this, a dead first name server outlasts the deadline of `connect`.
 */
import dns from 'node:dns';
import fs from 'node:fs';
import { isIP } from 'node:net';

const QUERY_MS = 2_000;
/** The error codes with which a name server says that it has no such record. */
const ABSENT: ReadonlySet<unknown> = new Set(['ENOTFOUND', 'ENODATA']);

/** The words of each line, without comments. */
function linesOf(file: string): string[][] {
  const lines = fs.readFileSync(file, 'utf8').split('\n');
  return lines.map((line) =>
    line
      .replace(/[#;].*/, '')
      .trim()
      .split(/\s+/),
  );
}

/** The names to ask for, in the order of resolv.conf(5). */
function namesFor(host: string, settings: readonly string[][]): string[] {
  if (host.endsWith('.')) return [host];
  const listed = settings.findLast(([key]) => key === 'search' || key === 'domain')?.slice(1);
  const domains = process.env['LOCALDOMAIN']?.match(/\S+/g) ?? listed ?? [];
  const options = [...settings.filter(([key]) => key === 'options'), process.env['RES_OPTIONS']];
  const dotsMin = Number(/.*\bndots:(\d+)/.exec(options.join(' '))?.[1] ?? 1);
  const searched = domains.map((domain) => (domain === '.' ? host : `${host}.${domain}`));
  return host.split('.').length > dotsMin ? [host, ...searched] : [...searched, host];
}

async function ask(server: string, names: string[], signal: AbortSignal): Promise<string[]> {
  const resolver = new dns.promises.Resolver({ timeout: QUERY_MS, tries: 1 });
  resolver.setServers([server]);
  signal.addEventListener('abort', () => resolver.cancel());
  for (const name of names) {
    signal.throwIfAborted();
    const answers = await Promise.allSettled([resolver.resolve4(name), resolver.resolve6(name)]);
    const found = answers.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
    if (found.length > 0) return found;
    // Without a clear answer, a later name of the search list might be the wrong host.
    if (answers.some((each) => each.status === 'rejected' && !ABSENT.has(each.reason.code))) break;
  }
  throw new Error(`${server} gave no address`);
}

/** Resolves with the first addresses that any server gives. Rejects if none gives any. */
export async function askNameServers(host: string, signal: AbortSignal): Promise<string[]> {
  const isHost = (name: string): boolean => name.toLowerCase() === host.toLowerCase();
  const listed = linesOf('/etc/hosts').flatMap(([address = '', ...names]) =>
    isIP(address) !== 0 && names.some(isHost) ? [address] : [],
  );
  if (listed.length > 0) return listed;
  const settings = linesOf('/etc/resolv.conf');
  const servers = settings.flatMap(([key, server]) => (key === 'nameserver' && server) || []);
  const names = namesFor(host, settings);
  return Promise.any(servers.map((server) => ask(server, names, signal)));
}
