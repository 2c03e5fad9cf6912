/**
 * Host name lookups that outlive the connection attempt that started them.
 *
 * An attempt times out after a second or two, but one dead name server costs five. So a later
 * attempt joins a running lookup, and the result of a slow lookup is cached for a while. A fast
 * lookup is never cached, so that the next connection sees a changed DNS record.
 */
import dns from 'node:dns';
import type { LookupFunction } from 'node:net';

/** The result of a host name lookup that took at least this long is kept, for this long. */
const LOOKUP_SLOW_MS = 500;
const LOOKUP_KEPT_MS = 10_000;

type Callback = Parameters<LookupFunction>[2];
type Result = Parameters<Callback>;

/** Keyed by name and options. All clients share these, because the process has one resolver. */
const pending = new Map<string, Callback[]>();
const kept = new Map<string, { readonly result: Result; readonly untilMs: number }>();

/** The `lookup` option of a socket. */
export const lookupHost: LookupFunction = (hostname, options, callback) => {
  const key = `${hostname} ${JSON.stringify(options)}`;
  const startedAtMs = performance.now();
  for (const [name, { untilMs }] of kept) if (untilMs <= startedAtMs) kept.delete(name);
  const known = kept.get(key);
  if (known !== undefined) {
    void Promise.resolve().then(() => callback(...known.result));
    return;
  }
  const callbacks = pending.get(key) ?? [];
  if (callbacks.push(callback) > 1) return;
  pending.set(key, callbacks);
  dns.lookup(hostname, options, (...result: Result) => {
    pending.delete(key);
    const nowMs = performance.now();
    if (result[0] === null && nowMs - startedAtMs >= LOOKUP_SLOW_MS) {
      kept.set(key, { result, untilMs: nowMs + LOOKUP_KEPT_MS });
    }
    for (const each of callbacks) each(...result);
  });
};
