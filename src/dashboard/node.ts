/**
 * Requests to the node that serves the page. Paths are relative, so that the page works below a
 * proxy's path prefix.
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

interface ErrorJson {
  readonly code: string;
  readonly message: string;
  readonly outcome: string;
}

/** Those that are '' or null are left out. */
export type Parameters = Readonly<Record<string, string | number | null>>;

/** The node has this long to decide a read, and the browser waits somewhat longer. */
const DEADLINE_MS = 4_000;
const WRITE_DEADLINE_MS = 20_000;
const SLACK_MS = 1_000;

/** The anonymous principal has no name, and has this number in every shard. */
export const ANONYMOUS_PRINCIPAL = 1;

export const NO_ANSWER = 'The node does not answer.';

/** An error that the node has answered with. */
export class NodeError extends Error {
  readonly code: string;
  /** True if the request had and will have no effect. */
  readonly isRefusal: boolean;

  constructor({ code, message, outcome }: ErrorJson) {
    super(`${code}: ${message}`);
    this.code = code;
    this.isRefusal = outcome === 'none';
  }
}

/** `?a=1`, or '' without parameters. */
export function queryOf(parameters: Parameters): string {
  const given = Object.entries(parameters).filter(([, value]) => value !== null && value !== '');
  const query = new URLSearchParams(given.map(([name, value]) => [name, String(value)]));
  return given.length === 0 ? '' : `?${query}`;
}

export function problemOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

async function send(path: string, init: RequestInit): Promise<Response> {
  return fetch(path, init).catch(() => {
    throw new Error(NO_ANSWER);
  });
}

async function bodyOf<Value>(response: Response): Promise<Value> {
  // A proxy answers for a stopped node with a page of its own.
  const body: unknown = await response.json().catch(() => null);
  if (response.ok && body !== null) return body as Value;
  const { error } = (body ?? {}) as { error?: ErrorJson };
  throw error ? new NodeError(error) : new Error(`HTTP status ${response.status}.`);
}

/** Rejects with a message for the user. The parameter `shard` chooses the shard that answers. */
export async function read<Value>(
  path: string,
  parameters: Parameters = {},
  deadlineMs = DEADLINE_MS,
): Promise<Value> {
  const headers = { ...tokenHeaders(), 'holdfast-deadline-ms': String(deadlineMs) };
  const signal = AbortSignal.timeout(deadlineMs + SLACK_MS);
  return bodyOf(await send(path + queryOf(parameters), { headers, signal }));
}

/** A request with the same `key` has no second effect. */
export async function post<Value>(path: string, body: object, key: string): Promise<Value> {
  const headers = {
    ...tokenHeaders(),
    'content-type': 'application/json',
    'idempotency-key': key,
    'holdfast-deadline-ms': String(WRITE_DEADLINE_MS),
  };
  const signal = AbortSignal.timeout(WRITE_DEADLINE_MS + SLACK_MS);
  const init = { method: 'POST', headers, signal, body: JSON.stringify(body) };
  return bodyOf(await send(path, init));
}

/** True if the shard's answering node knows no leader. Every answer says so, and needs no verb. */
export async function readIsLeaderless(shard: string): Promise<boolean> {
  const signal = AbortSignal.timeout(DEADLINE_MS + SLACK_MS);
  const response = await send(`v1/shards${queryOf({ shard })}`, {
    headers: tokenHeaders(),
    signal,
  });
  await bodyOf(response);
  return response.headers.get('holdfast-leader') === '0';
}

/** Who the caller is with `token`, or with '' without one. Null if the node refuses it. */
export async function readCaller(token: string): Promise<Caller | null> {
  const signal = AbortSignal.timeout(DEADLINE_MS + SLACK_MS);
  const response = await send('v1/auth/whoami', { headers: tokenHeaders(token), signal });
  return response.status === 401 ? null : bodyOf<Caller>(response);
}
