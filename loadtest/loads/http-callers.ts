/** What one HTTP connection sends to take and release a lock, for each server that is measured. */
import { randomUUID } from 'node:crypto';
import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import type { Meter } from '../meters/meter.js';
import { LEASE_TTL_MS } from './load.js';

const ETCD_LEASE_TTL_S = 600;

/** Requests are the text that goes on the wire. The checks get the body of a 200 response. */
export interface HttpCaller {
  acquire(name: string): string;
  isGranted(body: string): boolean;
  release(): string;
  isReleased(body: string): boolean;
  close?(): Promise<void>;
}

/** Makes the caller of one connection to `host`, which is `host:port`. */
export type OpenCaller = (host: string, meter: Meter) => HttpCaller | Promise<HttpCaller>;

export function post(host: string, path: string, body: string, headers = ''): string {
  return (
    `POST ${path} HTTP/1.1\r\nhost: ${host}\r\ncontent-type: application/json\r\n` +
    `content-length: ${body.length}\r\n${headers}\r\n${body}`
  );
}

async function ask(host: string, path: string, init: RequestInit): Promise<Response> {
  const answer = await fetch(`http://${host}${path}`, init);
  if (!answer.ok) throw new Error(`${init.method} ${path} was answered ${answer.status}`);
  return answer;
}

function acquirePath(name: string): string {
  return `/v1/locks/${encodeURIComponent(name)}/acquire`;
}

/** Holdfast without a session or an idempotency key. */
export function plainCaller(host: string): HttpCaller {
  let lease = '';
  let lastToken = 0;
  return {
    acquire: (name) => post(host, acquirePath(name), `{"ttl_ms":${LEASE_TTL_MS}}`),
    isGranted(body) {
      const { lease_id: id, fencing_token: token, replay } = JSON.parse(body);
      const isNew = token > lastToken && replay !== true;
      lease = String(id);
      lastToken = Number(token);
      return isNew;
    },
    release: () => `DELETE /v1/leases/${lease} HTTP/1.1\r\nhost: ${host}\r\n\r\n`,
    isReleased: (body) => body.includes('"released":true'),
  };
}

export interface HttpSession {
  readonly id: string;
  /** The header line with its secret. */
  readonly header: string;
  /** Returns a new request id. */
  nextKey(): string;
  close(): Promise<void>;
}

export async function openSession(host: string, meter: Meter, ttlMs: number): Promise<HttpSession> {
  meter.onSent(CommandKind.SessionOpen);
  const opened = await ask(host, '/v1/sessions', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ ttl_ms: ttlMs, request_id: randomUUID() }),
  });
  const { session_id: id, secret } = (await opened.json()) as Record<string, string>;
  meter.onAnswer(CommandKind.SessionOpen, OutcomeCode.Ok, 0);
  const stem = randomUUID().slice(0, 13);
  let requests = 0;
  return {
    id: String(id),
    header: `holdfast-session-secret: ${secret}\r\n`,
    nextKey() {
      requests += 1;
      return `${stem}-${requests}`;
    },
    async close() {
      meter.onSent(CommandKind.SessionClose);
      const headers = { 'holdfast-session-secret': String(secret) };
      await (await ask(host, `/v1/sessions/${id}`, { method: 'DELETE', headers })).text();
      meter.onAnswer(CommandKind.SessionClose, OutcomeCode.Ok, 0);
    },
  };
}

/** Holdfast in a session of its own, with a request id on each acquire. */
export async function sessionCaller(
  host: string,
  meter: Meter,
  ttlMs: number,
): Promise<HttpCaller> {
  const { id, header, nextKey, close } = await openSession(host, meter, ttlMs);
  const terms = `"ttl_ms":${LEASE_TTL_MS},"session_id":"${id}"`;
  const acquire = (name: string): string =>
    post(host, acquirePath(name), `{${terms},"request_id":"${nextKey()}"}`, header);
  return { ...plainCaller(host), acquire, close };
}

/** etcd's JSON gateway: a create-if-absent transaction under one lease, then a delete. */
export async function etcdCaller(host: string): Promise<HttpCaller> {
  const grant = { method: 'POST', body: JSON.stringify({ TTL: ETCD_LEASE_TTL_S }) };
  const granted = await ask(host, '/v3/lease/grant', grant);
  const { ID: lease } = (await granted.json()) as Record<string, string>;
  let key = '';
  return {
    acquire(name) {
      key = `"key":"${Buffer.from(name).toString('base64')}"`;
      const compare = `{${key},"target":"CREATE","createRevision":"0"}`;
      const put = `{"requestPut":{${key},"lease":"${lease}"}}`;
      return post(host, '/v3/kv/txn', `{"compare":[${compare}],"success":[${put}]}`);
    },
    isGranted: (body) => JSON.parse(body).succeeded === true,
    release: () => post(host, '/v3/kv/deleterange', `{${key}}`),
    isReleased: (body) => /"deleted": ?"1"/.test(body),
  };
}
