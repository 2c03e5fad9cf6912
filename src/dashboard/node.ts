/**
 * The dashboard's requests to the node that serves it: the caller, status, locks and metrics.
 *
 * Paths are relative, so that the page works below a proxy's path prefix. The only write is a
 * forced release.
 */
import { tokenHeaders } from './token.js';

/** The answer of /v1/auth/whoami. */
export interface Caller {
  readonly auth_enabled: boolean;
  readonly principal: string;
  readonly rules: readonly { readonly prefix: string; readonly verbs: readonly string[] }[];
  /** Null for a client certificate, and for no credentials. */
  readonly token_id: string | null;
}

export interface Member {
  readonly node_id: number;
  readonly address: string;
  readonly role: string;
  /** 0 while the node that serves the page has no link to it. */
  readonly feature_level: number;
}

export interface Status {
  readonly node: number;
  readonly role: string;
  readonly term: number;
  readonly leader: { readonly node_id: number; readonly address: string } | null;
  readonly applied_index: number;
  readonly revision: number;
  readonly cluster_time: number;
  readonly feature_level: number;
  readonly digest: { readonly value: string };
  readonly members: readonly Member[];
  readonly counters: { readonly [name: string]: number };
}

export interface Holder {
  readonly fencing_token: number;
  readonly since: number;
  readonly expires_in_ms: number;
  readonly metadata: string | null;
}

export interface Waiter {
  readonly place: number;
  readonly since: number;
  readonly until: number;
  readonly metadata: string | null;
}

export interface LockRow {
  readonly name: string;
  readonly holder: Holder | null;
  readonly waiters: number;
}

/** A rule that disables acquires. */
export interface Rule {
  readonly name: string;
  readonly is_prefix: boolean;
  readonly revision: number;
  readonly asked_by: string | null;
  readonly reason: string | null;
}

export interface Lock extends LockRow {
  readonly queue: readonly Waiter[];
  readonly disabled: Rule | null;
  readonly cluster_time: number;
}

/** The result of a forced release. */
export interface Forced {
  readonly barrier_token: number;
  readonly fencing_token: number;
}

/** The lease's token, the attribution and the idempotency key of a forced release. */
export interface ForceReleaseRequest {
  readonly token: number;
  readonly actor: string;
  readonly reason: string;
  readonly key: string;
}

export interface LockPage {
  readonly locks: readonly LockRow[];
  readonly next_cursor: string | null;
}

/** After this long without a status, the node is shown as unresponsive. */
const STATUS_MS_MAX = 5_000;

async function read<Value>(path: string, init: RequestInit = {}): Promise<Value> {
  const headers = { ...tokenHeaders(), ...(init.headers as Record<string, string> | undefined) };
  return bodyOf(await fetch(path, { ...init, headers }));
}

async function bodyOf<Value>(response: Response): Promise<Value> {
  const body: unknown = await response.json();
  if (response.ok) return body as Value;
  const { error } = body as { error: { code: string; message: string } };
  throw new Error(`${error.code}: ${error.message}`);
}

/** Who the caller is with `token`, or with '' without one. Null if the node refuses it. */
export async function readCaller(token: string): Promise<Caller | null> {
  const signal = AbortSignal.timeout(STATUS_MS_MAX);
  const response = await fetch('v1/auth/whoami', { headers: tokenHeaders(token), signal });
  return response.status === 401 ? null : bodyOf<Caller>(response);
}

export function readStatus(): Promise<Status> {
  return read('v1/cluster/status', { signal: AbortSignal.timeout(STATUS_MS_MAX) });
}

/** A page of locks, as a stale read from this node. */
export function readLocks(prefix: string, limit: number): Promise<LockPage> {
  return read(`v1/locks?stale=true&limit=${limit}&prefix=${encodeURIComponent(prefix)}`);
}

export function readLock(name: string): Promise<Lock> {
  return read(`v1/locks/${encodeURIComponent(name)}?stale=true`);
}

/**
 * A random idempotency key. crypto.randomUUID is not available on a page served over plain HTTP.
 */
export function newKey(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** Rejects with a code and message if the holder has changed. Retries reuse the key. */
export function forceRelease(name: string, request: ForceReleaseRequest): Promise<Forced> {
  const { token, actor, reason, key } = request;
  return read(`v1/admin/locks/${encodeURIComponent(name)}/force-release`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': key },
    body: JSON.stringify({ fencing_token: token, actor, reason }),
  });
}

/** The `holdfast_` samples of /metrics, keyed by name and labels. */
export async function readMetrics(): Promise<Map<string, number>> {
  const response = await fetch('metrics', { headers: tokenHeaders() });
  if (!response.ok) throw new Error(`metrics: status ${response.status}`);
  const text = await response.text();
  const samples = new Map<string, number>();
  for (const line of text.split('\n')) {
    const at = line.lastIndexOf(' ');
    if (line.startsWith('holdfast_')) samples.set(line.slice(0, at), Number(line.slice(at + 1)));
  }
  return samples;
}
