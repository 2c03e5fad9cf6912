/** What the leader of one shard asks a node of another with `shard_exchange`, and the answer. */
import { textBytes } from '../../collections/byte-text.js';
import type { SharedChange, Vector } from '../../core/locks/sync/journal.js';
import { isCount, isSharedChange, isText, isVector } from '../../core/locks/sync/parse.js';
import { PAGE_REQUESTS_MAX, type PeerState } from '../../core/locks/sync/records.js';
import type { SentRequests } from '../../core/locks/sync/requests.js';
import { type ShardRecord, shardRecordOf } from '../../schema/shards/layout.js';
import { SYNC_TEXT_BYTES_MAX } from '../../schema/shards/sync-commands.js';
import type { ShardConfigPage } from '../read/shard-reads.js';

export interface ExchangeRequest {
  /** The ids of the cluster that is asked, and of the one that asks. */
  readonly to: string;
  readonly from: string;
  readonly token: string;
  readonly seen: Vector;
  /** The asker's own record, in case all its addresses have changed. */
  readonly record: ShardRecord | null;
  /** Asks for the page of the configuration that begins here. */
  readonly position: number | null;
  /** A shard that is starting asks for the remembered requests after the page of this number. */
  readonly requestPage?: number;
  /** A node that looks for its original gives its id, and its own and all client addresses. */
  readonly asker?: {
    readonly nodeId: number;
    readonly address: string;
    readonly members: readonly string[];
  };
}

/** What a leader asks a node of its own shard. */
export function requestToMember(clusterId: string): ExchangeRequest {
  return { to: clusterId, from: clusterId, token: '', seen: {}, record: null, position: null };
}

export interface ExchangeContent {
  readonly state: PeerState;
  readonly settled: Vector;
  readonly shards: readonly ShardRecord[];
  /** The first changes that the asker lacks, each after those that it saw. */
  readonly changes: readonly SharedChange[];
  /** The digest of the configuration, and the number of revoked tokens. */
  readonly digest: string;
  readonly revocations: number;
  readonly page: ShardConfigPage | null;
  /** Null after the last page, and absent unless they were asked for. */
  readonly requests?: SentRequests | null;
}

export interface ExchangeAnswer {
  /** The hash of the token with which the answering shard asks the other one. */
  readonly key: string;
  readonly httpPort: number | null;
  /** Null unless the request had the right token. */
  readonly content: ExchangeContent | null;
  /** The feature level of the answering shard. Absent from a shard that is too old. */
  readonly level?: number;
  /** True if this node is another one with the id of `asker`, or leads without being listed. */
  readonly isOriginal?: boolean;
}

const TEXT_CHUNK_BYTES = 8_192;

/** The texts in a message have one character for each byte. */
export function encodeMessage(message: object): Uint8Array {
  return textBytes(JSON.stringify(message));
}

function decodeMessage(bytes: Uint8Array): Record<string, unknown> {
  let text = '';
  for (let at = 0; at < bytes.length; at += TEXT_CHUNK_BYTES) {
    text += String.fromCharCode(...bytes.subarray(at, at + TEXT_CHUNK_BYTES));
  }
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

function isListOf(value: unknown, isItem: (item: unknown) => boolean): boolean {
  return Array.isArray(value) && value.every(isItem);
}

function isShort(value: unknown): boolean {
  return isText(value) && value.length <= 64;
}

export function decodeRequest(bytes: Uint8Array): ExchangeRequest | null {
  const { to, from, token, seen, record, position, requestPage, asker } = decodeMessage(bytes);
  if (!isText(to) || !isText(from) || !isText(token) || !isVector(seen)) return null;
  const start = Number.isSafeInteger(position) ? Number(position) : null;
  const page = isCount(requestPage) && { requestPage: Number(requestPage) };
  const { nodeId, address, members } = Object(asker);
  const hasAsker = isCount(nodeId) && isText(address) && isListOf(members, isText);
  const optional = { ...page, ...(hasAsker && { asker: { nodeId, address, members } }) };
  return { to, from, token, seen, record: shardRecordOf(record), position: start, ...optional };
}

function isRecord(text: unknown): boolean {
  const [kind, name, record] = isText(text) ? Object.values(decodeMessage(textBytes(text))) : [];
  return isText(kind) && isText(name) && typeof record === 'object' && record !== null;
}

function isPage(page: unknown): boolean {
  const { digest, records, revoked = [], next_position: next } = Object(page);
  const isTokenId = (id: unknown): boolean => isText(id) && /^[0-9a-f]{16}$/.test(id);
  const hasEnd = next === null || Number.isSafeInteger(next);
  return isShort(digest) && isListOf(records, isRecord) && isListOf(revoked, isTokenId) && hasEnd;
}

function areRequests(page: unknown): boolean {
  const { number, requests } = Object(page);
  const isRequest = (each: unknown): boolean =>
    Array.isArray(each) &&
    each.length === 2 &&
    isText(each[0]) &&
    /^[0-9a-f]{32}$/.test(each[0]) &&
    isCount(each[1]);
  return isCount(number) && isListOf(requests, isRequest) && requests.length <= PAGE_REQUESTS_MAX;
}

function isChange(change: unknown): boolean {
  return isSharedChange(change) && JSON.stringify(change).length <= SYNC_TEXT_BYTES_MAX;
}

function isContent(content: unknown): boolean {
  const { state, settled, shards, changes, digest, page, requests = null } = Object(content);
  const { isOn, seen, roster, held, restored } = Object(state);
  return (
    typeof isOn === 'boolean' &&
    [seen, settled, restored].every(isVector) &&
    [roster, digest].every(isShort) &&
    isListOf(held, isShort) &&
    JSON.stringify([state, settled]).length <= SYNC_TEXT_BYTES_MAX / 2 &&
    isListOf(shards, (shard) => shardRecordOf(shard) !== null) &&
    isListOf(changes, isChange) &&
    (requests === null || areRequests(requests)) &&
    (page === null || isPage(page))
  );
}

/** Null if the answer is malformed. */
export function decodeAnswer(bytes: Uint8Array): ExchangeAnswer | null {
  const answer = decodeMessage(bytes);
  const { key, httpPort, content, level = 0 } = answer;
  const hasPort = httpPort === null || Number.isSafeInteger(httpPort);
  const isValid =
    isShort(key) && hasPort && isCount(level) && (content === null || isContent(content));
  return isValid ? (answer as unknown as ExchangeAnswer) : null;
}
