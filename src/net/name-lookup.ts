/**
 * What the process knows of each host name: its last addresses, and which of them stayed silent.
 *
 * Every connection looks its name up, so that it sees a changed record. If the lookup fails or is
 * slow, the connection uses the last good answer. That is safe, because a handshake checks who has
 * answered. A lookup outlives the attempt that started it, and later attempts join it.
 * With `dns.lookup` alone, an election during an outage of DNS would end every lease.
 */
import dns from 'node:dns';
import { isIP } from 'node:net';
import timers from 'node:timers';
import { askNameServers } from './name-servers.js';

/** After this time without an answer, the name servers are asked directly … */
const ASK_SERVERS_MS = 200;
/** … and after this time the last good answer is used. */
const LOOKUP_SLOW_MS = 300;
/** A slow lookup is not repeated for this long, unless it has failed. */
const LOOKUP_KEPT_MS = 10_000;
/** Names that are remembered. Full: the one that was used longest ago is forgotten. */
const NAMES_MAX = 1_024;

type Waiter = (error: Error | null) => void;

class HostName {
  /** The last good answer. */
  addresses: readonly string[] = [];
  /** Why that answer may be out of date; empty if it is current. */
  fault = '';
  /** `address port` of connections that ended without a byte from there, the latest last. */
  silent: string[] = [];
  #waiters: Waiter[] = [];
  #state: 'idle' | 'running' | 'slow' = 'idle';
  #keptUntilMs = 0;

  constructor(readonly host: string) {}

  /** Calls `waiter` once there are addresses to use, or with the error if there are none. */
  resolve(waiter: Waiter): void {
    const isKept = performance.now() < this.#keptUntilMs;
    if (isKept || (this.#state === 'slow' && this.addresses.length > 0)) {
      void Promise.resolve(null).then(waiter);
      return;
    }
    this.#waiters.push(waiter);
    if (this.#state === 'idle') this.#lookUp();
  }

  #lookUp(): void {
    const asking = new AbortController();
    let isAnswered = false;
    const accept = (addresses: readonly string[]): void => {
      if (asking.signal.aborted) return;
      isAnswered = true;
      this.addresses = addresses;
      this.fault = '';
      this.silent = this.silent.filter((each) => addresses.includes(each.split(' ')[0]!));
      this.#wake(null);
    };
    const askServers = (): void =>
      void askNameServers(this.host, asking.signal).then(accept, () => undefined);
    const onSlow = (): void => {
      this.#state = 'slow';
      if (!isAnswered) this.fault = 'DNS does not answer';
      if (this.addresses.length > 0) this.#wake(null);
    };
    const running = [
      timers.setTimeout(askServers, ASK_SERVERS_MS),
      timers.setTimeout(onSlow, LOOKUP_SLOW_MS),
    ];
    this.#state = 'running';
    // Node's sockets add ADDRCONFIG, which hides 127.0.0.1 on a host with no other IPv4 address.
    dns.lookup(this.host, { all: true }, (error, found) => {
      const wasSlow = this.#state === 'slow';
      this.#state = 'idle';
      for (const timer of running) timers.clearTimeout(timer);
      if (error) {
        if (!isAnswered) this.fault = `the DNS lookup failed with ${error.code}`;
        this.#wake(this.addresses.length > 0 ? null : error);
      } else {
        if (wasSlow) this.#keptUntilMs = performance.now() + LOOKUP_KEPT_MS;
        accept(found.map(({ address }) => address));
      }
      asking.abort();
    });
  }

  #wake(error: Error | null): void {
    for (const waiter of this.#waiters.splice(0)) waiter(error);
  }
}

/** All clients share these, because the process has one resolver. */
const names = new Map<string, HostName>();

function entryOf(host: string): HostName {
  const name = names.get(host) ?? new HostName(host);
  names.delete(host);
  if (names.size === NAMES_MAX) names.delete(names.keys().next().value!);
  names.set(host, name);
  return name;
}

/** Gives the addresses of `host`. Those silent at `port` come last, the latest at the end. */
export function lookUp(
  host: string,
  port: number,
  then: (error: Error | null, addresses: string[]) => void,
): void {
  const name = entryOf(host);
  const rank = (address: string): number => name.silent.indexOf(`${address} ${port}`);
  name.resolve((error) =>
    then(
      error,
      [...name.addresses].sort((a, b) => rank(a) - rank(b)),
    ),
  );
}

/** Looks `host` up unless it has an answer, so that it has one during a later outage of DNS. */
export function learnName(host: string): void {
  if (isIP(host) !== 0) return;
  const name = entryOf(host);
  if (name.addresses.length === 0) name.resolve(() => undefined);
}

/** Records whether a connection that has ended had received anything from `address`. */
export function noteConnection(
  host: string,
  address: string,
  port: number,
  isSilent: boolean,
): void {
  const name = names.get(host);
  if (name === undefined) return;
  const key = `${address} ${port}`;
  name.silent = name.silent.filter((each) => each !== key);
  if (isSilent) name.silent.push(key);
}

/** Adds the state of DNS to the reason why `host` was not reached, if DNS may be the cause. */
export function withDnsFault(host: string, reason: string): string {
  const name = names.get(host);
  if (name === undefined || name.fault === '' || reason.includes('DNS')) return reason;
  const used = name.addresses.length > 0 ? ', so its last known address was used' : '';
  return `${reason}; ${name.fault}${used}`;
}
